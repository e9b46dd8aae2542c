export const HANDLER_MS = 20;

/** A backlog, and how it is read. */
export interface Workload {
  /** `timed` and `pipeline` have handlers of `HANDLER_MS`. `load.ts` measures the others. */
  readonly work: 'timed' | 'pipeline' | 'empty' | 'memory' | 'replay' | 'projection';
  readonly records: number;
  readonly partitions: number;
  readonly keys: keyof typeof KEYS;
  readonly order: 'key' | 'partition';
  readonly concurrency: number;
  /** A workload that is the same for the peers, whose figures therefore count for this one. */
  readonly peersOf?: string;
}

const HOTTEST_SHARE = 0.075;
const EULER = 0.5772;
const GOLDEN_RATIO = 0.618_033_988_75;

/** The key of the record with an id. Its partition is the key modulo their number. */
export const KEYS = {
  distinct: (id: number): number => id,
  consecutive: (id: number): number => Math.floor(id / 200),
  /**
   * Inverts the harmonic number, which is about ln(rank + 0.5) + `EULER`. Multiples of the golden
   * ratio are spread evenly, so a small backlog has the same shares as a large one.
   */
  zipf(id: number): number {
    const harmonic = (((id * GOLDEN_RATIO) % 1) * (Math.log(1.5) + EULER)) / HOTTEST_SHARE;
    return Math.floor(Math.exp(harmonic - EULER) - 0.5);
  },
};

const USUAL: Workload = {
  work: 'timed',
  records: 1_600,
  partitions: 12,
  keys: 'distinct',
  order: 'key',
  concurrency: 16,
};
const CONSECUTIVE: Workload = { ...USUAL, keys: 'consecutive', records: 3_200 };

export const TIMED: Readonly<Record<string, Workload>> = {
  'partitions-12': { ...USUAL, order: 'partition', concurrency: 12, records: 1_200 },
  'partitions-200': {
    ...USUAL,
    order: 'partition',
    concurrency: 64,
    records: 6_400,
    partitions: 200,
  },
  distinct: USUAL,
  'zipf-16': { ...USUAL, keys: 'zipf' },
  'zipf-64': { ...USUAL, keys: 'zipf', concurrency: 64, peersOf: 'zipf-16' },
  consecutive: CONSECUTIVE,
  pipeline: { ...CONSECUTIVE, work: 'pipeline', peersOf: 'consecutive' },
};

const MEMORY: Workload = { ...USUAL, work: 'memory', keys: 'zipf', concurrency: 64 };

export const COSTS: Readonly<Record<string, Workload>> = {
  'empty-12': { ...USUAL, work: 'empty', records: 400_000 },
  'empty-200': { ...USUAL, work: 'empty', records: 400_000, partitions: 200 },
  replay: { ...USUAL, work: 'replay', records: 60_000, partitions: 1 },
  projection: { ...USUAL, work: 'projection', records: 400_000, partitions: 200 },
  'memory-12': { ...MEMORY, records: 40_000 },
  'memory-12-tenfold': { ...MEMORY, records: 400_000 },
  'memory-200': { ...MEMORY, records: 40_000, partitions: 200 },
  'memory-200-tenfold': { ...MEMORY, records: 400_000, partitions: 200 },
};

/** Records of one chain must run one after the other. */
export function chainOf({ keys, order, partitions }: Workload, id: number): number {
  const key = KEYS[keys](id);
  return order === 'key' ? key : key % partitions;
}

/** No consumer that keeps the order and the concurrency can be faster. */
export function idealMs(workload: Workload): number {
  const { records, concurrency } = workload;
  const chains = Map.groupBy(new Array(records).keys(), (id) => chainOf(workload, id));
  const longest = chains.values().reduce((most, { length }) => Math.max(most, length), 0);
  return HANDLER_MS * Math.max(records / concurrency, longest);
}

export interface BacklogRecord {
  readonly partition: number;
  readonly key: string;
  /** JSON, with the `id`. */
  readonly value: string;
}

/** The backlog, as the calls that send it. */
export function* backlogOf({
  work,
  records,
  partitions,
  keys,
}: Workload): Generator<BacklogRecord[]> {
  // Also the smaller backlog must be more than a member may buffer.
  const note = 'x'.repeat(work === 'memory' ? 1_000 : 80);
  const each = 50 * partitions;
  for (let first = 0; first < records; first += each) {
    yield Array.from({ length: Math.min(each, records - first) }, (_, at) => {
      const id = first + at;
      const key = KEYS[keys](id);
      return {
        partition: key % partitions,
        key: `key-${key}`,
        value: JSON.stringify({ id, note }),
      };
    });
  }
}
