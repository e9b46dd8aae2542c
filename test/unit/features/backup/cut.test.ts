import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { backupMethods } from '../../../../src/base/rpc/api/services.ts';
import { decodeGroupRecord } from '../../../../src/core/group/group-record-codec.ts';
import { StaleError } from '../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../src/features/backup/create.ts';
import { takeCut } from '../../../../src/features/backup/cut.ts';
import { inBackup } from '../../../../src/features/backup/restore/progress.ts';
import { effort } from '../../../support/effort.ts';
import { lostResponse } from '../../../support/schedule-world.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { type BackupWorld, backupWorld, strings } from './backup-world.ts';

const PARTITIONS = [0, 1, 2];
const SLOW_CALLS = /WriteMarkers|FindEnds|DeliverScheduled|BeginCut|HoldEnds|EndCut|TakeCut/;

async function valuesOf(world: BackupWorld, topic: string): Promise<string[][]> {
  const values = [];
  for (const partition of PARTITIONS) values.push(await world.cluster.values(topic, partition));
  return values as string[][];
}

/** Runs before a broker handles one of the slow calls. It may wait, or throw. */
type Before = (call: string) => unknown;

/** Three brokers whose calls take so different times that a cut falls between any two of them. */
async function slowWorld(before: Before = () => {}): Promise<BackupWorld> {
  const world = await backupWorld({ nodes: 3 });
  const { cluster, env } = world;
  cluster.servers.wires.intercept = (_, service) => {
    const unary = new Map(service.unary);
    for (const [path, handler] of service.unary) {
      if (!SLOW_CALLS.test(path)) continue;
      unary.set(path, async (...call) => {
        await before(path.split('/').at(-1)!);
        await delay(env.random.uint32() % 60, env.timers);
        return await handler(...call);
      });
    }
    return { ...service, unary };
  };
  for (const id of [1, 2, 3]) {
    await cluster.killNode(id);
    await cluster.startNode(id);
  }
  for (const topic of ['in', 'out', 'due']) await cluster.addTopic(topic, PARTITIONS.length);
  return world;
}

test.for(['exact', 'loose'])(
  'every %s backup under load has whole transactions with their offsets, and each scheduled record once',
  async (kind) => {
    const world = await slowWorld();
    const { client, producer, env, run } = world;
    const count = effort(40, 6);
    const scheduled = Array.from({ length: 100 * count }, (_, n) => `${n}`);
    await run(
      Promise.all(
        scheduled.map((value, n) =>
          producer.schedule({ topic: 'due', partition: n % 3, value, delayMs: 5 * n }),
        ),
      ),
    );
    let isOver = false;
    const writing = (async () => {
      for (let n = 0; !isOver; n++) {
        await producer.send({ topic: 'in', partition: 0, value: `${n}` });
        await delay(10, env.timers);
      }
    })();
    const pipeline = client.pipeline(
      { group: 'pipeline', topics: ['in'], commitIntervalMs: 10, ...strings },
      ({ value }, out) => {
        for (const partition of PARTITIONS) out.send({ topic: 'out', partition, value });
      },
    );
    const member = client.consumer({ group: 'reader', topics: ['in'], commitIntervalMs: 5 });
    const reading = member.run(() => {});
    await world.pass(1_000);
    const manifests = [];
    for (let n = 0; n < count; n++) {
      await world.pass(env.random.uint32() % 200);
      manifests.push(await run(createBackup(depsOf(world, kind))));
    }
    isOver = true;
    await run(Promise.all([writing, pipeline.stop(), pipeline, member.close(), reading]));

    const sizes = new Set<number>();
    for (const { id, topics, isLoose } of manifests) {
      expect(isLoose ? 'loose' : 'exact').toBe(kind);
      const other = await world.another();
      await other.restore({ backup: id });
      const offsetOf = async (group: string) =>
        (await other.run(other.admin.describeGroup(group))).partitions[0]!.offset;
      const [input] = await valuesOf(other, 'in');
      const done = input!.slice(0, await offsetOf('pipeline'));
      expect(await valuesOf(other, 'out')).toEqual([done, done, done]);
      sizes.add(done.length);
      // The backup itself has no group ahead, and not only the restore, which would hold it back.
      expect(await storedOffset(other, id)).toBeLessThanOrEqual(
        topics.find(({ name }) => name === 'in')!.partitions[0]!.end,
      );
      await other.pass(world.elapsedMs() + 500 * count + 10_000);
      expect((await valuesOf(other, 'due')).flat().sort()).toEqual(scheduled.toSorted());
    }
    expect(sizes.size).toBeGreaterThan(count / 2);
    expect(world.cluster.errors).toEqual([]);
  },
);

/** For a loose cut no broker can fix a moment. */
function depsOf(world: BackupWorld, kind: string) {
  const deps = world.depsOf(world.client);
  const call = deps.cluster.call.bind(deps.cluster);
  if (kind === 'loose')
    deps.cluster.call = (nodeId, method, ...rest) =>
      method === backupMethods.takeCut
        ? Promise.reject(new StaleError('the cut is void'))
        : call(nodeId, method, ...rest);
  return deps;
}

/** Repeats a step, until the result is called. That gives the longest step in virtual time. */
function repeat(world: BackupWorld, step: (n: number) => Promise<unknown>): () => Promise<number> {
  let isOver = false;
  const running = (async () => {
    let longestMs = 0;
    for (let n = 0; !isOver; n++) {
      const beganMs = world.elapsedMs();
      await step(n);
      longestMs = Math.max(longestMs, world.elapsedMs() - beganMs);
      await delay(5, world.env.timers);
    }
    return longestMs;
  })();
  return () => {
    isOver = true;
    return world.run(running);
  };
}

const sendInTurn = (world: BackupWorld) =>
  repeat(world, (n) => world.producer.send({ topic: 'in', partition: n % 3, value: `${n}` }));

async function cutOf(world: BackupWorld) {
  const { cluster } = world.depsOf(world.client);
  const cut = await world.run(cluster.retry(() => takeCut(cluster, () => 0)));
  expect(cut.whyLoose).toBeUndefined();
  return (name: string) => cut.partitions.find((each) => each.name === name)!;
}

test('a cut has all that was acknowledged before one of its records, also while leaders change', async () => {
  const world = await slowWorld();
  await world.cluster.move('in', 1, 1, 2, 3);
  const stop = sendInTurn(world);
  let total = 0;
  for (let n = 0; n < effort(40, 12); n++) {
    const partitions = [{ topic: 'in', partition: 2, replicaIds: [1 + (n % 3)] }];
    const moving = delay(world.env.random.uint32() % 200, world.env.timers).then(() =>
      world.admin.reassignPartitions({ partitions }),
    );
    const cut = await cutOf(world);
    const ends = PARTITIONS.map((partition) => cut(`in-${partition}`).endOffset);
    total = ends.reduce((sum, end) => sum + end);
    expect(ends).toEqual(PARTITIONS.map((partition) => Math.floor((total + 2 - partition) / 3)));
    await world.run(moving);
  }
  await stop();
  expect(total).toBeGreaterThan(30);
  expect(world.cluster.errors).toEqual([]);
});

test('a cut has all that was read before one of its records, also if only the leader acknowledged it', async () => {
  const world = await slowWorld();
  const hasty = world.client.producer({ ...strings, acks: 'leader' });
  const stop = repeat(world, () => hasty.send({ topic: 'in', partition: 1, value: 'x' }));
  const reader = world.client.consumer({ group: 'reader', topics: ['in'], from: 'earliest' });
  const reading = reader.run(() => {
    for (const partition of PARTITIONS)
      void world.producer.send({ topic: 'out', partition, value: 'x' });
  });
  await world.pass(500);
  for (let n = 0; n < 10; n++) {
    const cut = await cutOf(world);
    expect(cut('out-2').endOffset).toBeGreaterThan(0);
    for (const partition of PARTITIONS)
      expect(cut(`out-${partition}`).endOffset).toBeLessThanOrEqual(cut('in-1').endOffset);
  }
  await stop();
  await world.run(Promise.all([reader.close(), reading]));
});

test('a cut has each transaction whose commit was answered before one of its records', async () => {
  const world = await slowWorld();
  const orders = world.client.producer({ ...strings, transactionalId: 'orders' });
  const stop = repeat(world, async () => {
    await orders.transaction((tx) => tx.send({ topic: 'in', partition: 1, value: 'order' }));
    await world.producer.send({ topic: 'out', partition: 2, value: 'payment' });
  });
  await world.pass(2_000);
  for (let n = 0; n < 20; n++) {
    const cut = await cutOf(world);
    expect(cut('out-2').endOffset).toBeGreaterThan(0);
    // A transaction takes an offset for its record, and one for its marker.
    expect(cut('out-2').endOffset).toBeLessThanOrEqual(cut('in-1').stableOffset / 2);
  }
  await stop();
});

test('a leader that was deposed without knowing voids the cut', async () => {
  const world = await slowWorld();
  const { servers } = world.cluster;
  await world.cluster.move('in', 2, 3, 1, 2);
  const { cluster } = world.depsOf(world.client);
  const { image } = await world.run(cluster.snapshot());
  const { topicId } = [...image.topics.values()].find(({ name }) => name === 'in')!;
  const partitions = [{ place: { topicId, partition: 2, leaderEpoch: -1 }, copiedTo: 0 }];
  const endAtCut = async (cutId: string) => {
    await cluster.call(3, backupMethods.takeCut, {
      cutId,
      brokers: [{ nodeId: 3, partitions: [] }],
    });
    return await cluster.call(3, backupMethods.findEnds, { cutId, partitions });
  };
  await world.run(endAtCut('before'));
  for (const id of [1, 2]) servers.wires.cut(hostOf(3), hostOf(id));
  await world.pass(20_000);
  await expect(world.run(endAtCut('after'))).rejects.toThrow(
    'cannot confirm that it still leads in-2',
  );
});

test('holds end by themselves, and after five void cuts a backup is loose and says so', async () => {
  let cuts = 0;
  const world: BackupWorld = await slowWorld(async (call) => {
    if (call === 'TakeCut') cuts++;
    if (call === 'EndCut') await delay(1_000, world.env.timers);
  });
  await world.send('in', ['first=x']);
  const stop = repeat(world, () => world.producer.send({ topic: 'in', partition: 0, value: 'x' }));
  expect((await world.backUp()).isLoose).toBe(true);
  expect(await stop()).toBeLessThan(300);
  expect(world.cluster.servers.node(1).server!.broker.services.cuts.lastHoldMs).toBeCloseTo(
    250,
    -1,
  );
  expect(cuts).toBe(5);
  expect(world.warnings).toEqual([expect.stringMatching(/could not fix one moment.*250 ms/)]);
});

test('a void cut is taken again, and no producer waits for the link of the command', async () => {
  let failures = 2;
  const world: BackupWorld = await slowWorld(async (call) => {
    if (call === 'HoldEnds' && failures-- > 0) throw lostResponse();
    if (call === 'TakeCut' || call === 'FindEnds') await delay(1_000, world.env.timers);
  });
  const stop = sendInTurn(world);
  expect((await world.backUp()).isLoose).toBeUndefined();
  expect(await stop()).toBeLessThan(200);
  expect(world.warnings).toEqual([]);
});

test('a marker that cannot be written holds the commits of others only once', async () => {
  const world = await backupWorld({ nodes: 3 });
  const { cluster, run } = world;
  for (const topic of ['stuck', 'free']) await cluster.addTopic(topic);
  const commit = (topic: string) => {
    const producer = world.client.producer({ ...strings, transactionalId: topic });
    return (then = () => {}) =>
      producer.transaction(async (tx) => void (await tx.send({ topic, value: 'x' }).then(then)));
  };
  await cluster.move('stuck', 0, 1);
  await cluster.move('free', 0, 2);
  const free = commit('free');
  await run(free());
  const { leader } = cluster.servers
    .node(1)
    .server!.broker.services.replicas.partition('stuck', 0)!;
  // The marker never becomes safe, as in a partition with too few replicas.
  commit('stuck')(() => leader!.holdHighWatermark()).catch(() => {});
  await world.pass(1_000);
  const backingUp = createBackup(world.depsOf(world.client));
  await world.pass(4_000);
  const stop = repeat(world, () => free().then(() => delay(200, world.env.timers)));
  await world.pass(10_000);
  expect(await stop()).toBeLessThan(500);
  leader!.releaseHighWatermark();
  expect((await run(backingUp)).isLoose).toBeUndefined();
});

async function storedOffset({ archive }: BackupWorld, id: string): Promise<number> {
  let offset = 0;
  await inBackup(archive, await archive.manifest(id))('__consumer_offsets', (bytes) => {
    const record = decodeGroupRecord(bytes);
    if (record?.type === 'offset') offset = Math.max(offset, record.committed!.offset);
  });
  return offset;
}
