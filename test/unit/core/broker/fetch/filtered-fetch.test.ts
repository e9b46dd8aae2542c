import { expect, test } from 'vitest';
import { offset } from '../../../../../src/base/model/ids.ts';
import { StateBudget } from '../../../../../src/base/model/state-budget.ts';
import { FetchOnce } from '../../../../../src/core/broker/fetch/fetch-once.ts';
import {
  type FetchedRecords,
  FetchSession,
} from '../../../../../src/core/broker/fetch/fetch-session.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import type { Isolation } from '../../../../../src/core/replication/partition.ts';
import { memoryOf } from '../../../../support/listen-options.ts';
import { makeBatch } from '../../log/log-world.ts';
import { PartitionWorld } from '../../replication/partition-world.ts';

const MIB = 1024 * 1024;
const BATCH = makeBatch().length;

/**
 * A partition whose reads with `read_committed` pass over the offsets below `hiddenTo` one by one,
 * without bytes, as they would over aborted records. Each batch has one record unless a test says
 * otherwise.
 */
async function filtered(hiddenTo: number) {
  const world = await PartitionWorld.open();
  const { partition } = world;
  const { timers, clock } = world.logs.env;
  const read = partition.read.bind(partition);
  const counts = { reads: 0, lent: 0 };
  partition.read = (from, options) => {
    counts.reads++;
    const isHidden = options.isolation === 'read_committed' && from < hiddenTo;
    if (!isHidden || from >= partition.highWatermark) return read(from, options);
    counts.lent++;
    const release = () => counts.lent--;
    return { ok: true, batches: [], bytes: 0, nextOffset: offset(from + 1), release };
  };
  const lookup = () => ({ partition });
  const start = { topic: 't', partition: 0, offset: 0, correlationId: 1, maxBytes: MIB };
  const sent: FetchedRecords[] = [];
  return {
    world,
    counts,
    sent,
    async append(batches: number, count = 1): Promise<void> {
      for (let i = 0; i < batches; i++) world.append(makeBatch({ count }));
      do await world.pass(20);
      while (partition.highWatermark < partition.log.logEndOffset);
    },
    stream(): FetchSession {
      const ports = {
        timers,
        memory: memoryOf(64 * MIB),
        stateBudget: new StateBudget(
          { heapBytes: MIB, offHeapBytes: MIB, tlsBytes: MIB },
          () => {},
        ),
      };
      const session = new FetchSession({ creditBytes: MIB, messageBytes: MIB }, ports, lookup, {
        send: (fetched) => {
          for (const { release } of fetched) release?.();
          return sent.push(...fetched) > 0;
        },
        end: () => {},
        failed: (error) => expect.unreachable(String(error)),
      });
      session.begin({ ...start, isolation: 'read_committed' });
      session.grant(MIB);
      return session;
    },
    fetch(isolation: Isolation, minBytes = 1): FetchOnce {
      const terms = { minBytes, maxBytes: MIB, maxWaitMs: 10_000, isolation };
      return new FetchOnce(timers, clock, lookup, [start], terms);
    },
  };
}

const firstOffsetIn = ({ batches }: Pick<FetchedRecords, 'batches'>): number =>
  new BatchView(batches[0]!, 0).baseOffset;

test('a session goes on after reads without bytes, and waits at the end', async () => {
  const t = await filtered(5);
  await t.append(3);
  t.stream();
  await t.world.pass(100);
  expect(t.sent.map(({ bytes }) => bytes)).toEqual([0]);
  expect(t.counts).toEqual({ reads: 4, lent: 0 });
  await t.append(3);
  expect(t.sent.slice(1)).toMatchObject([{ fromOffset: 5, bytes: BATCH }]);
  expect(firstOffsetIn(t.sent[1]!)).toBe(5);
});

test('a session lets other work run between reads without bytes, and can be closed there', async () => {
  const t = await filtered(1000);
  await t.append(10, 100);
  const session = t.stream();
  t.world.logs.env.timers.nextTurn(() => session.close());
  await t.world.pass(100);
  expect(t.counts.reads).toBe(1);
});

test('a fetch passes over a long run of reads without bytes, if its isolation level asks for that', async () => {
  const t = await filtered(20_000);
  await t.append(200, 100);
  await t.append(1);
  const [committed] = await t.world.logs.run(t.fetch('read_committed').answered);
  expect([firstOffsetIn(committed!), t.counts.lent]).toEqual([20_000, 0]);
  const [uncommitted] = await t.world.logs.run(t.fetch('read_uncommitted').answered);
  expect(firstOffsetIn(uncommitted!)).toBe(0);
});

test('a fetch that waits for bytes counts on after reads without any', async () => {
  const t = await filtered(5);
  await t.append(2);
  let bytes = -1;
  void t.fetch('read_committed', 2 * BATCH).answered.then(([response]) => {
    bytes = response!.bytes;
  });
  await t.append(4);
  expect(bytes).toBe(-1);
  await t.append(1);
  expect([bytes, t.counts.lent]).toEqual([2 * BATCH, 0]);
});

test('only a read with read_committed ends at the last stable offset', async () => {
  const { world, append } = await filtered(0);
  const { partition } = world;
  await append(3);
  expect(partition.offsets).toMatchObject({ highWatermark: 3, lastStableOffset: 3 });
  Object.defineProperty(partition, 'lastStableOffset', { value: 1 });
  const endOf = (isolation: Isolation) => partition.read(offset(0), { maxBytes: MIB, isolation });
  expect(endOf('read_committed')).toMatchObject({ nextOffset: 1 });
  expect(endOf('read_uncommitted')).toMatchObject({ nextOffset: 3 });
});
