import type { OffsetToCommit } from '../../../core/group/offset-rules.ts';
import { type Api, api } from '../api.ts';
import { array, int16, int32, int64, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';

const request = {
  groupId: string('0+'),
  generationIdOrMemberEpoch: int32('1+', { default: -1 }),
  memberId: string('1+'),
  groupInstanceId: string('7+', { nullable: '7+', default: null }),
  retentionTimeMs: int64('2-4', { default: -1 }),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      committedOffset: int64('0+'),
      committedLeaderEpoch: int32('6+', { default: -1 }),
      committedMetadata: string('0+', { nullable: '0+', default: null }),
    }),
  }),
};

const response = {
  throttleTimeMs: int32('3+'),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', { partitionIndex: int32('0+'), errorCode: int16('0+') }),
  }),
};

interface CommittedTopic {
  readonly name: string;
  readonly partitions: readonly {
    readonly partitionIndex: number;
    readonly committedOffset: number;
    readonly committedLeaderEpoch: number;
    readonly committedMetadata: string | null;
  }[];
}

export const offsetsIn = (
  topics: readonly CommittedTopic[],
  retentionMs?: number,
): OffsetToCommit[] =>
  topics.flatMap(({ name: topic, partitions }) =>
    partitions.map((each) => ({
      partition: { topic, partition: each.partitionIndex },
      offset: each.committedOffset,
      leaderEpoch: each.committedLeaderEpoch,
      metadata: each.committedMetadata ?? '',
      retentionMs,
      isOfKafka: true,
    })),
  );

/** Stores how far a group has read partitions. */
export const offsetCommit: Api = api(
  { key: 8, name: 'OffsetCommit', versions: '2-9', flexible: '8+', request, response },
  async (asked, { broker }) => {
    const retentionMs = asked.retentionTimeMs === -1 ? undefined : asked.retentionTimeMs;
    const offsets = offsetsIn(asked.topics, retentionMs);
    const { memberId, groupInstanceId: instanceId, generationIdOrMemberEpoch: generation } = asked;
    const errors = await broker
      .commitOffsets(asked.groupId, { memberId, instanceId, generation, offsets })
      .catch((thrown: unknown) => {
        const { error } = outcomeOf(thrown);
        return offsets.map(() => error);
      });
    let next = 0;
    return {
      throttleTimeMs: 0,
      topics: asked.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          errorCode: codeOf(errors[next++]!),
        })),
      })),
    };
  },
);
