import { coordinatorError, rethrow } from '../../coordinator/shard-errors.ts';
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
  commitOffsets,
  expireGroup,
  hasMembers,
  isCurrent,
  type OffsetToCommit,
  readsTopic,
  simpleGroup,
  withoutGroup,
  withoutOffset,
} from '../../group/offset-rules.ts';
import { topicByName } from '../../metadata/image.ts';
import { ApiError, Errors, type ProtocolError } from '../../model/errors.ts';
import { partitionName, type TopicPartition } from '../../model/ids.ts';
import type { ClassicMembers } from './classic-members.ts';
import type { GroupConfig } from './group-config.ts';
import type { GroupRuntime, GroupShardParts } from './group-runtime.ts';

/** A commit of offsets by a member, or by a tool: then the claim is empty and the generation -1. */
export interface CommitRequest extends MemberClaim {
  readonly generation: number;
  readonly offsets: readonly OffsetToCommit[];
}

/** A member of a modern group that asks for offsets. A tool has no id and epoch -1. */
export interface OffsetsAsker {
  readonly memberId: string | null;
  readonly memberEpoch: number;
}

/** One entry of the log takes this many deletions. They fit even with the longest names. */
const DELETIONS_AT_A_TIME = 100;

/** The committed offsets of the groups of one shard. They are all in the log. */
export class GroupOffsets {
  readonly #config: GroupConfig;
  readonly #runtime: GroupRuntime;
  readonly #parts: GroupShardParts;
  readonly #classic: ClassicMembers;
  #isEnded = false;

  constructor(
    config: GroupConfig,
    runtime: GroupRuntime,
    classic: ClassicMembers,
    parts: GroupShardParts,
  ) {
    this.#config = config;
    this.#runtime = runtime;
    this.#parts = parts;
    this.#classic = classic;
  }

  end(): void {
    this.#isEnded = true;
  }

  /** One outcome for each offset. */
  async commit(groupId: string, request: CommitRequest): Promise<readonly ProtocolError[]> {
    const { offsets } = request;
    const error = this.#checkCommit(groupId, request);
    if (error !== Errors.NONE) return offsets.map(() => error);
    const beganMs = this.#nowMs;
    try {
      return await this.#runtime.write((state) => {
        const nowMs = this.#parts.clock.wallMs();
        const { records, errors } = commitOffsets(
          groupId,
          offsets,
          this.#parts.image(),
          this.#config.maxMetadataBytes,
          nowMs,
        );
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
      this.#parts.meters.committed(this.#nowMs - beganMs);
      this.#classic.settle(groupId);
    }
  }

  #checkCommit(groupId: string, request: CommitRequest): ProtocolError {
    const { memberId, generation, offsets } = request;
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined) {
      const image = this.#parts.image();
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
    const image = this.#parts.image();
    return [...offsetsOf(this.#runtime.committed, groupId).values()].filter((each) =>
      isCurrent(image, each),
    );
  }

  committedOffset(groupId: string, partition: TopicPartition): PartitionOffset | undefined {
    const known = offsetsOf(this.#runtime.committed, groupId).get(partitionName(partition));
    return known !== undefined && isCurrent(this.#parts.image(), known) ? known : undefined;
  }

  /** Deletes offsets of topics that no member reads. One outcome for each partition. */
  delete(groupId: string, partitions: readonly TopicPartition[]): Promise<ProtocolError[]> {
    return this.#runtime
      .write((state) => {
        if (!isKnownGroup(state, groupId)) throw new ApiError(Errors.GROUP_ID_NOT_FOUND);
        const isRead = readsTopic(state, groupId);
        const deleted = partitions.filter(({ topic }) => !isRead(topic));
        return {
          records: deleted.map((partition) => withoutOffset(groupId, partition)),
          response: partitions.map(({ topic }) =>
            isRead(topic) ? Errors.GROUP_SUBSCRIBED_TO_TOPIC : Errors.NONE,
          ),
        };
      })
      .catch(rethrow);
  }

  /** Deletes a group without members, with its offsets. */
  async deleteGroup(groupId: string): Promise<ProtocolError> {
    if (!this.#classic.knows(groupId)) return Errors.GROUP_ID_NOT_FOUND;
    try {
      await this.#delete((state) => {
        // A member may also join between two entries of the deletion.
        const isJoined = this.#classic.active(groupId)?.isAbandoned === false;
        if (isJoined || hasMembers(state, groupId)) throw new ApiError(Errors.NON_EMPTY_GROUP);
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
    const retentionMs = this.#config.retentionMinutes * 60_000;
    for (const groupId of groupIds(this.#runtime.latest)) {
      await nextTurn();
      if (this.#isEnded) return;
      // A member is about to join it.
      if (this.#classic.active(groupId)?.isEmpty) continue;
      await this.#delete((state) => {
        const { clock, image } = this.#parts;
        return expireGroup(state, groupId, image(), retentionMs, clock.wallMs());
      });
    }
  }

  /** Writes deletions in entries of bounded size, until there are none left. */
  async #delete(deletions: (state: GroupState) => readonly GroupRecord[]): Promise<void> {
    for (let isDone = false; !isDone; ) {
      isDone = await this.#runtime.write((state) => {
        const records = deletions(state);
        const isLast = records.length <= DELETIONS_AT_A_TIME;
        return { records: records.slice(0, DELETIONS_AT_A_TIME), response: isLast };
      });
    }
  }

  get #nowMs(): number {
    return this.#parts.clock.monotonicMs();
  }
}
