import { backoffMs } from '../../env/backoff.ts';
import type { Timer } from '../../env/ports.ts';
import type { ClientEnv } from '../client-env.ts';
import type { ClusterMetadata } from '../cluster/cluster-metadata.ts';
import type { ClientLogger } from '../warnings.ts';
import type { PartitionReader, ReaderTable } from './partition-reader.ts';

const CHECKS = { firstMs: 20, maxMs: 500 };
/** After this long the group may have been reset. */
const COMMITS_VALID_MS = 5_000;
const WARN_AFTER_MS = 10_000;

/** How far a group is in the partitions of which its member cannot tell that. */
export interface GroupProgress {
  /** By partition. */
  committedOffsets(topic: string): Promise<ReadonlyMap<number, number>>;
  /** Only commits count, also for the member's own partitions. */
  readonly isTransactional: boolean;
}

export interface GrowthGateDeps {
  readonly metadata: ClusterMetadata;
  readonly logger: ClientLogger;
  readonly readers: ReaderTable;
  /** Without it, only `readers` are waited for. */
  readonly group: GroupProgress | undefined;
  onOpen(reader: PartitionReader): void;
}

/**
 * Keeps the order of keys that moved when their topic got more partitions. A reader stops where its
 * partition ended then, until the other partitions are finished up to theirs.
 */
export class GrowthGate {
  readonly #env: ClientEnv;
  readonly #deps: GrowthGateDeps;
  /** A reader of another generation has been moved, and waits no longer. */
  readonly #waiting = new Map<PartitionReader, number>();
  readonly #committed = new Map<string, { offsets: ReadonlyMap<number, number>; ms: number }>();
  /** Set while checks repeat. */
  #timer: Timer | undefined;

  constructor(env: ClientEnv, deps: GrowthGateDeps) {
    this.#env = env;
    this.#deps = deps;
  }

  /** The offset from which the reader must not fetch yet. */
  limitOf(reader: PartitionReader): number {
    for (const { ends } of this.#deps.metadata.topic(reader.topic)?.growths ?? []) {
      const end = ends[reader.partition] ?? 0;
      if (end < 0) return reader.fetchOffset;
      if (end >= reader.fetchOffset && !this.#isFinished(reader, ends)) return end;
    }
    return Number.POSITIVE_INFINITY;
  }

  /** The reader has reached its limit. */
  wait(reader: PartitionReader): void {
    this.#waiting.set(reader, reader.generation);
    if (this.#timer === undefined) this.#checkLater(0, this.#env.clock.monotonicMs());
  }

  /** Opens for the readers whose limit has risen. Hot path: runs for each batch. */
  check(): void {
    for (const [reader, generation] of this.#waiting) {
      const isMoved = reader.generation !== generation;
      if (!isMoved && this.limitOf(reader) <= reader.fetchOffset) continue;
      this.#waiting.delete(reader);
      if (!isMoved) this.#deps.onOpen(reader);
    }
  }

  close(): void {
    this.#waiting.clear();
    this.#timer?.cancel();
  }

  #isFinished({ topic, partition }: PartitionReader, ends: readonly number[]): boolean {
    return ends.every(
      (end, at) => at === partition || (end >= 0 && this.#finishedTo(topic, at) >= end),
    );
  }

  #finishedTo(topic: string, partition: number): number {
    const { readers, group } = this.#deps;
    const reader = readers.get(topic, partition);
    if (reader !== undefined && !group?.isTransactional) return reader.finishedTo;
    if (group === undefined) return Number.POSITIVE_INFINITY;
    const known = this.#committed.get(topic);
    const isValid = known && this.#env.clock.monotonicMs() - known.ms < COMMITS_VALID_MS;
    return Math.max(0, (isValid && known.offsets.get(partition)) || 0);
  }

  /** @param sinceMs infinite once it has warned */
  #checkLater(attempts: number, sinceMs: number): void {
    const { timers, clock, random } = this.#env;
    this.#timer = timers.after(backoffMs(CHECKS, attempts, random), async () => {
      const topics = [...new Set(this.#waiting.keys().map(({ topic }) => topic))];
      await Promise.all(topics.map((topic) => this.#refresh(topic)));
      this.check();
      this.#timer = undefined;
      if (this.#waiting.size === 0) return;
      const isLong = clock.monotonicMs() - sinceMs >= WARN_AFTER_MS;
      if (isLong)
        this.#deps.logger.warn(
          { topics },
          'newer records wait until those from before the topic got more partitions are finished',
        );
      this.#checkLater(attempts + 1, isLong ? Number.POSITIVE_INFINITY : sinceMs);
    });
  }

  /** Never rejects: the next check makes up for one that fails. */
  async #refresh(topic: string): Promise<void> {
    const { metadata, group } = this.#deps;
    await metadata.refresh(topic);
    const offsets = await group?.committedOffsets(topic).catch(() => undefined);
    if (offsets) this.#committed.set(topic, { offsets, ms: this.#env.clock.monotonicMs() });
  }
}
