import { describe, expect, it } from 'vitest';
import { refuseNewProducer } from '../../../../../src/log/derived/producers/producer-memory.ts';
import { RETRY_MS } from '../../../../../src/log/derived/producers/producer-table.ts';
import { NO_LEADER_EPOCH, offset, producerId } from '../../../../../src/model/ids.ts';
import { LogWorld, makeBatch, orders, smallTopic, topicPartition } from '../../log-world.ts';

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
  world.append(makeBatch({ producer: { id: producerId(id), epoch: 0, baseSequence } }));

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
    while (refuseNewProducer(world.budget.heap, 'refuseIds') === null) sendAll(world, id, ++id);
    const withIds = id;
    while (id < 10_000 && send(world, id).ok) id++;
    expect(id - withIds).toBeGreaterThan(300);
    expect((id * ENTRY_BYTES) / MIB).toBeCloseTo(1.25, 1);
    await world.settle(RETRY_MS - 1000);
    expect(send(world, id)).toMatchObject(NO_MEMORY);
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

  it('holds on a smaller follower and after a start with less, and stores no repeat', async () => {
    const [world, follower] = [await worldWith(4 * MIB), await worldWith(MIB)];
    sendAll(world, 0, 9000);
    await copy(world, follower);
    world.limits = follower.limits;
    await world.restartCleanly();
    for (const each of [world, follower]) {
      expect(each.budget.heap.heldBytes()).toBeLessThan(1.2 * MIB);
      expect(send(each, 8999, 1)).toMatchObject({ duplicate: false });
      each.limits = {};
      await each.restartCleanly();
      expect(send(each, 0)).toMatchObject(NO_MEMORY);
      await each.settle(RETRY_MS);
      expect(send(each, 9000).ok).toBe(true);
    }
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
