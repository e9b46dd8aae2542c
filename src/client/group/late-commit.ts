import { outcomesOf } from '../admin/failed-items.ts';
import { VarveError } from '../errors.ts';
import type { GroupCommits } from './group-commits.ts';
import { toStored } from './group-offset.ts';
import type { GroupDeps } from './group-start.ts';
import type { HeldPartition } from './held-partition.ts';

/**
 * Commits for partitions that a member gave back because it had no loop. An application may leave
 * its loop, work for a long time, and then commit.
 */
export class LateCommits {
  readonly #group: string;
  readonly #commits: GroupCommits;
  readonly #deps: GroupDeps;
  /** Commits that have not begun yet. Callers share them until they do. */
  readonly #next = new Map<HeldPartition, Promise<boolean>>();
  readonly #aborted = new AbortController();
  #last: Promise<unknown> | undefined;

  constructor(group: string, commits: GroupCommits, deps: GroupDeps) {
    this.#group = group;
    this.#commits = commits;
    this.#deps = deps;
  }

  /** Resolves when the commits that were asked for are over; undefined if there were none. */
  get settled(): Promise<unknown> | undefined {
    return this.#last;
  }

  /** False if the group has members, its offset has moved, or the topic is another one. */
  store(held: HeldPartition): Promise<boolean> {
    const shared = this.#next.get(held);
    if (shared !== undefined) return shared;
    const stored = this.#commits.serially(() => {
      this.#next.delete(held);
      return this.#store(held).catch((error: unknown) => {
        // A member has joined since the group was described.
        if (VarveError.is(error) && error.code === 'NON_EMPTY_GROUP') return false;
        throw error;
      });
    });
    this.#next.set(held, stored);
    this.#last = stored.catch(() => {});
    return stored;
  }

  /** Like `store`, for a caller that does not wait. */
  storeSoon(held: HeldPartition): void {
    if (this.#next.has(held)) return;
    const { topic, partition } = held;
    const warn = (err?: unknown): void =>
      this.#deps.logger.warn(
        { err, group: this.#group, topic, partition },
        'a record was finished after the member had given its partition back, and may come again',
      );
    this.store(held).then((isStored) => isStored || warn(), warn);
  }

  abort(reason: unknown): void {
    this.#aborted.abort(reason);
  }

  async #store(held: HeldPartition): Promise<boolean> {
    const { topic, partition } = held;
    const { offset } = toStored(held.progress(), 0);
    if (offset === held.stored?.offset) return true;
    const { admin } = this.#deps;
    const options = { signal: this.#aborted.signal };
    const [{ topicId }, { members, partitions }] = await Promise.all([
      admin.describeTopic(topic, options),
      admin.describeGroup(this.#group, options),
    ]);
    const known = partitions.find((each) => each.topic === topic && each.partition === partition);
    const isUntouched = [held.stored?.offset, offset].includes(known?.offset ?? -1);
    if (topicId !== held.topicId || members.length > 0 || !isUntouched) return false;
    const resets = [{ topic, partition, to: { offset } }];
    const [outcome] = await outcomesOf(admin.resetGroupOffsets(this.#group, resets, options));
    // The log starts after the offset, so the group meets a gap from either one.
    if (outcome!.error?.code === 'OFFSET_OUT_OF_RANGE') return true;
    if (outcome!.error !== undefined) throw outcome!.error;
    held.stored = { offset, metadata: '' };
    return true;
  }
}
