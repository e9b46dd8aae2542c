import { expect, test } from 'vitest';
import { keyedBatch, recordsIn } from '../log/log-world.ts';
import { ReplicaWorld } from './replica-world.ts';

/** Three replicas of a compacted partition, of which 1 leads, and 1 and 2 are in sync. */
async function compacted(settings: object = {}) {
  const world = await ReplicaWorld.open();
  for (const { logs } of world.replicas.values()) {
    const small = { segmentBytes: 1 << 20, deleteRetentionMs: 1000, ...settings };
    logs.topicConfig = { ...logs.topicConfig, cleanupPolicy: ['compact'], ...small };
    logs.log.updateConfig(logs.topicConfig);
  }
  world.elect(1, 1, { isr: [1, 2] });
  const write = (key: string, value: string | null) => {
    const outcome = world.replica(1).partition.append(keyedBatch([[key, value]]), 'client');
    if (!outcome.ok) throw new Error(outcome.detail);
  };
  /** Closes a segment at the leader and lets the cleaner of each replica come by. */
  const clean = async () => {
    await world.replicated(1, [1, 2]);
    world.replica(1).logs.log.roll();
    // Pushes the rest out of the memory, so that all is read from the segments.
    for (const filler of 'xyz') write('end', filler.repeat(1000));
    await world.pass(60_000);
  };
  const recordsOf = async (id: number) => recordsIn(await world.replica(id).logs.readAll());
  const comesBack = async () => {
    await world.start(3);
    world.elect(1, 2, { isr: [1, 2] });
    await world.replicated(1);
  };
  return { world, write, clean, recordsOf, comesBack };
}

test('a replica goes on where it ended, also if its leader has one empty batch there', async () => {
  const { world, write, clean, recordsOf, comesBack } = await compacted();
  write('kept', '1');
  for (let at = 0; at < 10; at++) write('a', `${at}`);
  await world.replicated(1);
  world.crash(3);
  for (let at = 10; at < 20; at++) write('a', `${at}`);
  await clean();
  expect((await recordsOf(1)).slice(0, 2)).toEqual(['0:kept=1', '20:a=19']);
  await comesBack();
  expect(world.said(3, 'begins anew')).toEqual([]);
  const found = await recordsOf(3);
  expect(found.slice(0, 3)).toEqual(['0:kept=1', '1:a=0', '2:a=1']);
  expect(found.slice(11)).toEqual((await recordsOf(1)).slice(1));
});

test('a replica that missed a tombstone begins anew, so that deleted keys stay deleted', async () => {
  const { world, write, clean, recordsOf, comesBack } = await compacted();
  write('gone', 'secret');
  await world.replicated(1);
  world.crash(3);
  write('gone', null);
  write('kept', '1');
  await clean();
  expect(await recordsOf(1)).toContain('1:gone=');
  for (let at = 0; at < 4; at++) write('more', 'm'.repeat(3000));
  await clean();
  expect((await recordsOf(1)).join()).not.toContain('gone');
  await comesBack();
  expect(world.said(3, 'begins anew')).toHaveLength(1);
  expect(await recordsOf(3)).toEqual(await recordsOf(1));
  // What a replica was filled from had dropped tombstones, so it must know that, too.
  const { tombstonesFrom } = world.replica(3).logs.log;
  expect(tombstonesFrom).toBeGreaterThan(1);
  world.crash(3);
  await world.start(3);
  expect(world.replica(3).logs.log.tombstonesFrom).toBe(tombstonesFrom);
});

test('tombstones stay while a follower that is there has not got them', async () => {
  const { world, write, clean, recordsOf } = await compacted();
  write('gone', 'secret');
  await world.replicated(1);
  const { disk } = world.replica(3).logs.machine;
  disk.plan({ operation: 'sync', path: /\.log$/, delayMs: 10 ** 9, times: 1 });
  write('gone', null);
  for (let at = 0; at < 5; at++) write('big', `${at}`.repeat(900_000));
  for (let at = 0; at < 30; at++) write('big', `${at % 10}`.repeat(900_000));
  await clean();
  write('more', 'm'.repeat(900_000));
  await clean();
  expect(world.replica(3).partition.log.logEndOffset).toBeLessThan(30);
  expect(await recordsOf(1)).toContain('1:gone=');
});

// Only the leader had its records then, though others were in sync.
test('followers keep what they have when a leader is killed that has no marks yet', async () => {
  const { world, write, recordsOf } = await compacted();
  write('safe', '1');
  await world.replicated(1);
  world.cut(1, 2);
  world.cut(1, 3);
  write('not', 'safe');
  await world.pass(50);
  world.crash(1, 'process');
  world.wires.mend();
  await world.start(1);
  world.elect(1, 2);
  await world.replicated(1);
  expect([2, 3].flatMap((id) => world.said(id, 'begins anew'))).toEqual([]);
  expect(await recordsOf(2)).toEqual(['0:safe=1', '1:not=safe']);
});
