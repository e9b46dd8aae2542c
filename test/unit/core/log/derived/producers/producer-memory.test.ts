import { describe, expect, it, vi } from 'vitest';
import { FileError } from '../../../../../../src/base/env/ports.ts';
import { NO_LEADER_EPOCH, offset, producerId } from '../../../../../../src/base/model/ids.ts';
import { refuseNewProducer } from '../../../../../../src/core/log/derived/producers/producer-memory.ts';
import { decodeOwnProducers } from '../../../../../../src/core/log/derived/producers/producer-snapshot.ts';
import { RETRY_MS } from '../../../../../../src/core/log/derived/producers/producer-table.ts';
import { BatchView } from '../../../../../../src/core/records/batch-view.ts';
import {
  epoch0,
  FOLDER,
  LogWorld,
  makeBatch,
  orders,
  ROOT,
  smallTopic,
  topicPartition,
} from '../../log-world.ts';

const MIB = 1024 ** 2;
const ENTRY_BYTES = 176;
const NO_MEMORY = { error: { name: 'BROKER_OVERLOADED' }, detail: expect.stringMatching(/memory/) };

async function worldWith(heapBytes: number): Promise<LogWorld> {
  const world = new LogWorld(1);
  world.topicConfig = { ...smallTopic, segmentBytes: 64 * MIB, durability: 'replicated' };
  world.limits = { heapBytes };
  await world.start();
  return world;
}

const send = (world: LogWorld, id: number, baseSequence = 0) =>
  world.append(
    makeBatch({ keys: ['k'], producer: { id: producerId(id), epoch: 0, baseSequence } }),
  );

function sendAll(world: LogWorld, from: number, to: number): void {
  for (let id = from; id < to; id++) if (!send(world, id).ok) throw new Error(`${id} is refused`);
}

const recentIn = ({ budget }: LogWorld): number => budget.heap.heldBytes('producers') / ENTRY_BYTES;

async function copy(leader: LogWorld, { log }: LogWorld): Promise<void> {
  await leader.settle(100);
  for (const batch of await leader.readAll(0, MIB)) {
    if (!log.append(batch, NO_LEADER_EPOCH, 'leader').ok) throw new Error('the follower refuses');
    log.learnRetryHorizon(leader.log.producers.retryHorizon);
  }
}

describe('the memory of producers', () => {
  it('refuses new ids, then new producers, and takes them again when others are idle', async () => {
    const world = await worldWith(1.25 * MIB);
    let id = 0;
    while (refuseNewProducer(world.budget.heap, 'refuseProducerIds') === null)
      sendAll(world, id, ++id);
    const withIds = id;
    while (id < 10_000 && send(world, id).ok) id++;
    expect(id - withIds).toBeGreaterThan(300);
    expect((id * ENTRY_BYTES) / MIB).toBeCloseTo(1.25, 1);
    await world.settle(RETRY_MS - 1000);
    expect(send(world, id)).toMatchObject(NO_MEMORY);
    // This one was forgotten, and its next batch would overtake a refused one.
    expect(send(world, 99_999, 5)).toMatchObject({ ok: true });
    await world.settle();
    expect(send(world, 0)).toMatchObject({ duplicate: true });
    expect(send(world, 0, 1)).toMatchObject({ duplicate: false });
    await world.settle(2000);
    sendAll(world, id, id + 3000);
    await world.settle();
    expect(world.budget.heap.freeBytes).toBeGreaterThan(0);
    expect(send(world, 0, 1)).toMatchObject({ duplicate: true });
  });

  it('takes new producers while other state fills the budget', async () => {
    const world = await worldWith(16 * MIB);
    world.budget.heap.charge({ kind: 'jobs', name: 'mail' }, 20 * MIB);
    sendAll(world, 0, 7000);
    expect(recentIn(world)).toBe(7000);
  });

  it('keeps their ages through a crash, a truncation and a copy', async () => {
    const world = await worldWith(MIB);
    sendAll(world, 0, 100);
    await world.settle(2 * RETRY_MS);
    sendAll(world, 100, 104);
    await world.settle(100);
    await world.crashAndOpen('process');
    expect([world.log.producers.size, recentIn(world)]).toEqual([104, 4]);
    await world.run(world.log.truncateTo(offset(103)));
    expect(recentIn(world)).toBe(3);
    const follower = await worldWith(MIB);
    await copy(world, follower);
    expect(recentIn(follower)).toBe(3);
    await follower.restartCleanly();
    expect(recentIn(follower)).toBe(3);
  });

  it('keeps the retry horizon of expired producers, and few snapshots', async () => {
    const world = await worldWith(MIB);
    for (let id = 0; id < 100; id += 20) {
      sendAll(world, id, id + 20);
      await world.settle(RETRY_MS);
    }
    expect((await world.names()).filter((name) => name.endsWith('.producers'))).toHaveLength(2);
    await world.run(world.log.applyRetention(world.env.clock.wallMs() + 1e9, offset(0)));
    await world.restartCleanly();
    expect(world.log.producers).toMatchObject({ size: 0, retryHorizon: 100 });
  });

  it('lets no crash bring back a few that have expired', async () => {
    const world = await worldWith(MIB);
    sendAll(world, 0, 3);
    await world.settle(world.config.producerIdExpirationMs + RETRY_MS);
    await world.crashAndOpen('process');
    expect(recentIn(world)).toBe(0);
  });

  it('takes a recent producer for recent after a restart, on a follower too', async () => {
    const [world, follower] = [await worldWith(MIB), await worldWith(MIB)];
    sendAll(world, 0, 5);
    await world.restartCleanly();
    await copy(world, follower);
    expect(recentIn(follower)).toBe(5);
  });

  it('saves a snapshot as it was taken, while appends go on', async () => {
    const world = await worldWith(4 * MIB);
    sendAll(world, 0, 9000);
    for (const sequence of [1, 2, 3, 4]) send(world, 8999, sequence);
    const turns = vi.spyOn(world.env.timers, 'nextTurn');
    world.log.roll();
    send(world, 8999, 5);
    await world.settle(1000);
    const path = `${FOLDER}/00000000000000009004.producers`;
    const bytes = await world.run(world.env.files.readFile(path));
    const states = [...decodeOwnProducers(bytes).states];
    expect(states).toHaveLength(9000);
    expect(states.at(-1)!.batches.map((each) => each.lastSequence)).toEqual([0, 1, 2, 3, 4]);
    expect(turns.mock.calls.length).toBeGreaterThanOrEqual(4);
    // The released format: a head, a count, the producers and their batches.
    expect(bytes.length).toBe(14 + 4 + 9000 * 31 + 9004 * 24);
  });

  it('is given back when the log is emptied or deleted', async () => {
    const world = await worldWith(MIB);
    sendAll(world, 0, 5);
    await world.run(world.log.truncateFullyAndStartAt(offset(50)));
    sendAll(world, 0, 3);
    await world.run(world.log.truncateTo(offset(52)));
    expect(recentIn(world)).toBe(2);
    await world.run(world.directory.delete(topicPartition, orders));
    expect(world.budget.heap.freeBytes).toBe(MIB);
  });
});

describe('recent producers that do not fit', () => {
  const COUNT = 9000;

  /** Sends again after a refusal, as clients do. */
  async function retried(world: LogWorld, id: number, baseSequence = 0) {
    const first = send(world, id, baseSequence);
    if (first.ok) return first;
    await world.settle(100);
    return send(world, id, baseSequence);
  }

  async function expectAllKnown(world: LogWorld): Promise<void> {
    await world.settle(100);
    expect(world.budget.heap.heldBytes()).toBeLessThan(1.2 * world.budget.heap.limitBytes);
    for (let id = 0; id < COUNT; id += 499)
      expect(await retried(world, id)).toMatchObject({ duplicate: true, baseOffset: id });
  }

  async function smallFollower(): Promise<LogWorld> {
    const [leader, follower] = [await worldWith(4 * MIB), await worldWith(MIB)];
    sendAll(leader, 0, COUNT);
    await copy(leader, follower);
    await follower.settle(100);
    expect(follower.log.hasProducer(producerId(1))).toBe(false);
    return follower;
  }

  function follow({ log }: LogWorld, id: number, baseSequence: number): void {
    const bytes = makeBatch({ producer: { id: producerId(id), epoch: 0, baseSequence } });
    new BatchView(bytes, 0).assignOffset(log.logEndOffset, epoch0);
    expect(log.append(bytes, NO_LEADER_EPOCH, 'leader').ok).toBe(true);
  }

  const scratchOf = async (world: LogWorld): Promise<string[]> =>
    (await world.run(world.env.files.list(ROOT))).filter((name) => name.startsWith('scratch'));

  it('are known to a smaller follower that becomes the leader, and go on', async () => {
    const follower = await smallFollower();
    await expectAllKnown(follower);
    expect(await retried(follower, 1, 1)).toMatchObject({ duplicate: false });
    expect(await retried(follower, 2, 5)).toMatchObject({
      error: { name: 'OUT_OF_ORDER_SEQUENCE_NUMBER' },
    });
  });

  it.for(['stop', 'crash'])('are known after a %s and a start with less memory', async (end) => {
    const world = await worldWith(4 * MIB);
    sendAll(world, 0, COUNT);
    await world.settle(100);
    world.limits = { heapBytes: MIB };
    await (end === 'stop' ? world.restartCleanly() : world.crashAndOpen('process'));
    await expectAllKnown(world);
  });

  it('are known after a truncation, and in snapshots', async () => {
    const follower = await smallFollower();
    follow(follower, 1, 1);
    await follower.run(follower.log.truncateTo(offset(COUNT)));
    await expectAllKnown(follower);
    expect(await retried(follower, 1, 1)).toMatchObject({ duplicate: false });
    follower.limits = {};
    await follower.restartCleanly();
    expect(recentIn(follower)).toBeGreaterThanOrEqual(COUNT);
    await expectAllKnown(follower);
  });

  it('keep their last five batches, of which some were copied later', async () => {
    const follower = await smallFollower();
    for (const id of [1, 2]) for (const sequence of [1, 2, 3, 4]) follow(follower, id, sequence);
    const offsetsOf = async (id: number) => [
      (await retried(follower, id, 0)).baseOffset,
      (await retried(follower, id, 4)).baseOffset,
    ];
    expect(await offsetsOf(1)).toEqual([1, COUNT + 3]);
    follower.limits = {};
    await follower.restartCleanly();
    expect(await offsetsOf(2)).toEqual([2, COUNT + 7]);
    expect(follower.log.producer(producerId(1))!.batches).toHaveLength(5);
  });

  it('are known again after they were recalled and parked once more', async () => {
    const follower = await smallFollower();
    expect(await retried(follower, 1, 1)).toMatchObject({ baseOffset: COUNT });
    for (let id = COUNT; follower.log.hasProducer(producerId(1)); id++) {
      follow(follower, id, 0);
      if (id % 1000 === 0) await follower.settle(100);
    }
    expect(await retried(follower, 1, 1)).toMatchObject({ duplicate: true, baseOffset: COUNT });
  });

  it('keep the headers of their batches in compaction', async () => {
    const follower = await smallFollower();
    follower.topicConfig = {
      ...follower.topicConfig,
      cleanupPolicy: ['compact'],
      durability: 'durable',
    };
    const { log } = follower;
    log.updateConfig(follower.topicConfig);
    log.roll();
    await follower.appendDurably(makeBatch({ keys: ['k'] }));
    log.commitTo(log.flushedOffset);
    await follower.settle(2 * follower.config.cleanerBackoffMs + 10_000);
    expect(log.compactedTo).toBe(COUNT);
    const copied = await worldWith(4 * MIB);
    await copy(follower, copied);
    await expectAllKnown(copied);
  });

  it('are known if the disk takes no scratch file', async () => {
    const [leader, follower] = [await worldWith(4 * MIB), await worldWith(MIB)];
    const { files } = follower.env;
    const open = files.open.bind(files);
    const opens = vi
      .spyOn(files, 'open')
      .mockImplementation((path, mode) =>
        path.includes('scratch')
          ? Promise.reject(new FileError('ENOSPC', path, 'open'))
          : open(path, mode),
      );
    sendAll(leader, 0, COUNT);
    await copy(leader, follower);
    await expectAllKnown(follower);
    expect(opens.mock.calls.join()).toContain('scratch');
  });

  it.for(['ten minutes', 'a stop', 'a crash'])('leave no file after %s', async (end) => {
    const follower = await smallFollower();
    expect(await scratchOf(follower)).not.toEqual([]);
    follower.limits = {};
    if (end === 'a stop') await follower.run(follower.directory.close());
    else if (end === 'a crash') await follower.crashAndOpen('process');
    else await follower.settle(RETRY_MS + 1000);
    expect(await scratchOf(follower)).toEqual([]);
  });
});
