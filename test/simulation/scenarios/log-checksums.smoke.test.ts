import { expect, onTestFinished, test, vi } from 'vitest';
import { LOWEST_LEVEL, NEWEST_LEVEL, supportedFeatures } from '../../../src/base/model/features.ts';
import { openClient } from '../../../src/client/client.ts';
import { RaftLog } from '../../../src/core/raft/raft-log.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';

test('all nodes have the same checksums after an upgrade, snapshots, restarts and a join', async () => {
  const setLevel = (max) => void Object.assign(supportedFeatures[0], { max });
  const contradicts = vi.spyOn(RaftLog.prototype, 'contradicts');
  onTestFinished(() => {
    contradicts.mockRestore();
    setLevel(NEWEST_LEVEL);
  });
  setLevel(LOWEST_LEVEL);
  const cluster = new ServerCluster(1, [1, 2, 3]);
  const settings = { 'metadata.snapshot.interval.entries': '10' };
  const start = async (...ids) => {
    await cluster.run(Promise.all(ids.map((id) => cluster.start(id, settings))));
    await cluster.pass(1_000);
  };
  const crash = (id) => {
    cluster.crash(id, 'power');
    return cluster.pass(4_000);
  };
  await start(1, 2, 3);
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const { clients, transport } = cluster;
  const admin = (
    await cluster.run(openClient({ brokers }, { env: clients.env, transport }))
  ).admin();
  let topics = 0;
  const change = async (count) => {
    for (let left = count; left > 0; left--)
      await cluster.run(admin.createTopic({ name: `t${topics++}`, replicationFactor: 1 }));
  };
  await change(11);
  setLevel(NEWEST_LEVEL);
  for (const id of [1, 2, 3]) await cluster.stop(id).then(() => start(id));
  await crash(1);
  await cluster.run(admin.upgradeCluster());
  await change(25);
  await start(1, 4);
  for (const id of [4, 3, 2, 1]) {
    await crash(id);
    await change(5);
    await start(id);
  }
  expect(contradicts.mock.results.filter(({ value }) => value)).toEqual([]);
  const ends = [...new Set(contradicts.mock.contexts.toReversed())].slice(0, 3);
  expect(new Set(ends.map(({ last }) => last.checksum))).toEqual(new Set([expect.any(Number)]));
});
