import type { WorkerEvent } from '../support/group-workers.ts';

/** The committed offsets, by partition, that the coordinator had told by some time. */
export interface SeenCommits {
  readonly atMs: number;
  readonly offsets: ReadonlyMap<number, number>;
}

export interface Span {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The events, in order of time, in which a record was processed again. */
export function repeatsOf(events: readonly WorkerEvent[]): WorkerEvent[] {
  const seen = new Set<string>();
  return events.filter(({ record }) => {
    if (record === undefined) return false;
    const isRepeat = seen.has(record.value);
    seen.add(record.value);
    return isRepeat;
  });
}

/** Whether the group had committed a record when it was processed. */
export function wasCommitted(
  { partition, record, atMs }: WorkerEvent,
  commits: readonly SeenCommits[],
): boolean {
  const committed = commits.findLast((each) => each.atMs < atMs)?.offsets.get(partition) ?? -1;
  return record!.offset < committed;
}

/**
 * From when the reader of a partition gives it up to its next record. The events are in order of
 * time.
 */
export function handoversOf(events: readonly WorkerEvent[]): Span[] {
  const handovers: Span[] = [];
  const last = new Map<number, WorkerEvent>();
  for (const event of events) {
    const before = last.get(event.partition);
    const isPaused = before !== undefined && before.record === undefined;
    // An expelled member gives up what another one has long been reading.
    if (event.record === undefined && (isPaused || before?.worker !== event.worker)) continue;
    if (isPaused) handovers.push({ fromMs: before.atMs, untilMs: event.atMs });
    last.set(event.partition, event);
  }
  return handovers;
}

export const overlap = (a: Span, b: Span): boolean =>
  a.fromMs <= b.untilMs && b.fromMs <= a.untilMs;

export function describePauses(spans: readonly Span[]): string {
  const sorted = spans.map(({ fromMs, untilMs }) => untilMs - fromMs).sort((a, b) => a - b);
  const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1] ?? 0;
  return `${sorted.length} pauses, p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, longest ${at(1)} ms`;
}
