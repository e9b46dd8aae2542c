import { SimulatedRandom } from '../env/simulated-random.ts';

export const FAULT_KINDS = [
  ...['node crash', 'power cut', 'frozen node', 'node cut off'],
  ...['worker crash', 'frozen worker', 'worker cut off', 'broken connections'],
  ...['records deleted', 'partition added', 'topic added'],
] as const;

export interface ClientFault {
  readonly atMs: number;
  readonly kind: (typeof FAULT_KINDS)[number];
  /** Which of the three nodes or workers. */
  readonly target: number;
  readonly forMs: number;
}

/** What a seed decides in advance. Its programs draw the rest as they run. */
export interface ClientPlan {
  readonly seed: number;
  readonly stormMs: number;
  /** All members of a group agree on these. */
  readonly commit: 'auto' | 'manual';
  readonly from: 'earliest' | 'latest';
  /** A seek excuses much, so half of the seeds have none. */
  readonly hasSeeks: boolean;
  readonly faults: readonly ClientFault[];
}

export function drawPlan(seed: number): ClientPlan {
  const random = new SimulatedRandom(seed).fork('client plan');
  const stormMs = random.pick([4_000, 8_000]);
  const kinds = FAULT_KINDS.filter(() => random.chance(0.6));
  const faults = Array.from({ length: kinds.length === 0 ? 0 : random.between(2, 9) }, () => ({
    atMs: random.below(stormMs),
    kind: random.pick(kinds),
    target: random.below(3),
    forMs: random.pick([50, 700, 2_500]),
  }));
  return {
    seed,
    stormMs,
    hasSeeks: random.chance(0.5),
    commit: random.pick(['auto', 'auto', 'manual'] as const),
    from: random.pick(['earliest', 'latest'] as const),
    faults: faults.sort((a, b) => a.atMs - b.atMs),
  };
}
