import { Errors } from '../../../base/model/errors.ts';
import type { OffsetResult, OffsetSpec } from '../../../core/broker/offsets/offsets.ts';
import { type Api, api } from '../api.ts';
import { array, int8, int16, int32, int64, type MessageOf, string } from '../fields.ts';
import { codeOf } from '../kafka-errors.ts';
import { mapPartitions } from '../map-partitions.ts';
import type { RequestContext } from '../request-context.ts';

const request = {
  replicaId: int32('0+'),
  isolationLevel: int8('2+'),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      currentLeaderEpoch: int32('4+', { default: -1 }),
      timestamp: int64('0+'),
    }),
  }),
  timeoutMs: int32('10+'),
};

const response = {
  throttleTimeMs: int32('2+'),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      timestamp: int64('1+', { default: -1 }),
      offset: int64('1+', { default: -1 }),
      leaderEpoch: int32('4+', { default: -1 }),
    }),
  }),
};

type Request = MessageOf<typeof request>['topics'][number]['partitions'][number];
type PartitionResponse = MessageOf<typeof response>['topics'][number]['partitions'][number];

/** Negative timestamps ask for special offsets. */
const LATEST = -1;
const EARLIEST = -2;
const MAX_TIMESTAMP = -3;
/** The first offset on the broker's own disk. */
const EARLIEST_LOCAL = -4;
/** The last offset in tiered storage. */
const LATEST_TIERED = -5;

/** The first version that knows each special timestamp. */
const SINCE: ReadonlyMap<number, number> = new Map([
  [LATEST, 1],
  [EARLIEST, 1],
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
]);
const OFFSET_NOT_AVAILABLE_SINCE = 5;

/** Finds the start or the end of partitions, or the first record at or after a time. */
export const listOffsets: Api = api(
  { key: 2, name: 'ListOffsets', versions: '1-10', flexible: '6+', request, response },
  async ({ topics, isolationLevel }, context) => ({
    throttleTimeMs: 0,
    topics: await mapPartitions(topics, (topic, query) =>
      respond(topic, query, isolationLevel, context),
    ),
  }),
);

const unanswered = (partitionIndex: number): PartitionResponse => ({
  partitionIndex,
  errorCode: Errors.NONE.code,
  timestamp: -1,
  offset: -1,
  leaderEpoch: -1,
});

async function respond(
  topic: string,
  { partitionIndex, currentLeaderEpoch, timestamp }: Request,
  isolationLevel: number,
  { broker, version }: RequestContext,
): Promise<PartitionResponse> {
  const none = unanswered(partitionIndex);
  if (timestamp < 0 && !(version >= (SINCE.get(timestamp) ?? Number.POSITIVE_INFINITY))) {
    return { ...none, errorCode: Errors.UNSUPPORTED_VERSION.code };
  }
  const result = await broker.listOffset(topic, partitionIndex, specOf(timestamp), {
    leaderEpoch: currentLeaderEpoch,
    isolation: isolationLevel === 1 ? 'read_committed' : 'read_uncommitted',
  });
  const { offset, timestampMs, leaderEpoch } = result;
  return {
    ...none,
    errorCode: codeOf(errorOf(result, version)),
    timestamp: timestampMs,
    offset,
    leaderEpoch,
  };
}

function specOf(timestamp: number): OffsetSpec {
  if (timestamp === LATEST) return 'latest';
  if (timestamp === EARLIEST) return 'earliest';
  if (timestamp === EARLIEST_LOCAL) return 'earliest-local';
  if (timestamp === LATEST_TIERED) return 'latest-tiered';
  return timestamp === MAX_TIMESTAMP ? 'max-timestamp' : { timestampMs: timestamp };
}

/** Older clients do not know OFFSET_NOT_AVAILABLE. */
const errorOf = ({ error }: OffsetResult, version: number) =>
  error === Errors.OFFSET_NOT_AVAILABLE && version < OFFSET_NOT_AVAILABLE_SINCE
    ? Errors.LEADER_NOT_AVAILABLE
    : error;
