import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { partitionName } from '../../../base/model/ids.ts';
import type { OffsetsAsker, StableOffset } from '../../../core/broker/groups/group-offsets.ts';
import type { PartitionOffset } from '../../../core/group/group-state.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, bool, int16, int32, int64, string } from '../fields.ts';
import { groupByTopic } from '../group-by-topic.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';
import type { RequestContext } from '../request-context.ts';
import { refusalIn, topicNamed } from '../topics.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  groupId: string('0-7'),
  topics: array(
    '0-7',
    { name: string('0-7'), partitionIndexes: arrayOf('0-7', INT32) },
    { nullable: '2-7' },
  ),
  groups: array('8+', {
    groupId: string('8+'),
    memberId: string('9+', { nullable: '9+', default: null }),
    memberEpoch: int32('9+', { default: -1 }),
    topics: array(
      '8+',
      { name: string('8+'), partitionIndexes: arrayOf('8+', INT32) },
      { nullable: '8+' },
    ),
  }),
  requireStable: bool('7+'),
};

const partitionFields = (range: string, epochRange: string) => ({
  partitionIndex: int32(range),
  committedOffset: int64(range),
  committedLeaderEpoch: int32(epochRange, { default: -1 }),
  metadata: string(range, { nullable: range }),
  errorCode: int16(range),
});

const response = {
  throttleTimeMs: int32('3+'),
  topics: array('0-7', {
    name: string('0-7'),
    partitions: array('0-7', partitionFields('0-7', '5-7')),
  }),
  errorCode: int16('2-7'),
  groups: array('8+', {
    groupId: string('8+'),
    topics: array('8+', {
      name: string('8+'),
      partitions: array('8+', partitionFields('8+', '8+')),
    }),
    errorCode: int16('8+'),
  }),
};

interface AskedTopic {
  readonly name: string;
  readonly partitionIndexes: readonly number[];
}

const responseOf = (
  partitionIndex: number,
  committed: Partial<PartitionOffset> | undefined,
  error: ProtocolError,
) => ({
  partitionIndex,
  committedOffset: committed?.offset ?? -1,
  committedLeaderEpoch: committed?.leaderEpoch ?? -1,
  metadata: committed?.metadata ?? '',
  errorCode: codeOf(error),
});

/** @param topics null for all that the group has committed */
async function offsetsOf(
  groupId: string,
  topics: readonly AskedTopic[] | null,
  requireStable: boolean,
  { broker, version }: RequestContext,
  asker?: OffsetsAsker,
) {
  let error = Errors.NONE;
  const query = {
    asker,
    topics: topics?.map(({ name }) => name),
    ignoresTransactions: !requireStable,
  };
  const committed: readonly StableOffset[] = await broker
    .fetchStableOffsets(groupId, query)
    .catch((thrown: unknown) => {
      ({ error } = outcomeOf(thrown));
      return [];
    });
  const byName = new Map(committed.map((each) => [partitionName(each.partition), each]));
  const all = groupByTopic(committed.map(({ partition }) => partition)).map((topic) => ({
    name: topic.name,
    partitionIndexes: topic.partitions.map(({ partition }) => partition),
  }));
  // Version 1 has no error for the whole group.
  const isDenied = error === Errors.GROUP_AUTHORIZATION_FAILED && version > 1;
  const responses = [];
  for (const { name, partitionIndexes } of isDenied ? [] : (topics ?? all)) {
    const denial = error === Errors.NONE ? refusalIn(topicNamed(broker, name)) : undefined;
    const failure = denial?.error ?? error;
    const offsets = partitionIndexes.map((partition) =>
      byName.get(partitionName({ topic: name, partition })),
    );
    const starts =
      failure === Errors.NONE && offsets.includes(undefined)
        ? await broker.beginInCopy(groupId, name).catch(() => Errors.UNSTABLE_OFFSET_COMMIT)
        : undefined;
    const partitions = partitionIndexes.map((partition, at) => {
      const offset = offsets[at];
      if (offset !== undefined && 'isPending' in offset)
        return responseOf(partition, undefined, Errors.UNSTABLE_OFFSET_COMMIT);
      if (offset !== undefined || starts === undefined)
        return responseOf(partition, offset, failure);
      if ('code' in starts) return responseOf(partition, undefined, starts);
      return responseOf(partition, { offset: starts[partition] ?? -1 }, failure);
    });
    responses.push({ name, partitions });
  }
  return { groupId, topics: responses, errorCode: codeOf(error) };
}

/** Tells how far groups have read partitions. -1 is the offset of a partition without a commit. */
export const offsetFetch: Api = api(
  { key: 9, name: 'OffsetFetch', versions: '1-9', flexible: '6+', request, response },
  async ({ groupId, topics, groups, requireStable }, context) => {
    if (context.version < 8) {
      const result = await offsetsOf(groupId, topics, requireStable, context);
      return { throttleTimeMs: 0, ...result, groups: [] };
    }
    const responses = groups.map((each) =>
      offsetsOf(each.groupId, each.topics, requireStable, context, each),
    );
    const errorCode = Errors.NONE.code;
    return { throttleTimeMs: 0, topics: [], errorCode, groups: await Promise.all(responses) };
  },
);
