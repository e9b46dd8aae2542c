import { expect, test } from 'vitest';
import { offset, producerId } from '../../src/base/model/ids.ts';
import type { Log } from '../../src/core/log/log.ts';
import { BatchBuilder } from '../../src/core/records/batch-builder.ts';
import { buildTransactionMarker, readControlRecord } from '../../src/core/records/control-batch.ts';
import { splitBatches } from '../../src/core/records/validate-batch.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { epoch0, LogWorld, recordsIn } from '../unit/core/log/log-world.ts';

/**
 * A log with interleaved transactions, beside a list of what was appended. Each batch has one
 * offset.
 */

type Entry = { readonly producer: number } & (
  | { readonly record: string }
  | { readonly marker: 'commit' | 'abort' }
);

/** Producer 0 has no transactions. */
function outcomes(entries: readonly Entry[]): {
  readonly at: number;
  readonly end: number;
  readonly record: string;
  readonly counts: boolean;
}[] {
  const next = new Map<number, { end: number; counts: boolean }>();
  const found = [];
  for (let at = entries.length - 1; at >= 0; at--) {
    const entry = entries[at]!;
    if ('marker' in entry) next.set(entry.producer, { end: at, counts: entry.marker === 'commit' });
    else if (entry.producer === 0) found.push({ at, record: entry.record, end: at, counts: true });
    else
      found.push({
        at,
        record: entry.record,
        end: Number.POSITIVE_INFINITY,
        counts: false,
        ...next.get(entry.producer),
      });
  }
  return found.reverse();
}

/** Reads in small pieces, both as the broker filters and as a Kafka client does. */
async function committedOf(world: LogWorld, maxBytes: number): Promise<string[]> {
  const { log } = world;
  const [filtered, listed]: [string[], string[]] = [[], []];
  for (let from = log.logStartOffset; from < log.lastStableOffset;) {
    const aborted = log.abortedBatches;
    const read = await world.run(Promise.resolve(log.read(from, maxBytes, log.lastStableOffset)));
    if (!read.ok) throw new Error(read.detail);
    const kept = (aborted?.leaveOut(read, from) ?? read).batches.flatMap(splitBatches);
    filtered.push(...recordsIn(kept.flatMap((batch) => (batch.isControl ? [] : [batch.bytes]))));
    const coming = aborted?.listFor(read, from) ?? [];
    const dropped = new Set<number>();
    for (const batch of read.batches.flatMap(splitBatches)) {
      while (coming.length > 0 && coming[0]!.firstOffset <= batch.lastOffset)
        dropped.add(coming.shift()!.producerId);
      if (batch.isControl && readControlRecord(batch)?.type === 'abort')
        dropped.delete(batch.producerId);
      if (!batch.isControl && !dropped.has(batch.producerId))
        listed.push(...recordsIn([batch.bytes]));
    }
    from = read.nextOffset;
  }
  expect(listed).toEqual(filtered);
  return filtered;
}

const stateOf = (records: readonly string[]) =>
  new Map(records.map((record) => [record.split(/[:=]/)[1], record]));

/** @param isExact false after a restart, which may pass a transaction whose marker is in the log */
async function check(
  world: LogWorld,
  entries: readonly Entry[],
  maxBytes: number,
  isExact: boolean,
): Promise<void> {
  const { highWatermark, lastStableOffset, logStartOffset, config } = world.log;
  const all = outcomes(entries);
  const stableBelow = (end: number) =>
    Math.min(highWatermark, all.find((each) => each.end >= end)?.at ?? highWatermark);
  expect(lastStableOffset).toBeGreaterThanOrEqual(stableBelow(highWatermark));
  expect(lastStableOffset).toBeLessThanOrEqual(
    stableBelow(isExact ? highWatermark : entries.length),
  );
  const due = all
    .filter(({ at, counts }) => counts && at >= logStartOffset && at < lastStableOffset)
    .map(({ at, record }) => `${at}:${record}`);
  const read = await committedOf(world, maxBytes);
  if (!config.cleanupPolicy.includes('compact')) return expect(read).toEqual(due);
  const known = new Set(due);
  expect(read.filter((record) => !known.has(record))).toEqual([]);
  expect(stateOf(read)).toEqual(stateOf(due));
}

function append(log: Log, entry: Entry): void {
  const id = producerId(entry.producer);
  const producerEpoch = 0;
  let batch: Uint8Array;
  if ('marker' in entry) {
    batch = buildTransactionMarker({
      type: entry.marker,
      producerId: id,
      producerEpoch,
      coordinatorEpoch: 0,
      timestampMs: 1000,
    });
  } else {
    const ofTransaction =
      id === 0
        ? {}
        : { isTransactional: true, producer: { id, epoch: producerEpoch, baseSequence: 0 } };
    const builder = new BatchBuilder({ compression: 0, ...ofTransaction });
    const [key, value] = entry.record.split('=').map((text) => Buffer.from(text));
    builder.append({ key: key!, value: value!, timestampMs: 1000 });
    batch = builder.build().slice();
  }
  expect(log.append(batch, epoch0, 'coordinator')).toMatchObject({ ok: true });
}

async function opened(seed: number, isCompacted: boolean, segmentBytes: number): Promise<LogWorld> {
  const world = new LogWorld(seed);
  const cleaning = {
    cleanupPolicy: ['compact'],
    deleteRetentionMs: 0,
    minCleanableDirtyRatio: 0,
  } as const;
  world.topicConfig = { ...world.topicConfig, segmentBytes, ...(isCompacted ? cleaning : {}) };
  world.config = { ...world.config, cleanerBackoffMs: 100 };
  await world.start();
  return world;
}

async function play(seed: number): Promise<void> {
  const random = new SimulatedRandom(seed);
  const isCompacted = seed % 2 === 0;
  // So many aborts that snapshots refer to earlier ones.
  const isLarge = seed % 5 < 2;
  const world = await opened(seed, isCompacted, isLarge ? 30_000 : 1_500);
  const entries: Entry[] = [];
  let isExact = true;
  for (let round = 0; round < 14; round++) {
    const { log } = world;
    const sleeper = random.between(1, 8);
    for (let left = random.between(1, isLarge ? 900 : 40); left > 0; left--) {
      const producer = random.below(5);
      const ends = producer > 0 && random.chance(producer === sleeper ? 0.01 : 0.45);
      const record = `k${random.below(random.pick([3, 40]))}=${seed}-${round}-${left}`;
      entries.push(
        ends ? { producer, marker: random.chance(0.7) ? 'abort' : 'commit' } : { producer, record },
      );
      append(log, entries.at(-1)!);
    }
    await world.machine.scheduler.run(() => log.flushedOffset === log.logEndOffset);
    log.commitTo(
      offset(Math.max(log.highWatermark, log.logEndOffset - random.pick([0, 0, 3, 30]))),
    );
    await world.settle(random.pick([0, 2_000]));
    const { highWatermark } = log;
    const step = random.pick([
      'stay',
      'stay',
      'truncate',
      'stop',
      'crash',
      'lose snapshots',
      'delete',
    ]);
    if (step === 'truncate') {
      entries.length = random.between(highWatermark, entries.length);
      await world.run(log.truncateTo(offset(entries.length)));
    } else if (step === 'delete' && !isCompacted) {
      await world.run(
        log.advanceLogStart(offset(random.between(log.logStartOffset, log.lastStableOffset))),
      );
    } else if (step === 'stop') await world.restartCleanly();
    else if (step === 'crash') await world.crashAndOpen('power');
    else if (step === 'lose snapshots') {
      await world.run(world.directory.close());
      for (const name of await world.names())
        if (name.endsWith('.producers') && random.chance(0.5)) await world.remove(name);
      await world.crashAndOpen('process');
    }
    isExact &&= step === 'stay' || step === 'delete';
    world.log.commitTo(highWatermark);
    await check(world, entries, random.pick([isLarge ? 5_000 : 1, 100_000]), isExact);
  }
  // A replica that copies what compaction has left comes to the same.
  const copy = await opened(seed, isCompacted, 1 << 20);
  const { log } = world;
  await copy.run(copy.log.truncateFullyAndStartAt(log.logStartOffset));
  for (const batch of await world.readAll(log.logStartOffset, 100_000))
    copy.log.append(batch.slice(), epoch0, 'leader');
  copy.log.commitTo(log.highWatermark);
  await check(copy, entries, 100_000, true);
  expect([...world.failures, ...copy.failures]).toEqual([]);
}

test('a log shows just the committed records, whatever it goes through', async () => {
  for (let seed = firstSeed; seed < firstSeed + effort(60, 8); seed++)
    await play(seed).catch((cause) => {
      throw new Error(`seed ${seed}`, { cause });
    });
});

test('compaction removes aborted records, and then the markers that nothing needs', async () => {
  const world = await opened(1, true, 1 << 20);
  const { log } = world;
  for (let round = 0; round < 10; round++) {
    append(log, { producer: 1, record: `k=${round}` });
    append(log, { producer: 1, marker: round % 2 === 0 ? 'commit' : 'abort' });
  }
  for (let pass = 0; pass < 3; pass++) {
    append(log, { producer: 0, record: 'end=x' });
    log.roll();
    await world.settle(100);
    log.commitTo(log.logEndOffset);
    await world.settle(5_000);
  }
  const batches = (await world.readAll()).flatMap(splitBatches);
  const shown = batches.flatMap((batch) =>
    batch.isTransactional
      ? [`${batch.baseOffset}:${batch.isControl ? 'marker' : batch.recordCount}`]
      : [],
  );
  // The log keeps the headers of a producer's last five batches.
  expect(shown.join(' ')).toBe(
    '10:0 11:marker 12:0 13:marker 14:0 15:marker 16:1 17:marker 18:0 19:marker',
  );
  expect(log.tombstonesFrom).toBe(10);
});
