import type { OffsetCommit } from '../../base/rpc/generated/varve/v1/group.ts';
import { VarveError } from '../errors.ts';
import { MAX_METADATA_BYTES, type StoredOffset, toStored, withSeenTo } from './group-offset.ts';
import type { HeldPartition } from './held-partition.ts';

type Send = (commits: readonly OffsetCommit[]) => Promise<void>;

/** Stores the offsets of a member in transactions, instead of on its stream. */
export interface Committer {
  /** Comes before each join. */
  prepare(): Promise<void>;
  /** False if `store` would do nothing. */
  isDue(partitions: readonly HeldPartition[]): boolean;
  /** Never rejects. */
  store(partitions: readonly HeldPartition[]): Promise<void>;
  /** `close` waits no longer. */
  abort(): void;
}

/** Stores the offsets of a member, one commit at a time. */
export class GroupCommits {
  readonly #held: () => readonly HeldPartition[];
  readonly #send: Send;
  readonly #committer: Committer | undefined;
  readonly #onMetadataRefused: (error: unknown) => void;
  #maxMetadataBytes = MAX_METADATA_BYTES;
  /** Settles when the commits that were asked for are over. */
  #last: Promise<unknown> = Promise.resolve();
  /** A commit that has not begun yet. Callers share it until it does. */
  #next: Promise<void> | undefined;

  /** @param held the partitions whose offsets `store` looks at */
  constructor(
    held: () => readonly HeldPartition[],
    send: Send,
    onMetadataRefused: (error: unknown) => void,
    committer?: Committer,
  ) {
    this.#onMetadataRefused = onMetadataRefused;
    this.#committer = committer;
    this.#held = held;
    this.#send = send;
  }

  /** Whether commits list the records that were finished out of order. */
  get storesGaps(): boolean {
    return this.#committer === undefined && this.#maxMetadataBytes > 0;
  }

  /** False if `store` would do nothing. */
  get isDue(): boolean {
    const partitions = this.#held();
    return this.#committer?.isDue(partitions) ?? partitions.some((held) => this.#newsOf(held));
  }

  /**
   * Resolves when what counts as processed now is stored, for all partitions that the member still
   * has.
   */
  store(): Promise<void> {
    this.#next ??= this.serially(() => {
      this.#next = undefined;
      return this.#store(this.#held(), this.#send).catch((error: unknown) => {
        if (!this.#learnLimit(error)) throw error;
        return this.#store(this.#held(), this.#send);
      });
    });
    return this.#next;
  }

  /** Gives the last offsets of these partitions to `leave`, also if none has changed. */
  storeLast(partitions: readonly HeldPartition[], leave: Send): Promise<void> {
    return this.serially(async () => {
      let hasLeft = false;
      await this.#store(partitions, (commits) => {
        hasLeft = true;
        return leave(commits);
      });
      if (!hasLeft) await leave([]);
    });
  }

  /** Runs after the commits that were asked for before. */
  serially<T>(commit: () => Promise<T>): Promise<T> {
    const result = this.#last.then(commit);
    this.#last = result.catch(() => {});
    return result;
  }

  async #store(partitions: readonly HeldPartition[], send: Send): Promise<void> {
    if (this.#committer !== undefined) return await this.#committer.store(partitions);
    const due = partitions.flatMap((held) => {
      const now = this.#newsOf(held);
      return now === undefined ? [] : { held, now };
    });
    if (due.length === 0) return;
    // A commit that fails may have been stored all the same.
    for (const { held } of due) held.stored = undefined;
    await send(
      due.map(({ held: { topic, topicId, partition, leaderEpoch }, now }) => ({
        topic,
        topicId,
        partition,
        leaderEpoch,
        ...now,
      })),
    );
    for (const { held, now } of due) held.stored = now;
  }

  #newsOf(held: HeldPartition): StoredOffset | undefined {
    if (held.isLost || !held.isStarted) return undefined;
    const { offset, metadata } = toStored(held.progress(), this.#maxMetadataBytes);
    const seenTo = this.#maxMetadataBytes > 0 ? held.tombstonesSeenTo : undefined;
    const now = { offset, metadata: withSeenTo(metadata, seenTo) };
    return isSame(now, held.stored) ? undefined : now;
  }

  /** A broker with a low `offset.metadata.max.bytes` gets plain offsets. */
  #learnLimit(error: unknown): boolean {
    if (!VarveError.is(error) || error.code !== 'OFFSET_METADATA_TOO_LARGE') return false;
    this.#maxMetadataBytes = 0;
    this.#onMetadataRefused(error);
    return true;
  }
}

const isSame = (a: StoredOffset, b: StoredOffset | undefined): boolean =>
  a.offset === b?.offset && a.metadata === b.metadata;
