import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { isMirror } from '../../../base/model/projection-mirror.ts';
import type { StateAccount } from '../../../base/model/state-account.ts';
import { STATE_STEPS } from '../../../base/model/state-steps.ts';
import { coordinatorError, rethrow } from '../../coordinator/shard-errors.ts';
import { addedPartitions } from '../../group/added-partitions.ts';
import type { MemberClaim } from '../../group/classic-messages.ts';
import type { GroupRecord } from '../../group/group-records.ts';
import {
  type GroupState,
  groupIds,
  isKnownGroup,
  offsetsOf,
  type PartitionOffset,
} from '../../group/group-state.ts';
import { checkCommit, checkFetch } from '../../group/modern-queries.ts';
import {
  claimKey,
  currentOffset,
  currentPartition,
  findOffset,
  isPending,
} from '../../group/offset-keys.ts';
import {
  commitOffsets,
  expireGroup,
  hasMembers,
  type OffsetToCommit,
  readsTopic,
  simpleGroup,
  withoutGroup,
  withoutOffset,
} from '../../group/offset-rules.ts';
import { type MetadataImage, topicByName } from '../../metadata/image.ts';
import type { TransactionMarker } from '../../records/control-batch.ts';
import type { ProducerEpoch } from '../../transaction/transaction-state.ts';
import type { ClassicMembers } from './classic-members.ts';
import { isClosed, isReserved, TAKES_NO_OFFSETS, unsettledPartitions } from './closed-topics.ts';
import { CopyOffsets } from './copy-offsets.ts';
import { storeFirstOffsets } from './first-offsets.ts';
import type { GroupConfig } from './group-config.ts';
import type { GroupRuntime, GroupShardDeps } from './group-runtime.ts';
import { OffsetExpiry } from './offset-expiry.ts';

/** A commit of offsets by a member, or by a tool: then the claim is empty and the generation -1. */
export interface CommitRequest extends MemberClaim {
  readonly generation: number;
  readonly offsets: readonly OffsetToCommit[];
  /**
   * In a transaction, refuses a commit that names no member while the group has some. Others are
   * always refused.
   */
  readonly isStrict?: boolean;
  /** A restore or an import makes it. */
  readonly isRestore?: boolean | undefined;
}

/** A member of a modern group that asks for offsets. A tool has no id and epoch -1. */
export interface OffsetsAsker {
  readonly memberId: string | null;
  readonly memberEpoch: number;
}

export interface StableQuery {
  readonly asker?: OffsetsAsker | undefined;
  /** Those that the consumer is about to read. */
  readonly topics?: readonly string[] | undefined;
  /** Gives the committed offset although a transaction is about to change it. */
  readonly ignoresTransactions?: boolean;
}

/** The offset of a group for a partition, or the word that it is about to change. */
export type StableOffset =
  PartitionOffset | { readonly partition: TopicPartition; readonly isPending: true };

/** One entry of the log takes this many deletions. They fit even with the longest names. */
const DELETIONS_AT_A_TIME = 100;

/** The most offsets of a small group. */
const FEW_OFFSETS = 256;
/** Metadata of so many characters is never refused for memory. */
const FREE_METADATA = 256;
/** All clients retry after this error, and keep their partitions meanwhile. */
const NO_MEMORY: ProtocolError = {
  ...Errors.COORDINATOR_LOAD_IN_PROGRESS,
  message:
    'the node has no memory for more offsets (state.heap.bytes); delete unused groups, or give it more memory',
};

/** The committed offsets of the groups of one shard. They are all in the log. */
export class GroupOffsets {
  readonly copies: CopyOffsets;
  readonly #config: GroupConfig;
  readonly #runtime: GroupRuntime;
  readonly #deps: GroupShardDeps;
  readonly #classic: ClassicMembers;
  readonly #expiry: OffsetExpiry;
  readonly #memory: StateAccount;
  #isEnded = false;

  constructor(
    config: GroupConfig,
    runtime: GroupRuntime,
    classic: ClassicMembers,
    memory: StateAccount,
    deps: GroupShardDeps,
  ) {
    this.#memory = memory;
    this.#config = config;
    this.#runtime = runtime;
    this.#deps = deps;
    this.#classic = classic;
    this.copies = new CopyOffsets(runtime, deps);
    this.#expiry = new OffsetExpiry(config, runtime, deps);
  }

  end(): void {
    this.#isEnded = true;
  }

  /**
   * One outcome for each offset. It appends before it awaits anything.
   *
   * @param producer makes the offsets part of its transaction, which must be allowed to write to
   *   this partition
   */
  async commit(
    groupId: string,
    request: CommitRequest,
    producer?: ProducerEpoch,
  ): Promise<readonly ProtocolError[]> {
    const { offsets } = request;
    const error = this.#check(groupId, request, producer !== undefined);
    if (error !== Errors.NONE) return offsets.map(() => error);
    const beganMs = this.#nowMs;
    try {
      this.#claimKeys(
        groupId,
        offsets.map(({ partition }) => partition),
      );
      // The group must stay if the transaction is aborted.
      if (producer !== undefined && !isKnownGroup(this.#runtime.latest, groupId))
        this.#runtime.append([simpleGroup(groupId, this.#deps.clock.wallMs())]);
      return await this.#runtime.write((state) => {
        const nowMs = this.#deps.clock.wallMs();
        const { records, errors } = commitOffsets(
          groupId,
          offsets,
          this.#deps.image(),
          this.#config.maxMetadataBytes,
          nowMs,
          this.#mayGrow(state, groupId) ? undefined : (each) => this.#refuseGrowth(groupId, each),
        );
        if (producer !== undefined)
          return { records: records.map((each) => ({ ...each, producer })), response: errors };
        const isNew = records.length > 0 && !isKnownGroup(state, groupId);
        return {
          records: isNew ? [simpleGroup(groupId, nowMs), ...records] : records,
          response: errors,
        };
      });
    } catch (error) {
      const failed = coordinatorError(error);
      return offsets.map(() => failed);
    } finally {
      this.#deps.meters.committed(this.#nowMs - beganMs);
      this.#classic.settle(groupId);
    }
  }

  /** Ends the pending offsets of a producer. Throws `ApiError` if the log refuses the marker. */
  appendMarker(marker: TransactionMarker): void {
    this.#runtime.append([{ type: 'marker', marker }]);
  }

  /** Whether a transaction may still change the offset of a partition. */
  isPending(groupId: string, partition: TopicPartition): boolean {
    const { latest, committed } = this.#runtime;
    const image = this.#deps.image();
    return [latest, committed].some((state) => isPending(state, groupId, image, partition));
  }

  isClosed(topic: string): boolean {
    return isClosed(this.#deps.image(), topic);
  }

  /** Calls `listener` after each commit of the shard. The returned function removes it. */
  onCommitted(listener: () => void): () => void {
    return this.#runtime.onCommitted(listener);
  }

  /**
   * As `list`, but it gives no offset that is pending: its reader would repeat what the transaction
   * has done.
   */
  listStable(groupId: string, asker?: OffsetsAsker): StableOffset[] {
    const found = new Map<string, StableOffset>();
    for (const each of this.list(groupId, asker)) found.set(partitionName(each.partition), each);
    for (const { pending } of [this.#runtime.latest, this.#runtime.committed])
      for (const each of [...(pending.get(groupId)?.values() ?? [])].flat()) {
        const partition = currentPartition(this.#deps.image(), each.partition, each.committed);
        if (partition) found.set(partitionName(partition), { partition, isPending: true });
      }
    return [...found.values()];
  }

  /** The partitions of `topics` that were closed in `image`, and whose offsets may still change. */
  listUnsettled(groupId: string, image: MetadataImage, topics: readonly string[]): StableOffset[] {
    return unsettledPartitions(this.#runtime.latest, groupId, image, topics).map((partition) => ({
      partition,
      isPending: true,
    }));
  }

  #mayGrow(state: GroupState, groupId: string): boolean {
    const { stopSmallGroups, stopLargeGroups } = STATE_STEPS;
    const isSmall = offsetsOf(state, groupId).size < FEW_OFFSETS;
    return !this.#memory.hasReached(isSmall ? stopSmallGroups : stopLargeGroups);
  }

  /** Lets an offset replace an older one. After the error for metadata, our client commits without. */
  #refuseGrowth(
    groupId: string,
    { partition, metadata }: OffsetToCommit,
  ): ProtocolError | undefined {
    const stored = findOffset(this.#runtime.latest, groupId, this.#deps.image(), partition);
    if (stored === undefined) return NO_MEMORY;
    const isLonger = metadata.length > Math.max(stored.metadata.length, FREE_METADATA);
    return isLonger ? Errors.OFFSET_METADATA_TOO_LARGE : undefined;
  }

  #check(groupId: string, request: CommitRequest, isInTransaction: boolean): ProtocolError {
    const error = isInTransaction
      ? this.#checkInTransaction(groupId, request)
      : this.#checkCommit(groupId, request);
    const image = this.#deps.image();
    const isFilled = ({ partition }: OffsetToCommit): boolean =>
      isReserved(this.#runtime.latest, groupId, image, partition.topic);
    // Topics move from Kafka in sets, so a group may have members for an earlier set.
    if (request.isRestore) return request.offsets.every(isFilled) ? Errors.NONE : error;
    return error === Errors.NONE && request.offsets.some(isFilled) ? TAKES_NO_OFFSETS : error;
  }

  /**
   * A Kafka producer that names no member is not checked, as its consumer may be in the group all
   * the same (KIP-447).
   */
  #checkInTransaction(groupId: string, request: CommitRequest): ProtocolError {
    const { memberId, instanceId, generation, isStrict } = request;
    if (!isStrict && memberId === '' && instanceId === null && generation < 0) return Errors.NONE;
    const error = this.#checkCommit(groupId, request);
    // The member of this generation may commit. Who gets the partition waits for the outcome.
    return error === Errors.REBALANCE_IN_PROGRESS ? Errors.NONE : error;
  }

  #checkCommit(groupId: string, request: CommitRequest): ProtocolError {
    const { memberId, generation, offsets } = request;
    // A rewind moves the checkpoint of a projection while its instances run.
    if (memberId === '' && isMirror(groupId, offsets)) return Errors.NONE;
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined) {
      const image = this.#deps.image();
      // Unknown partitions get an error of their own.
      const known = offsets.flatMap(({ partition: { topic: name, partition } }) => {
        const topic = topicByName(image, name);
        return topic?.partitions[partition]
          ? { topicId: topic.topicId, partitions: [partition] }
          : [];
      });
      try {
        checkCommit(modern, memberId, generation, known);
        return Errors.NONE;
      } catch (error) {
        return coordinatorError(error);
      }
    }
    return this.#classic.checkCommit(groupId, request, generation);
  }

  /** The offsets that a group has committed for topics that still exist. */
  list(groupId: string, asker?: OffsetsAsker): PartitionOffset[] {
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern && asker) checkFetch(modern, asker.memberId, asker.memberEpoch);
    const image = this.#deps.image();
    return [...offsetsOf(this.#runtime.committed, groupId).values()].flatMap(
      (each) => currentOffset(image, each) ?? [],
    );
  }

  /** Counts the offsets of deleted topics, too. */
  hasAny(groupId: string): boolean {
    return offsetsOf(this.#runtime.committed, groupId).size > 0;
  }

  /** See `addedPartitions`. */
  listAdded(
    groupId: string,
    names: readonly string[],
    matched: readonly string[] = [],
  ): TopicPartition[] {
    const image = this.#deps.image();
    const all = [...new Set([...names, ...matched])];
    const topics = all.flatMap((name) => topicByName(image, name) ?? []);
    return addedPartitions(this.#runtime.committed, groupId, image, topics, new Set(matched));
  }

  /**
   * Stores offset 0 in the added partitions of all topics that the group reads, and returns them.
   * Call it before a member gets partitions, as after its first commit they count as old.
   */
  beginAdded(groupId: string): TopicPartition[] {
    const group = this.#runtime.latest.modern.get(groupId);
    const subscriptions = [...(group?.subscriptions.values() ?? [])];
    const added = this.listAdded(
      groupId,
      subscriptions.flatMap(({ names }) => [...names]),
      subscriptions.flatMap(({ expression }) => [
        ...(group!.expressions.get(expression ?? '')?.topics ?? []),
      ]),
    );
    const firsts = added.map((partition) => ({ partition, offset: 0 }));
    if (added.length > 0) storeFirstOffsets(this.#runtime, this.#deps, groupId, firsts);
    return added;
  }

  committedOffset(groupId: string, partition: TopicPartition): PartitionOffset | undefined {
    const image = this.#deps.image();
    const stored = findOffset(this.#runtime.committed, groupId, image, partition);
    return stored && currentOffset(image, stored);
  }

  /** Deletes offsets of topics that no member reads. One outcome for each partition. */
  async delete(groupId: string, partitions: readonly TopicPartition[]): Promise<ProtocolError[]> {
    try {
      this.#claimKeys(groupId, partitions);
    } catch (error) {
      rethrow(error);
    }
    return await this.#runtime
      .write((state) => {
        const response = this.checkDelete(groupId, partitions, state);
        const deleted = partitions.filter((_, at) => response[at] === Errors.NONE);
        return { records: deleted.map((partition) => withoutOffset(groupId, partition)), response };
      })
      .catch(rethrow);
  }

  /** The outcomes that `delete` would have. */
  checkDelete(
    groupId: string,
    partitions: readonly TopicPartition[],
    state: GroupState = this.#runtime.latest,
  ): ProtocolError[] {
    if (!isKnownGroup(state, groupId)) throw new ApiError(Errors.GROUP_ID_NOT_FOUND);
    const isRead = readsTopic(state, groupId);
    return partitions.map(({ topic }) =>
      isRead(topic) ? Errors.GROUP_SUBSCRIBED_TO_TOPIC : Errors.NONE,
    );
  }

  /** The outcome that `deleteGroup` would have. */
  checkDeleteGroup(groupId: string): ProtocolError {
    if (!this.#classic.knows(groupId)) return Errors.GROUP_ID_NOT_FOUND;
    return this.#isInUse(this.#runtime.latest, groupId) ? Errors.NON_EMPTY_GROUP : Errors.NONE;
  }

  #isInUse(state: GroupState, groupId: string): boolean {
    const isJoined = this.#classic.active(groupId)?.isAbandoned === false;
    return isJoined || hasMembers(state, groupId) || state.pending.has(groupId);
  }

  /** Deletes a group without members, with its offsets. */
  async deleteGroup(groupId: string): Promise<ProtocolError> {
    if (!this.#classic.knows(groupId)) return Errors.GROUP_ID_NOT_FOUND;
    try {
      await this.#delete((state) => {
        // A member may also join between two entries of the deletion.
        if (this.#isInUse(state, groupId)) throw new ApiError(Errors.NON_EMPTY_GROUP);
        return withoutGroup(state, groupId);
      });
      return Errors.NONE;
    } catch (error) {
      return coordinatorError(error);
    }
  }

  /**
   * Deletes expired offsets and groups.
   *
   * @param nextTurn is awaited between groups, so that they do not block the event loop
   */
  async expire(nextTurn: () => Promise<void>): Promise<void> {
    const retentionOf = await this.#expiry.plan(groupIds(this.#runtime.latest), nextTurn);
    for (const groupId of groupIds(this.#runtime.latest)) {
      await nextTurn();
      if (this.#isEnded) return;
      // A member is about to join it.
      if (this.#classic.active(groupId)?.isEmpty) continue;
      this.#followRenames(groupId);
      this.copies.catchUp(groupId);
      const { image } = this.#deps;
      const [retentionMs, nowMs] = [retentionOf(groupId), this.#expiry.nowMs];
      // The line comes first, as a deletion may count although its write fails.
      this.#expiry.report(groupId, retentionMs);
      await this.#delete((state) => expireGroup(state, groupId, image(), retentionMs, nowMs));
    }
  }

  /**
   * Gives offsets the name under which their topic was undeleted, for those who read the log and go
   * by its keys.
   */
  #followRenames(groupId: string): void {
    const image = this.#deps.image();
    for (const stored of offsetsOf(this.#runtime.latest, groupId).values()) {
      const current = currentOffset(image, stored);
      if (current === undefined || current === stored) continue;
      const records = claimKey(this.#runtime.latest, groupId, image, current.partition);
      if (records?.length) this.#runtime.append(records);
    }
  }

  /** See `claimKey`. Throws `ApiError`. */
  #claimKeys(groupId: string, partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) {
      const records = claimKey(this.#runtime.latest, groupId, this.#deps.image(), partition);
      // All clients retry after this error.
      if (records === null) throw new ApiError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
      if (records.length > 0) this.#runtime.append(records);
    }
  }

  /** Writes deletions in entries of bounded size, until there are none left. */
  async #delete(deletions: (state: GroupState) => readonly GroupRecord[]): Promise<void> {
    for (let isDone = false; !isDone;) {
      isDone = await this.#runtime.write((state) => {
        const records = deletions(state);
        const isLast = records.length <= DELETIONS_AT_A_TIME;
        return { records: records.slice(0, DELETIONS_AT_A_TIME), response: isLast };
      });
    }
  }

  get #nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }
}
