import { expect, test } from 'vitest';
import { createBackup } from '../../../src/backup/create.ts';
import { shardsOf, visitShard } from '../../../src/backup/restore-state.ts';
import { delay } from '../../../src/env/abortable.ts';
import { decodeGroupRecord } from '../../../src/group/group-record-codec.ts';
import { effort } from '../../support/effort.ts';
import { type BackupWorld, backupWorld, strings } from './backup-world.ts';

const PARTITIONS = [0, 1, 2];
const SLOW_CALLS = /WriteMarkers|FindEnds|DeliverScheduled/;

async function valuesOf(world: BackupWorld, topic: string): Promise<string[][]> {
  const values = [];
  for (const partition of PARTITIONS) values.push(await world.cluster.values(topic, partition));
  return values as string[][];
}

/** Three brokers whose calls take so different times that a cut falls between any two of them. */
async function slowWorld(): Promise<BackupWorld> {
  const world = await backupWorld({ nodes: 3 });
  const { cluster, env } = world;
  cluster.servers.wires.intercept = (_, service) => {
    const unary = new Map(service.unary);
    for (const [path, handler] of service.unary) {
      if (!SLOW_CALLS.test(path)) continue;
      unary.set(path, async (...call) => {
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

test('every backup under load has whole transactions with their offsets, and each scheduled record once', {
  tags: ['slow'],
}, async () => {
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
    { group: 'pipeline', topics: ['in'], commitEveryMs: 10, ...strings },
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
    manifests.push(await run(createBackup(world.partsOf(client))));
  }
  isOver = true;
  await run(Promise.all([writing, pipeline.stop(), pipeline, member.close(), reading]));

  const sizes = new Set<number>();
  for (const { id, topics } of manifests) {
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
});

async function storedOffset({ archive }: BackupWorld, id: string): Promise<number> {
  let offset = 0;
  for (const shard of shardsOf(await archive.manifest(id), '__consumer_offsets')) {
    await visitShard(archive, shard, (bytes) => {
      const record = decodeGroupRecord(bytes);
      if (record?.type === 'offset') offset = Math.max(offset, record.committed!.offset);
    });
  }
  return offset;
}
