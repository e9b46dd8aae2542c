import { SimulatedRandom } from '../env/simulated-random.ts';
import type { Carelessness } from './careless-nodes.ts';
import type { SickKind } from './sick-nodes.ts';
import type { AddressKind } from './stale-names.ts';

export const VOTERS = [1, 2, 3];

/** What a seed stands for: all faults in advance, so that some of them can be left out. */
export interface ClusterPlan {
  readonly seed: number;
  readonly shape: ClusterShape;
  /** In order of time. */
  readonly faults: readonly PlannedFault[];
}

export interface ClusterShape {
  /** How many nodes there are; the first three are voters. */
  readonly nodes: number;
  /** Of all nodes. */
  readonly settings: Readonly<Record<string, string>>;
  /** By node id. Without it, each node has a rack of its own. */
  readonly sites?: Readonly<Record<number, { readonly rack: string; readonly machine: string }>>;
  /** One node takes so much longer to sync a log than the others: it has more to lose. */
  readonly slowDisk: { readonly id: number; readonly delayMs: number };
  /** The one node on whose disk bits flip; null for none. */
  readonly rottingId: number | null;
  /** The one node whose disk comes back older; null for none. */
  readonly olderId: number | null;
  /** Whether a lost disk is wiped without `broker replace`. */
  readonly wipesUnasked?: boolean;
  readonly careless?: Carelessness;
  /** How long the faults last. */
  readonly stormMs: number;
}

export const FAULT_KINDS = [
  'process crash',
  'power cut',
  'blackout',
  'crash in a sync',
  'long absence',
  'stop',
  'pause',
  'connections broken',
  'isolated',
  'deaf',
  'mute',
  'cut link',
  'slow disk',
  'hanging disk',
  'full disk',
  'disk error',
  'wall clock jump',
  'lost disk',
  'older disk',
  'flipped bit',
  'flipped bit before a blackout',
  'copies apart',
  'copy beside',
  'move',
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number] | SickKind | AddressKind | 'wrong clock';

const FLIPS: readonly FaultKind[] = ['flipped bit', 'flipped bit before a blackout'];
const ACCIDENTS: readonly FaultKind[] = ['copies apart', 'copy beside', 'move'];
const RARE: readonly FaultKind[] = ['lost disk', 'older disk', ...FLIPS, ...ACCIDENTS];

export interface PlannedFault {
  readonly atMs: number;
  readonly kind: FaultKind;
  /** Everything else about it is drawn from this: it is the same whatever else is left out. */
  readonly draw: number;
}

/** No fault comes before: the topics are made by then. */
const CALM_MS = 1_000;
/** Time enough for `broker replace` in a calm cluster. */
const REPLACE_MS = 2_000;

/** The longest time between two passes of the scrubber. */
export const SCRUB_MS = 6_000;

export function drawPlan(seed: number): ClusterPlan {
  const random = new SimulatedRandom(seed);
  const shape = drawShape(random.fork('shape'));
  const faults = [
    ...drawFaults(random.fork('faults'), shape),
    ...drawDestructive(random.fork('lost disks'), shape),
    ...drawAccidents(random.fork('accidents'), shape),
  ];
  return { seed, shape, faults: withEarlyLoss(faults).sort((a, b) => a.atMs - b.atMs) };
}

/** A disk can hardly be replaced in the storm, so of two lost ones the second comes just before it. */
function withEarlyLoss(faults: PlannedFault[]): PlannedFault[] {
  const [, early] = faults.filter(({ kind }) => kind === 'lost disk');
  if (early === undefined) return faults;
  const delayed = (atMs: number) => (atMs < CALM_MS + REPLACE_MS ? atMs + REPLACE_MS : atMs);
  return faults.map((fault) => ({
    ...fault,
    atMs: fault === early ? CALM_MS : delayed(fault.atMs),
  }));
}

/**
 * The same faults, further apart. A broker whose clock has jumped back still takes the records of
 * the others.
 */
export function stretched({ seed, shape, faults }: ClusterPlan, factor: number): ClusterPlan {
  const settings = { ...shape.settings, 'log.message.timestamp.after.max.ms': '10d' };
  return {
    seed,
    faults: faults.map((fault) => ({ ...fault, atMs: factor * fault.atMs })),
    shape: { ...shape, settings, stormMs: factor * shape.stormMs },
  };
}

function drawShape(random: SimulatedRandom): ClusterShape {
  const rot = random.fork('rot');
  const older = random.fork('older');
  const rottingId = rot.chance(0.35) ? rot.between(1, 3) : null;
  return {
    rottingId,
    olderId: rottingId === null && older.chance(0.5) ? older.between(1, 3) : null,
    nodes: random.pick([3, 3, 3, 4]),
    settings: {
      'broker.heartbeat.interval.ms': '400',
      'broker.session.timeout.ms': random.pick(['1500', '3000']),
      'replica.lag.time.max.ms': random.pick(['1000', '2500']),
      'leader.imbalance.check.interval.ms': random.pick(['1500', '6000']),
      'broker.degraded.detection.ms': '1000',
      'broker.degraded.recovery.ms': '1000',
      'shutdown.timeout.ms': '200',
      'log.retention.check.interval.ms': random.pick(['300', '1500']),
      'log.marks.interval.ms': random.pick(['50', '500', '3000']),
      'log.tail.cache.bytes': random.pick(['0', '4096', '67108864']),
      'log.open.segments.max': random.pick(['0', '128']),
      'log.open.writers.max': random.pick(['2', '2048']),
      'log.journal.commit.max.bytes': random.pick(['131072', '400', '0']),
      'log.journal.bytes': random.pick(['20000', '67108864']),
      'metadata.snapshot.interval.entries': random.pick(['6', '30', '10000']),
      'log.scrub.bytes.per.second': rottingId === null ? '0' : '4194304',
      'log.scrub.interval.ms': `${rot.pick([1_000, SCRUB_MS])}`,
      'log.cleaner.backoff.ms': '400',
      'offsets.topic.num.partitions': '2',
      'replica.selector.class': random.pick(['leader', 'RackAwareReplicaSelector']),
      // More than the load: below it a follower that was away would never catch up.
      'leader.replication.throttled.rate': random.pick(['0', '0', '300000']),
    },
    slowDisk: { id: random.between(1, 3), delayMs: random.pick([0, 20, 100]) },
    stormMs: 16_000,
  };
}

function drawFaults(random: SimulatedRandom, { stormMs }: ClusterShape): PlannedFault[] {
  // Each kind is missing in some seeds, and frequent in others.
  const wheel = FAULT_KINDS.filter((kind) => !RARE.includes(kind)).flatMap((kind) => {
    const weight = random.chance(0.6) ? random.between(1, 4) : 0;
    return Array.from({ length: weight }, () => kind);
  });
  const kinds: readonly FaultKind[] = [...wheel, 'process crash', 'power cut', 'blackout'];
  return Array.from({ length: random.between(28, 36) }, () => ({
    atMs: random.between(CALM_MS, stormMs),
    kind: random.pick(kinds),
    draw: random.uint32(),
  })).sort((a, b) => a.atMs - b.atMs);
}

/**
 * A seed has only one of lost disks, older disks and flipped bits: together they can destroy the
 * only two copies of a record. Lost disks are rare, as an operator has to do something each time.
 */
function drawDestructive(random: SimulatedRandom, shape: ClusterShape): PlannedFault[] {
  const rots = shape.rottingId !== null;
  const kind = shape.olderId === null ? 'lost disk' : 'older disk';
  const length = rots || kind === 'older disk' ? random.between(1, 6) : random.pick([0, 1, 2]);
  return Array.from({ length }, () => ({
    atMs: random.between(CALM_MS, shape.stormMs),
    kind: rots ? random.pick(FLIPS) : kind,
    draw: random.uint32(),
  }));
}

/** Copies of folders that start elsewhere, and nodes that really move. */
function drawAccidents(random: SimulatedRandom, { stormMs }: ClusterShape): PlannedFault[] {
  return Array.from({ length: random.between(0, 3) }, () => ({
    atMs: random.between(CALM_MS, stormMs),
    kind: random.pick(ACCIDENTS),
    draw: random.uint32(),
  }));
}
