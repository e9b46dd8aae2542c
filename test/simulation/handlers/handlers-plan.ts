import { SimulatedRandom } from '../env/simulated-random.ts';

export interface PlannedRecord {
  readonly partition: number;
  readonly key: string;
  /** How long its handler takes. */
  readonly ms: number;
  /** So many attempts throw. */
  readonly failures: number;
}

export type HandlersPlan = ReturnType<typeof drawPlan>;

/** The backlog, handlers and options of a seed. */
export function drawPlan(seed: number) {
  const random = new SimulatedRandom(seed).fork('handlers');
  const partitionCount = random.pick([1, 3, 12]);
  const keyOf = random.pick([
    (at: number) => at,
    // Skewed, consecutive, and few keys.
    () => Math.floor(1_000 ** (random.below(1_000) / 1_000)),
    (at: number) => Math.floor(at / 200),
    () => random.below(5),
  ]);
  const failureRate = random.pick([0, 0, 0.01]);
  const records = Array.from({ length: random.between(600, 1_500) }, (_, at): PlannedRecord => {
    const key = keyOf(at);
    return {
      partition: key % partitionCount,
      key: `${key}`,
      ms: random.chance(0.01) ? 300 : random.between(5, 30),
      failures: random.chance(failureRate) ? random.between(1, 2) : 0,
    };
  });
  return {
    seed,
    partitionCount,
    records,
    /** The handler of this record hangs for the first seconds. */
    hanging: random.chance(0.6) ? random.below(300) : -1,
    batchRecords: random.pick([5, 100, 1_500]),
    compression: random.pick(['none', 'gzip'] as const),
    concurrency: random.pick([4, 16, 64]),
    order: random.pick(['key', 'key', 'partition', 'none'] as const),
    isPipeline: random.chance(0.25),
    hasAsyncDeserializer: random.chance(0.3),
    /** The second leaves no room to keep handlers busy, and tests only the results. */
    prefetchBytes: random.pick([undefined, undefined, 3_000]),
    /** Until then one member has all partitions, and no stream breaks. */
    calmMs: random.pick([400, 2_500]),
    secondMemberMs: random.pick([50, 500, 2_000]),
  };
}
