import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../src/model/features.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { valuesOf } from '../support/every-feature.ts';
import { finished, varveWith } from '../support/processes.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';

const IDS = [1, 2, 3];

test('a rolling upgrade from release d656a34e, and a rollback before the level is raised, fail no send', {
  timeout: 300_000,
}, async () => {
  await using cluster = await ClusterProcesses.prepared(IDS, ...LONG_SESSIONS);
  const released = releasedProgram(cluster.folder.path, 'd656a34e');
  for (const node of cluster.nodes.values()) node.program = released;
  await cluster.start(...IDS);
  const brokers = IDS.map((id) => cluster.node(id).address);
  await using older = await releasedClient(cluster.folder.path).connect({ brokers });
  await using newer = await cluster.connect();
  await older.admin().createTopic({ name: 't', partitionCount: 3 });
  expect(await newer.admin().checkHealth()).toMatchObject({ isHealthy: true, problems: [] });

  const sent = [];
  const failures = [];
  let rounds = 0;
  let isOver = false;
  const producers = [older, newer].map((client) => client.producer({ value: 'string' }));
  const sendToAll = (producer, who) =>
    [0, 1, 2].map((partition) => {
      const value = `${who} ${partition} ${rounds}`;
      sent.push(value);
      return producer.send({ topic: 't', partition, value }).catch((error) => failures.push(error));
    });
  const sending = (async () => {
    for (; !isOver; rounds++) await Promise.all([sleep(10), ...producers.flatMap(sendToAll)]);
  })();

  // As the manual says. The election lets each version lead followers of the other.
  const roll = async (program, ids = IDS) => {
    for (const id of ids) {
      expect(await cluster.node(id).stop()).toBe(0);
      cluster.node(id).program = program;
      await cluster.start(id);
      await until(
        'it is healthy',
        async () => (await cluster.try(id, 'cluster', 'health')).code === 0,
      );
      await newer.admin().electLeaders();
      const before = rounds;
      await until('more records are stored', () => rounds > before + 5);
    }
  };
  try {
    await roll(undefined);
    await roll(released);
    await roll(undefined);
    expect(await newer.admin().upgradeCluster()).toEqual({
      previousVersion: 6,
      metadataVersion: NEWEST_LEVEL,
    });
    await roll(undefined, [1]);
  } finally {
    isOver = true;
    await sending;
  }
  expect(failures).toEqual([]);
  expect((await valuesOf(newer, 't')).sort()).toEqual(sent.sort());
  const health = varveWith({}, ['cluster', 'health', '--brokers', brokers[0]], released);
  expect(await finished(health)).toMatchObject({ code: 0 });

  const backup = ['backup', 'create', `${cluster.folder.path}/backup`, '--brokers', brokers[0]];
  expect(await finished(varveWith({}, backup, released))).toMatchObject({ code: 0 });

  await cluster.node(1).stop();
  cluster.node(1).program = released;
  await expect(cluster.start(1)).rejects.toThrow('a newer version of varve');
  cluster.node(1).program = undefined;
  await cluster.bringBack(1, newer);
  expect((await valuesOf(newer, 't')).sort()).toEqual(sent.sort());
});
