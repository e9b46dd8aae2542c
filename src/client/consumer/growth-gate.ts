import { backoffMs } from '../../base/env/backoff.ts';
import type { Timer } from '../../base/env/ports.ts';
import type { ClientEnv } from '../client-env.ts';
import type { ClusterMetadata } from '../cluster/cluster-metadata.ts';
import type { ClientLogger } from '../warnings.ts';
import type { PartitionReader, ReaderTable } from './partition-reader.ts';

const CHECKS = { firstMs: 20, maxMs: 500 };
const LONG_WAIT_MS = 10_000;

/** How far a group is in the partitions of which its member cannot tell that. */
export interface GroupProgress {
  /** By partition. */
  committedOffsets(topic: string): Promise<ReadonlyMap<number, number>>;
  /** Only commits count, also for the member's own partitions. */
  readonly isTransactional: boolean;
  /** Whether the program decides when to commit, and so may need more records first. */
  holdsCommits(): boolean;
}

export interface GrowthGateDeps {
  readonly metadata: ClusterMetadata;
  readonly logger: ClientLogger;
  readonly readers: ReaderTable;
  /** Without it, only `readers` are waited for. */
  readonly group: GroupProgress | undefined;
  onOpen(reader: PartitionReader): void;
}

/** Where the former partitions ended at one growth. */
type Ends = readonly number[];

const keyOf = (topic: string, ends: Ends): string => `${topic}/${ends.length}`;

/** The readers that wait at one growth, with their generations. One that was moved waits no more. */
interface Line {
  readonly topic: string;
  ends: Ends;
  readonly readers: Map<PartitionReader, number>;
}

interface Commits {
  readonly offsets: ReadonlyMap<number, number>;
  readonly changedMs: number;
  /** Members that hold their commits may be waiting for each other. */
  readonly isStuck: boolean;
}

/**
 * Keeps the order of keys that moved when their topic got more partitions. A reader stops where its
 * partition ended then, until all partitions are finished up to there.
 */
export class GrowthGate {
  readonly #env: ClientEnv;
  readonly #deps: GrowthGateDeps;
  /** By topic and former number of partitions. */
  readonly #lines = new Map<string, Line>();
  /** The partition that was unfinished last. It mostly still is, which spares a look at all. */
  readonly #unfinished = new WeakMap<Ends, number>();
  /** By growth, as `#lines`. */
  readonly #commits = new Map<string, Commits>();
  /** Set while checks repeat. */
  #timer: Timer | undefined;

  constructor(env: ClientEnv, deps: GrowthGateDeps) {
    this.#env = env;
    this.#deps = deps;
  }

  /** The offset from which the reader must not fetch yet. */
  limitOf(reader: PartitionReader): number {
    const ends = this.#growthAhead(reader);
    if (ends === undefined) return Number.POSITIVE_INFINITY;
    return Math.max(reader.fetchOffset, ends[reader.partition] ?? 0);
  }

  /** The reader has reached its limit. */
  wait(reader: PartitionReader): void {
    const { topic, generation } = reader;
    const ends = this.#growthAhead(reader) ?? [];
    const key = keyOf(topic, ends);
    const line: Line = this.#lines.get(key) ?? { topic, ends, readers: new Map() };
    line.readers.set(reader, generation);
    this.#lines.set(key, line);
    if (this.#timer === undefined) this.#checkLater(0, this.#env.clock.monotonicMs());
  }

  /** Opens for the readers whose growth is finished. Hot path: runs for each batch. */
  check(): void {
    for (const [key, line] of this.#lines) {
      if (!this.#isFinished(line.topic, line.ends)) continue;
      this.#lines.delete(key);
      for (const [reader, generation] of line.readers)
        if (reader.generation === generation) this.#deps.onOpen(reader);
    }
  }

  /** The member has left its group, which may be reset meanwhile. */
  forgetCommits(): void {
    this.#commits.clear();
  }

  close(): void {
    this.#lines.clear();
    this.#timer?.cancel();
  }

  /** The first unfinished growth that the reader has not passed, or may not have. */
  #growthAhead({ topic, partition, fetchOffset }: PartitionReader): Ends | undefined {
    for (const { ends } of this.#deps.metadata.topic(topic)?.growths ?? []) {
      const end = ends[partition] ?? 0;
      if ((end < 0 || end >= fetchOffset) && !this.#isFinished(topic, ends)) return ends;
    }
    return undefined;
  }

  #isFinished(topic: string, ends: Ends): boolean {
    const commits = this.#commits.get(keyOf(topic, ends));
    const first = this.#unfinished.get(ends) ?? 0;
    for (let step = 0; step < ends.length; step++) {
      const partition = (first + step) % ends.length;
      const end = ends[partition]!;
      if (end === 0 || (end > 0 && this.#finishedTo(topic, partition, commits) >= end)) continue;
      this.#unfinished.set(ends, partition);
      return false;
    }
    return true;
  }

  #finishedTo(topic: string, partition: number, commits: Commits | undefined): number {
    const { readers, group } = this.#deps;
    const reader = readers.get(topic, partition);
    if (reader !== undefined && !group?.isTransactional) return reader.finishedTo;
    if (group === undefined || commits?.isStuck) return Number.POSITIVE_INFINITY;
    return commits?.offsets.get(partition) ?? 0;
  }

  /** @param sinceMs when the wait began */
  #checkLater(attempts: number, sinceMs: number, hasWarned = false): void {
    const { timers, clock, random } = this.#env;
    this.#timer = timers.after(backoffMs(CHECKS, attempts, random), async () => {
      const topics = [...new Set(this.#lines.values().map(({ topic }) => topic))];
      await Promise.all(this.#lines.values().map((line) => this.#refresh(line)));
      this.#follow();
      this.check();
      this.#timer = undefined;
      if (this.#lines.size === 0) return;
      const isLong = clock.monotonicMs() - sinceMs >= LONG_WAIT_MS;
      if (isLong && !hasWarned)
        this.#deps.logger.warn(
          { topics },
          'newer records wait until those from before the topic got more partitions are finished',
        );
      this.#checkLater(attempts + 1, sinceMs, isLong);
    });
  }

  /** Applies new metadata. A reader goes on if its own end has become known, and lies ahead. */
  #follow(): void {
    for (const [key, line] of this.#lines) {
      const { growths = [] } = this.#deps.metadata.topic(line.topic) ?? {};
      line.ends = growths.find(({ ends }) => ends.length === line.ends.length)?.ends ?? [];
      for (const [reader, generation] of line.readers) {
        const isMoved = reader.generation !== generation;
        if (!isMoved && this.limitOf(reader) <= reader.fetchOffset) continue;
        line.readers.delete(reader);
        if (!isMoved) this.#deps.onOpen(reader);
      }
      if (line.readers.size === 0) this.#lines.delete(key);
    }
  }

  /** Never rejects: the next check makes up for one that fails. */
  async #refresh({ topic, ends }: Line): Promise<void> {
    const { metadata, group } = this.#deps;
    await metadata.refresh(topic);
    const offsets = await group?.committedOffsets(topic).catch(() => undefined);
    if (offsets === undefined) return;
    const nowMs = this.#env.clock.monotonicMs();
    const before = this.#commits.get(keyOf(topic, ends));
    const isSame = ends.every((_, at) => offsets.get(at) === before?.offsets.get(at));
    const changedMs = before && isSame ? before.changedMs : nowMs;
    const isStuck = nowMs - changedMs >= LONG_WAIT_MS && group!.holdsCommits();
    this.#commits.set(keyOf(topic, ends), { offsets, changedMs, isStuck });
  }
}
