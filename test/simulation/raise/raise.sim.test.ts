import { expect, test, vi } from 'vitest';
import { LOWEST_LEVEL } from '../../../src/base/model/features.ts';
import { openClient } from '../../../src/client/client.ts';
import { MetadataReplica } from '../../../src/core/controller/metadata-replica.ts';
import { CoordinatorRuntime } from '../../../src/core/coordinator/coordinator-runtime.ts';
import { liveTopics, metadataLevel } from '../../../src/core/metadata/image.ts';
import { isTiered } from '../../../src/core/metadata/tiers.ts';
import { RaftLog } from '../../../src/core/raft/raft-log.ts';
import { effort } from '../../support/effort.ts';
import { checkEveryFeature, valuesOf } from '../../support/every-feature.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import { IDS, machinesWith, readOldCluster } from './old-cluster.ts';

const SEEDS = effort(100, 5);
const SETTINGS = { 'metadata.snapshot.interval.entries': '10' };

/** Starts old data under so many faults, and returns what the cluster has in the end. */
async function raised(old, seed: number, faultCount: number) {
  const cluster = await machinesWith(old, seed);
  const { wires, clients, transport } = cluster;
  const random = new SimulatedRandom(seed).fork('faults');
  const below = (bound: number) => random.uint32() % bound;
  const failures = [];
  const start = (id) => void cluster.start(id, SETTINGS).catch((error) => failures.push(error));
  const sleep = (ms) => new Promise((resolve) => clients.env.timers.after(ms, resolve));

  let controller = 1;
  const { onRoleChange } = MetadataReplica.prototype;
  using _ = vi
    .spyOn(MetadataReplica.prototype, 'onRoleChange')
    .mockImplementation(function (role, epoch, leader) {
      if (role === 'leader') controller = leader.id;
      onRoleChange.call(this, role, epoch, leader);
    });
  let raises = 0;
  let wake = () => {};
  const { append } = CoordinatorRuntime.prototype;
  using __ = vi
    .spyOn(CoordinatorRuntime.prototype, 'append')
    .mockImplementation(function (records) {
      append.call(this, records);
      if (records[0]?.type !== 'feature-level') return;
      raises++;
      wake();
    });
  const storm = async () => {
    for (let left = faultCount; left > 0; left--) {
      // Most faults come between the append of a raise and its commit. Later ones hit the starts.
      const appended = new Promise((resolve) => (wake = resolve));
      await (raises === 0 ? appended : Promise.race([appended, sleep(500 + below(3_000))]));
      if (seed % 2 === 1) await sleep(below(12));
      const others = IDS.filter((id) => id !== controller);
      if (below(4) === 0) {
        for (const id of others) wires.cut(hostOf(controller), hostOf(id));
        void sleep(3_000).then(() => wires.mend());
        continue;
      }
      const victims = [[controller], IDS, others, [controller, others[0]]][below(4)];
      for (const id of victims) cluster.crash(id, 'power');
      await sleep(below(300));
      victims.forEach(start);
    }
  };
  IDS.forEach(start);

  const brokers = IDS.map((id) => `${hostOf(id)}:9095`);
  const connect = () => openClient({ brokers }, { env: clients.env, transport });
  const acknowledged = [];
  let isCalm = false;
  const write = async () => {
    let client = await connect().catch(() => {});
    while (client === undefined)
      client = await sleep(100)
        .then(connect)
        .catch(() => {});
    const producer = client.producer({ value: 'string' });
    const topic = { name: 'during', partitionCount: 1 };
    for (let n = 0; !isCalm || acknowledged.length === 0; n++) {
      if (acknowledged.length === 0)
        await client
          .admin()
          .createTopic(topic)
          .catch(() => {});
      const sent = producer.send({ topic: topic.name, value: `${n}` });
      await sent.then(() => acknowledged.push(`${n}`)).catch(() => {});
      await sleep(100);
    }
    return client;
  };
  const calm = async () => {
    await storm();
    await sleep(15_000);
    isCalm = true;
  };
  const [client] = await cluster.run(Promise.all([write(), calm()]));

  expect([failures, cluster.errors, IDS.flatMap((id) => cluster.node(id).fatal)]).toEqual([
    [],
    [],
    [],
  ]);
  expect(await cluster.run(valuesOf(client, 'during'))).toEqual(
    expect.arrayContaining(acknowledged),
  );
  const images = IDS.map((id) => cluster.node(id).server.image);
  expect(images.map(metadataLevel)).toEqual(IDS.map(() => LOWEST_LEVEL));
  const [image] = images;
  // Logs from below level 7 get the marker that protects them from a rolled-back disk.
  for (const id of IDS)
    for (const { log } of cluster.node(id).server.broker.services.replicas.partitions()) {
      const { leaderEpoch, replicas } = image.topics.get(log.topicId).partitions[
        log.topicPartition.partition
      ];
      if (log.logEndOffset > 0 && replicas.length > 1)
        expect(Math.max(log.markerEpoch ?? -1, log.leaderEpochs.latestEpoch)).toBe(leaderEpoch);
    }
  const topics = {};
  for (const topic of liveTopics(image).filter(({ name }) => name !== 'during')) {
    const { name, kind, configs, nameAtUpgrade, partitions } = topic;
    expect(partitions.map(({ isr }) => isr.length)).toEqual(
      partitions.map(({ replicas }) => replicas.length),
    );
    const isRead = !name.startsWith('__') && !isTiered(topic);
    const reader = isRead && client.consumer({ topics: [name], from: 'earliest', until: 'end' });
    const records = (reader ? await cluster.run(Array.fromAsync(reader)) : [])
      .map(({ partition, offset, key, value }) => ({ partition, offset, key, value }))
      .sort((a, b) => a.partition - b.partition);
    topics[name] = { kind, configs: new Map(configs), nameAtUpgrade, records };
  }
  if (image.queues.size > 0) await cluster.run(checkEveryFeature(client));
  // `settled` names a leader epoch, which the faults have raised.
  const queues = Array.from(image.queues.values(), ({ settled: _, ...queue }) => queue);
  return { raises, content: { topics, queues } };
}

test.for([
  'data-directory-v3',
  'data-directory-v4',
  'every-feature-v5',
  'every-feature-v6',
  'every-feature-v7',
])(
  'power cuts and new controllers during the raise of %s lose nothing',
  { timeout: 1_200_000 },
  async (name) => {
    using contradicts = vi.spyOn(RaftLog.prototype, 'contradicts');
    const old = await readOldCluster(name);
    const undisturbed = await raised(old, 0, 0);
    expect(undisturbed.raises).toBe(1);
    expect(Object.values(undisturbed.content.topics).flatMap(({ records }) => records)).not.toEqual(
      [],
    );
    const raises = [];
    for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
      const run = await raised(old, seed, 1 + (seed % 5)).catch((cause) => {
        throw new Error(`seed ${seed}: ${cause.message}`, { cause });
      });
      expect(run.content, `seed ${seed}`).toEqual(undisturbed.content);
      raises.push(run.raises);
    }
    // Otherwise no fault has cost a raise, and the run is void.
    expect(Math.max(...raises)).toBeGreaterThan(1);
    // All nodes begin the checksum of the log at the same entry.
    expect(contradicts.mock.results.filter(({ value }) => value)).toEqual([]);
    expect(contradicts.mock.contexts.at(-1).last.checksum).toEqual(expect.any(Number));
  },
);
