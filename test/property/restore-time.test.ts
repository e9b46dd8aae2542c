import { expect, test } from 'vitest';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { type Entry, type Moment, RestoreTimeRun } from './restore-time-run.ts';

const SEEDS = effort(100, 12);

/** For each kind of difference, the warnings that explain it if they name the partition. */
const excuses = {
  'lost to deletion': [/came and went/, /had been deleted before/, /behind it may be missing/],
  'lost to compaction': [/compacted beyond/, /behind it may be missing/],
  'lost from a transaction': [/restored only in part/],
  'back after deletion': [/if the deletion came before/],
  'back after its tombstone': [/keys that were deleted/],
  'committed later': [/was open at backup .* restored in part/],
  'lost though backed up': [],
  'never there': [],
};
type Kind = keyof typeof excuses;

/** The records that are missing or too many, each with its possible causes. */
function* differences(
  run: RestoreTimeRun,
  moment: Moment,
  partition: number,
  restored: readonly Entry[],
): Iterable<[Entry, Kind[]]> {
  const seen = moment.seen[partition] ?? [];
  const writes = run.writes.filter((write) => write.partition === partition);
  const equals = (a: Entry) => (b: Entry) =>
    a.offset === b.offset && a.key === b.key && a.value === b.value;
  const follows = (a: Entry) => (b: Entry) => a.key === b.key && a.offset < b.offset;
  const lastValue = (entries: readonly Entry[], { key }: Entry) =>
    entries.findLast((entry) => entry.key === key)?.value ?? null;
  const isKeyRight = (entry: Entry) => lastValue(seen, entry) === lastValue(restored, entry);
  for (const entry of seen.filter((each) => !restored.some(equals(each)))) {
    if (moment.isCompacted && (isKeyRight(entry) || seen.some(follows(entry)))) continue;
    const kinds: Kind[] = [];
    const { isTransactional } = writes.find(equals(entry))!;
    const isDeleted = entry.offset < run.starts[partition]!;
    if (isDeleted) kinds.push('lost to deletion');
    if (isDeleted && isTransactional) kinds.push('lost from a transaction');
    if (entry.value === null || writes.some(follows(entry))) kinds.push('lost to compaction');
    const isCurrent = entry.value !== null && !seen.some(follows(entry));
    const isSafe = isCurrent && entry.offset < (moment.backedUpTo[partition] ?? 0);
    yield [entry, isSafe ? ['lost though backed up'] : kinds];
  }
  for (const entry of restored.filter((each) => !seen.some(equals(each)))) {
    const write = writes.find(equals(entry));
    // An older value that compaction had removed does no harm.
    const decides = !isKeyRight(entry) && ![...restored, ...seen].some(follows(entry));
    if (!write || write.writtenMs > moment.untilMs || !Number.isFinite(write.committedMs))
      yield [entry, ['never there']];
    else if (write.committedMs > moment.untilMs) yield [entry, ['committed later']];
    else if (entry.offset >= moment.starts[partition]!) {
      if (decides) yield [entry, ['back after its tombstone']];
    } else if (decides || !moment.isCompacted) yield [entry, ['back after deletion']];
  }
}

test('a restore to a time gives what a reader saw, or warns', async () => {
  const counts = { exact: 0, different: 0 };
  const faults: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const run = await RestoreTimeRun.draw(new SimulatedRandom(seed));
    const { restore, cluster } = run.world;
    for (const [index, moment] of run.moments.entries()) {
      const as = `u${index}`;
      // The copy must not change before it is read.
      const configs = { 'cleanup.policy': 'delete' };
      const { warnings } = (
        await restore({ topic: 't', as, untilMs: moment.untilMs, configs, isStrict: false })
      ).plan;
      let isExact = true;
      for (const at of run.starts.keys()) {
        const own = warnings.filter((text) => text.split(': ')[0]!.split(', ').includes(`t-${at}`));
        for (const [entry, kinds] of differences(run, moment, at, await cluster.records(as, at))) {
          isExact = false;
          if (kinds.some((kind) => excuses[kind].some((each) => each.test(own.join('\n')))))
            continue;
          const what = `seed ${seed}, moment ${index}, t-${at}@${entry.offset}: ${kinds.join(' or ') || 'lost'}`;
          faults.push([what, run.steps.join('; '), ...warnings].join('\n'));
        }
      }
      counts[isExact ? 'exact' : 'different']++;
    }
  }
  expect(faults.length, faults[0]).toBe(0);
  expect(counts.exact).toBeGreaterThan(Math.max(3 * SEEDS, 2 * counts.different));
});
