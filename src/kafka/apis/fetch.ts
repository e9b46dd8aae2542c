import type { FetchResult, PartitionFetchRequest } from '../../broker/fetch/fetch-once.ts';
import { Errors } from '../../model/errors.ts';
import type { NodeId } from '../../model/ids.ts';
import { hasRecordFrom, withoutEmptyBatches } from '../../records/compacted-batches.ts';
import { blankMarker } from '../../records/control-batch.ts';
import { splitBatches } from '../../records/validate-batch.ts';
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
import { codeOf } from '../kafka-errors.ts';
import { leaderEndpoints, nodeEndpoints } from '../node-endpoints.ts';
import type { RequestContext } from '../request-context.ts';
import { idText, isTopic, topicWithId } from '../topics.ts';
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
type PartitionResponse = MessageOf<typeof response>['responses'][number]['partitions'][number];

const IDS_SINCE = 13;
const STORAGE_ERROR_SINCE = 6;
/** The version of kafkajs. A client with an older one may take a marker for a record. */
const BLANK_MARKER_SINCE = 11;
const READ_COMMITTED = 1;
const NO_ID = new Uint8Array(0);
/**
 * The session epochs with which a client asks for all partitions that it names: 0 begins a new
 * session, and -1 uses none.
 */
const FULL: ReadonlySet<number> = new Set([0, -1]);

/**
 * Reads whole batches, and sends those with records as they are in the log. The response never
 * opens a fetch session, as KIP-227 allows, so clients name all their partitions in every request.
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
  async (given, context) => {
    if (!FULL.has(given.sessionEpoch)) return sessionUnknown;
    const { broker, config } = context;
    const requests = requestsOf(given, context);
    const isCommitted = given.isolationLevel === READ_COMMITTED;
    const fetching = broker.fetchOnce(requests, {
      minBytes: given.minBytes,
      maxBytes: Math.min(given.maxBytes, config.fetchMaxBytes),
      maxWaitMs: Math.min(given.maxWaitMs, context.login.leftMs),
      isolation: isCommitted ? 'read_committed' : 'read_uncommitted',
    });
    context.whenClosed(() => fetching.cancel());
    const results = await fetching.answered;
    // The client has gone and the fetch was cancelled.
    if (results.length < requests.length) return nothing;
    let sentBytes = 0;
    for (const { release, bytes } of results) {
      if (release !== undefined) context.whenSent(release);
      sentBytes += bytes;
    }
    const throttleTimeMs = context.charge('consumer_byte_rate', sentBytes);
    let next = 0;
    const responses = given.topics.map(({ topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map((asked) =>
        responseOf(asked, results[next++]!, context.version, isCommitted),
      ),
    }));
    return {
      ...nothing,
      throttleTimeMs,
      responses,
      nodeEndpoints: leaderEndpoints(responses, context),
    };
  },
);

const nothing = {
  throttleTimeMs: 0,
  errorCode: Errors.NONE.code,
  sessionId: 0,
  responses: [],
  nodeEndpoints: [],
};

const sessionUnknown = { ...nothing, errorCode: Errors.FETCH_SESSION_ID_NOT_FOUND.code };

function requestsOf(
  { topics, rackId: rack }: Request,
  { broker, version, endpoints }: RequestContext,
): PartitionFetchRequest[] {
  // A broker without a listener of the same name is not in the client's metadata.
  const canReach = (node: NodeId): boolean => endpoints().some(({ nodeId }) => nodeId === node);
  return topics.flatMap(({ topic, topicId, partitions }) => {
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
      nearby: rack === '' ? undefined : { rack, offset: fetchOffset, canReach },
    }));
  });
}

function responseOf(
  { partition, fetchOffset }: Request['topics'][number]['partitions'][number],
  { error, offsets, batches, aborts = [], leaderId, leaderEpoch, nearbyId }: FetchResult,
  version: number,
  isCommitted: boolean,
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
    abortedTransactions: isCommitted ? aborts : null,
    preferredReadReplica: nearbyId ?? -1,
    records: batchesToSend(batches, fetchOffset, version),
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
