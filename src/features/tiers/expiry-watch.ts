import { type Expiry, expiryText } from '../../base/object-store/store.ts';
import { type Arrivals, arrivalBefore } from '../../core/log/arrivals.ts';
import type { TierPointer } from '../../core/metadata/tiers.ts';
import type { Bucket } from './bucket.ts';
import type { ChunkEntry, Entry } from './format/manifest.ts';
import type { PartitionObjects } from './partition-objects.ts';

/** A rule may be added at any time, also for a partition that gets no more records. */
const QUIET_TICKS = 300;
/** The operator waits to see that the rule is gone. */
const ALERT_TICKS = 30;

/** The expiry of an object that the record at `offset` needs for longer. */
export interface EarlyExpiry extends Expiry {
  readonly offset: number;
}

interface Retention {
  readonly retentionMs: number;
  readonly arrivals: Arrivals;
}

/**
 * Finds lifecycle rules that delete objects of a partition before their retention ends. Its methods
 * throw `StoreError`.
 */
export class ExpiryWatch {
  found: EarlyExpiry | undefined;
  readonly #objects: PartitionObjects;
  readonly #retention: () => Retention;
  #sampled = { root: '', retentionMs: 0, ticksAgo: 0 };
  /** How far a failed `check` has come. A first eviction may need thousands of requests. */
  #checkedTo = 0;

  constructor(objects: PartitionObjects, retention: () => Retention) {
    this.#objects = objects;
    this.#retention = retention;
  }

  /** Call it at each tick. When due, it asks about the first and last chunk, and the one found. */
  async sample(pointer: TierPointer): Promise<void> {
    const { found } = this;
    const { root, startOffset, endOffset } = pointer;
    const { retentionMs } = this.#retention();
    const isSame = root === this.#sampled.root && retentionMs === this.#sampled.retentionMs;
    if (isSame && ++this.#sampled.ticksAgo < (found ? ALERT_TICKS : QUIET_TICKS)) return;
    const offsets = [startOffset, found?.offset ?? startOffset, endOffset - 1];
    const latest = await this.#search(pointer, (entry) => offsets.some((at) => covers(entry, at)));
    // An eviction may have found another meanwhile.
    if (this.found === found) this.found = latest;
    this.#sampled = { root, retentionMs, ticksAgo: 0 };
  }

  /** Asks about every object that a range of offsets needs. */
  async check(pointer: TierPointer, from: number, to: number): Promise<void> {
    const resumeAt = Math.max(from, this.#checkedTo);
    const found = await this.#search(
      pointer,
      // The first chunk shows a rule that is newer than the failed attempt.
      (entry) => covers(entry, from) || (entry.endOffset > resumeAt && entry.baseOffset < to),
      ({ endOffset }) => {
        this.#checkedTo = Math.max(this.#checkedTo, endOffset);
      },
    );
    this.#checkedTo = 0;
    this.found ??= found;
  }

  async #search(
    pointer: TierPointer,
    isWanted: (entry: Entry) => boolean,
    onSafe?: (chunk: Entry) => void,
  ): Promise<EarlyExpiry | undefined> {
    const objects = this.#objects;
    const expiries = new Map<string, Expiry | undefined>();
    for (const page of (await objects.rootOf(pointer)).pages.filter(isWanted)) {
      for (const chunk of (await objects.page(page)).filter(isWanted)) {
        // A rule may select by size, and so match only the objects that list a chunk.
        for (const name of [chunk.name, page.name, pointer.root]) {
          if (!expiries.has(name))
            expiries.set(name, await objects.bucket.expiryOf(objects.folder + name));
          const expiry = expiries.get(name);
          if (expiry !== undefined && expiry.atMs < retainedUntilMs(chunk, this.#retention()))
            return { ...expiry, offset: chunk.baseOffset };
        }
        onSafe?.(chunk);
      }
    }
    return undefined;
  }
}

/** Finds out whether this node may read the lifecycle rules. Eviction goes on either way. */
export class RuleAccess {
  problem: string | undefined;
  readonly #bucket: Bucket;
  #ticksLeft = 0;

  constructor(bucket: Bucket) {
    this.#bucket = bucket;
  }

  /** Call it at each tick, and `check` if it says so. */
  isDue(): boolean {
    return --this.#ticksLeft < 0;
  }

  /** @throws StoreError */
  async check(): Promise<void> {
    const isHidden = await this.#bucket.hidesRules();
    this.#ticksLeft = isHidden ? ALERT_TICKS : QUIET_TICKS;
    this.problem = isHidden
      ? "the bucket's lifecycle rules cannot be read, so one that deletes records may go unnoticed; allow s3:GetLifecycleConfiguration"
      : undefined;
  }
}

export function expiryProblem(expiry: Expiry, { startOffset, evictedTo }: TierPointer): string {
  const loss =
    evictedTo > startOffset ? `, and those before offset ${evictedTo} have already left` : '';
  return `${expiryText(expiry)}, before their retention ends; remove the rule. Until then records leave only a disk that runs short${loss}`;
}

const covers = ({ baseOffset, endOffset }: Entry, at: number): boolean =>
  baseOffset <= at && at < endOffset;

function retainedUntilMs(
  { maxTimestampMs, uploadedMs, endOffset }: ChunkEntry,
  { retentionMs, arrivals }: Retention,
): number {
  if (retentionMs < 0) return Number.POSITIVE_INFINITY;
  const latestMs = maxTimestampMs < 0 ? uploadedMs : maxTimestampMs;
  return Math.max(latestMs, arrivalBefore(arrivals, endOffset)) + retentionMs;
}
