import { Errors } from '../../../base/model/errors.ts';
import type { NodeId, TopicId } from '../../../base/model/ids.ts';
import type {
  FetchResult,
  FetchTerms,
  PartitionFetchRequest,
} from '../../../core/broker/fetch/fetch-once.ts';
import {
  NO_SESSION_EPOCH,
  type SessionFetch,
  type SessionRequest,
} from '../../../core/broker/fetch/fetch-session-cache.ts';
import type { SessionReader } from '../../../core/broker/fetch/incremental-fetch.ts';
import { hasRecordFrom, withoutEmptyBatches } from '../../../core/records/compacted-batches.ts';
import { blankMarker } from '../../../core/records/control-batch.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { type Api, api } from '../api.ts';
import {
  array,
  arrayOf,
  int8,
  int16,
  int32,
  int64,
  type MessageOf,
  records,
  string,
  taggedStruct,
  uuid,
} from '../fields.ts';
import { groupByTopic } from '../group-by-topic.ts';
import { codeOf } from '../kafka-errors.ts';
import { leaderEndpoints, nodeEndpoints } from '../node-endpoints.ts';
import type { RequestContext } from '../request-context.ts';
import { idBytes, idText, isTopic, topicWithId } from '../topics.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  clusterId: string('12+', { nullable: '12+', tag: 0, default: null }),
  replicaId: int32('0-14', { default: -1 }),
  replicaState: taggedStruct(
    '15+',
    { replicaId: int32('15+', { default: -1 }), replicaEpoch: int64('15+', { default: -1 }) },
    1,
  ),
  maxWaitMs: int32('0+'),
  minBytes: int32('0+'),
  maxBytes: int32('3+', { default: 0x7fff_ffff }),
  isolationLevel: int8('4+'),
  sessionId: int32('7+'),
  sessionEpoch: int32('7+', { default: -1 }),
  topics: array('0+', {
    topic: string('0-12'),
    topicId: uuid('13+'),
    partitions: array('0+', {
      partition: int32('0+'),
      currentLeaderEpoch: int32('9+', { default: -1 }),
      fetchOffset: int64('0+'),
      lastFetchedEpoch: int32('12+', { default: -1 }),
      logStartOffset: int64('5+', { default: -1 }),
      partitionMaxBytes: int32('0+'),
      replicaDirectoryId: uuid('17+', { tag: 0 }),
    }),
  }),
  forgottenTopicsData: array('7+', {
    topic: string('7-12'),
    topicId: uuid('13+'),
    partitions: arrayOf('7+', INT32),
  }),
  rackId: string('11+'),
};

const response = {
  throttleTimeMs: int32('1+'),
  errorCode: int16('7+'),
  sessionId: int32('7+'),
  responses: array('0+', {
    topic: string('0-12'),
    topicId: uuid('13+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      highWatermark: int64('0+'),
      lastStableOffset: int64('4+', { default: -1 }),
      logStartOffset: int64('5+', { default: -1 }),
      divergingEpoch: taggedStruct(
        '12+',
        { epoch: int32('12+', { default: -1 }), endOffset: int64('12+', { default: -1 }) },
        0,
      ),
      currentLeader: taggedStruct(
        '12+',
        { leaderId: int32('12+', { default: -1 }), leaderEpoch: int32('12+', { default: -1 }) },
        1,
      ),
      snapshotId: taggedStruct(
        '12+',
        { endOffset: int64('0+', { default: -1 }), epoch: int32('0+', { default: -1 }) },
        2,
      ),
      abortedTransactions: array(
        '4+',
        { producerId: int64('4+'), firstOffset: int64('4+') },
        { nullable: '4+' },
      ),
      preferredReadReplica: int32('11+', { default: -1 }),
      records: records('0+', { nullable: '0+' }),
    }),
  }),
  nodeEndpoints: nodeEndpoints('16+'),
};

type Request = MessageOf<typeof request>;
type Response = MessageOf<typeof response>;
type PartitionResponse = Response['responses'][number]['partitions'][number];

const IDS_SINCE = 13;
const ZSTD_SINCE = 10;
const STORAGE_ERROR_SINCE = 6;
/** The version of kafkajs. A client with an older one may take a marker for a record. */
const BLANK_MARKER_SINCE = 11;
const READ_COMMITTED = 1;
const NO_ID = new Uint8Array(0);

/**
 * Reads whole batches, and sends those with records as they are in the log. In a fetch session
 * (KIP-227), requests and responses name only the partitions that have changed.
 */
export const fetch: Api = api(
  {
    key: 1,
    name: 'Fetch',
    carriesRecords: true,
    quota: 'consumer_byte_rate',
    versions: '4-17',
    flexible: '12+',
    request,
    response,
  },
  (given, context) => {
    const terms: FetchTerms = {
      minBytes: given.minBytes,
      maxBytes: Math.min(
        given.maxBytes,
        context.config.fetchMaxBytes,
        affordableBytes(context.memory),
      ),
      maxWaitMs: Math.min(given.maxWaitMs, context.login.leftMs),
      isolation: given.isolationLevel === READ_COMMITTED ? 'read_committed' : 'read_uncommitted',
      refusesZstd: context.version < ZSTD_SINCE,
    };
    const isSessionless = given.sessionId === 0 && given.sessionEpoch === NO_SESSION_EPOCH;
    const session = isSessionless
      ? undefined
      : context.broker.fetchInSession(
          sessionRequestOf(given, context),
          terms,
          nearbyOf(given, context),
        );
    return session === undefined
      ? withoutSession(given, terms, context)
      : inSession(session, terms, context);
  },
);

async function withoutSession(
  given: Request,
  terms: FetchTerms,
  context: RequestContext,
): Promise<Response> {
  const requests = requestsOf(given, context);
  const fetching = context.broker.fetchOnce(requests, terms);
  context.whenClosed(() => fetching.cancel());
  const results = await fetching.answered;
  // The client has gone and the fetch was cancelled.
  if (results.length < requests.length) return finish([], [], context);
  let next = 0;
  const responses = given.topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(() =>
      responseOf(requests[next]!, results[next++]!, context.version, terms),
    ),
  }));
  return finish(responses, results, context);
}

async function inSession(
  fetching: SessionFetch,
  terms: FetchTerms,
  context: RequestContext,
): Promise<Response> {
  const { version } = context;
  context.whenClosed(fetching.cancel);
  const { error, id, results } = await fetching.response;
  const responses = groupByTopic(results).map(({ name, partitions }) => ({
    ...(version >= IDS_SINCE
      ? { topic: '', topicId: idBytes(name as TopicId) }
      : { topic: name, topicId: NO_ID }),
    partitions: partitions.map((each) => responseOf(each, each.result, version, terms)),
  }));
  const sent = results.map(({ result }) => result);
  return { ...finish(responses, sent, context), errorCode: error.code, sessionId: id };
}

/** Charges the quota for `results`, and releases their buffers once they are sent. */
function finish(
  responses: Response['responses'],
  results: readonly FetchResult[],
  context: RequestContext,
): Response {
  let sentBytes = 0;
  for (const { release, bytes } of results) {
    if (release !== undefined) context.whenSent(release);
    sentBytes += bytes;
  }
  return {
    throttleTimeMs: context.charge('consumer_byte_rate', sentBytes),
    errorCode: Errors.NONE.code,
    sessionId: 0,
    responses,
    nodeEndpoints: leaderEndpoints(responses, context),
  };
}

function sessionRequestOf(given: Request, { version }: RequestContext): SessionRequest {
  const usesIds = version >= IDS_SINCE;
  return {
    id: given.sessionId,
    epoch: given.sessionEpoch,
    usesIds,
    positions: given.topics.flatMap(({ topic: name, topicId, partitions }) => {
      const topic = usesIds ? idText(topicId) : name;
      return partitions.map((each) => ({
        topic,
        partition: each.partition,
        leaderEpoch: each.currentLeaderEpoch,
        offset: each.fetchOffset,
        maxBytes: each.partitionMaxBytes,
      }));
    }),
    forgotten: given.forgottenTopicsData.flatMap(({ topic: name, topicId, partitions }) => {
      const topic = usesIds ? idText(topicId) : name;
      return partitions.map((partition) => ({ topic, partition }));
    }),
  };
}

function nearbyOf(
  { rackId: rack }: Request,
  { endpoints }: RequestContext,
): SessionReader['nearby'] {
  // A broker without a listener of the same name is not in the client's metadata.
  const canReach = (node: NodeId): boolean => endpoints().some(({ nodeId }) => nodeId === node);
  return rack === '' ? undefined : { rack, canReach };
}

function requestsOf(given: Request, context: RequestContext): PartitionFetchRequest[] {
  const { broker, version } = context;
  const nearby = nearbyOf(given, context);
  return given.topics.flatMap(({ topic, topicId, partitions }) => {
    const hasId = version >= IDS_SINCE;
    // With an empty name the broker looks the id up for each partition, and tells what is wrong
    // with it.
    const found = hasId ? topicWithId(broker, idText(topicId)) : undefined;
    const name = isTopic(found) ? found.name : topic;
    return partitions.map(({ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes }) => ({
      topic: name,
      partition,
      topicId: hasId ? topicId : NO_ID,
      leaderEpoch: currentLeaderEpoch,
      offset: fetchOffset,
      maxBytes: partitionMaxBytes,
      nearby: nearby && { ...nearby, offset: fetchOffset },
    }));
  });
}

function responseOf(
  { partition, offset }: Pick<PartitionFetchRequest, 'partition' | 'offset'>,
  { error, offsets, batches, aborts = [], leaderId, leaderEpoch, nearbyId }: FetchResult,
  version: number,
  { isolation }: FetchTerms,
): PartitionResponse {
  const isOld = error === Errors.KAFKA_STORAGE_ERROR && version < STORAGE_ERROR_SINCE;
  return {
    partitionIndex: partition,
    errorCode: codeOf(isOld ? Errors.NOT_LEADER_OR_FOLLOWER : error),
    highWatermark: offsets?.highWatermark ?? -1,
    lastStableOffset: offsets?.lastStableOffset ?? -1,
    logStartOffset: offsets?.logStartOffset ?? -1,
    divergingEpoch: null,
    currentLeader: leaderId === -1 ? null : { leaderId, leaderEpoch },
    snapshotId: null,
    abortedTransactions: isolation === 'read_committed' ? aborts : null,
    preferredReadReplica: nearbyId ?? -1,
    records: batchesToSend(batches, offset, version),
  };
}

/**
 * An erasure may remove the last records of a log. kafkajs moves on only by records and markers, so
 * it would ask for their offsets again and again.
 */
function batchesToSend(
  batches: readonly Uint8Array[],
  from: number,
  version: number,
): Uint8Array[] {
  const kept = withoutEmptyBatches(batches);
  if (kept.length === 0 || version < BLANK_MARKER_SINCE || hasRecordFrom(kept, from)) return kept;
  const last = splitBatches(kept.at(-1)!).at(-1)!;
  return [blankMarker(last, last.leaderEpoch)];
}

/** How large a response may be now, so that slow readers leave memory to the others. */
const affordableBytes = ({ runningBytes, activeBytes }: RequestContext['memory']): number =>
  Math.max(64 * 1024, Math.floor((runningBytes - activeBytes) / 16));
