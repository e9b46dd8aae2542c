import type { DiskReport } from '../../../base/model/disk-report.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import type { BrokerDegradedRecord, DegradedCause } from '../../metadata/metadata-records.ts';
import type { ControllerConfig } from '../controller-config.ts';
import { RelapseCounter } from './flap-damping.ts';

/** A slow disk takes this many times as long as the median of the others. */
const SLOWER_BY = 5;
/** Time for the other brokers to report that they are full too, as equal disks fill together. */
const FULL_FOR_MS = 2_500;

export type DiskLimits = Pick<
  ControllerConfig,
  'degradedLatencyMs' | 'degradedDetectionMs' | 'degradedRecoveryMs'
>;

/** A change of one broker's flag, with the reason for operators. */
export interface FlagChange {
  readonly record: BrokerDegradedRecord;
  readonly reason: string;
}

/** What the reports call for: a cause, or null for no flag. */
interface Finding {
  readonly cause: DegradedCause | null;
  readonly reason: string;
}

/**
 * Decides from the reports in heartbeats which brokers are degraded. A disk is judged only against
 * the others, as nothing is gained by moving work between equally bad disks. Pure: times are
 * monotonic ms from the caller.
 */
export class DiskWatch {
  readonly #limits: DiskLimits;
  readonly #reports = new Map<NodeId, DiskReport>();
  /** The findings that differ from the flags, and since when. */
  #pending = new Map<NodeId, Finding & { readonly sinceMs: number }>();
  readonly #relapses = new RelapseCounter();

  constructor(limits: DiskLimits) {
    this.#limits = limits;
  }

  reported(nodeId: NodeId, report: DiskReport): void {
    this.#reports.set(nodeId, report);
  }

  /** Call it when this node becomes the active controller. Earlier reports are out of date. */
  reset(): void {
    this.#reports.clear();
    this.#pending.clear();
  }

  /** Every node calls this, so that a new controller knows the relapses too. */
  follow(before: MetadataImage, after: MetadataImage, nowMs: number): void {
    after.brokers.forEachChange(before.brokers, (nodeId, old, broker) => {
      this.#reports.delete(nodeId);
      this.#pending.delete(nodeId);
      if (old?.brokerEpoch !== broker?.brokerEpoch) this.#relapses.forget(nodeId);
    });
    for (const nodeId of after.degradedBrokers.keys()) {
      if (!before.degradedBrokers.has(nodeId)) this.#relapses.add(nodeId, nowMs);
    }
  }

  /** Returns the next change of a flag, if one is due. Call it a few times a second. */
  review(image: MetadataImage, nowMs: number): FlagChange | undefined {
    const { brokers, degradedBrokers } = image;
    this.#updatePending(image, nowMs);
    const change = (nodeId: NodeId, { cause, reason }: Finding): FlagChange => {
      const { brokerEpoch } = brokers.get(nodeId)!;
      return { record: { type: 'broker-degraded', nodeId, brokerEpoch, cause }, reason };
    };
    const pending = [...this.#pending];
    const due = pending.filter(
      ([id, { cause, sinceMs }]) => nowMs - sinceMs >= this.#waitMs(id, cause),
    );
    const isOneSlow = [...degradedBrokers].some(
      ([id, cause]) => cause === 'slow-disk' && isActive(brokers.get(id)),
    );
    // When another broker falls ill, those that have recovered are needed, and do not wait.
    const isNeeded = due.some(([id]) => !degradedBrokers.has(id));
    const next =
      (isNeeded ? pending : due).find(([, { cause }]) => cause === null) ??
      due.find(([, { cause }]) => cause !== 'slow-disk' || !isOneSlow);
    return next && change(...next);
  }

  #waitMs(nodeId: NodeId, cause: DegradedCause | null): number {
    if (cause === null) return this.#relapses.waitMs(nodeId, this.#limits.degradedRecoveryMs);
    return cause === 'full-disk' ? FULL_FOR_MS : this.#limits.degradedDetectionMs;
  }

  #updatePending({ brokers, degradedBrokers }: MetadataImage, nowMs: number): void {
    const sorted = [...this.#reports]
      .filter(([nodeId]) => isActive(brokers.get(nodeId)))
      .sort(([, a], [, b]) => a.latencyMs - b.latencyMs);
    const hasAnySpace = sorted.some(([, { hasSpace }]) => hasSpace);
    // Of an even number of others the slower median, so that half of all disks are never outliers.
    const middle = (sorted.length - 1) >> 1;
    const before = this.#pending;
    this.#pending = new Map();
    for (const [rank, [nodeId, report]] of sorted.entries()) {
      const others = sorted[rank <= middle ? middle + 1 : middle]?.[1] ?? report;
      const flag = degradedBrokers.get(nodeId) ?? null;
      const known = before.get(nodeId);
      // Between the refusals of a throttled copy, a disk seems to have space for a moment.
      const isFull = report.isFull || (known?.cause === 'full-disk' && !report.hasSpace);
      const found = this.#judge(
        nodeId,
        flag,
        { ...report, isFull },
        { ...others, hasSpace: hasAnySpace },
      );
      if (found === undefined || found.cause === flag) continue;
      const sinceMs = known?.cause === found.cause ? known.sinceMs : nowMs;
      this.#pending.set(nodeId, { ...found, sinceMs });
    }
  }

  /** Undefined for a disk that is neither bad enough to get a flag, nor good enough to lose one. */
  #judge(
    nodeId: NodeId,
    flag: DegradedCause | null,
    { latencyMs, isFull, hasSpace }: DiskReport,
    others: DiskReport,
  ): Finding | undefined {
    const disk = `the disk of broker ${nodeId}`;
    if (isFull && others.hasSpace)
      return { cause: 'full-disk', reason: `${disk} is full (log.disk.free.min.bytes)` };
    if (flag === 'full-disk' && !hasSpace) return undefined;
    const limitMs = Math.max(this.#limits.degradedLatencyMs, SLOWER_BY * others.latencyMs);
    if (latencyMs > limitMs) {
      const reason = `${disk} takes ${latencyMs} ms for a small write, and the others ${others.latencyMs} ms (broker.degraded.latency.ms)`;
      return { cause: 'slow-disk', reason };
    }
    if (flag === 'slow-disk' && latencyMs > limitMs / 2) return undefined;
    return { cause: null, reason: `${disk} keeps up with the others again` };
  }
}
