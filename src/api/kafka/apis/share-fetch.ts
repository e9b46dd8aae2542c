import { totalLength } from '../../../base/codec/pieces.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { PartitionRefusal } from '../../../core/replication/partition-lookup.ts';
import type { SharePartitionResponse } from '../../../features/queues/broker/share/share-messages.ts';
import { type Api, api } from '../api.ts';
import {
  array,
  arrayOf,
  bool,
  type Fields,
  int8,
  int16,
  int32,
  int64,
  type MessageOf,
  records,
  string,
  struct,
  uuid,
} from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { brokerOf } from '../node-endpoints.ts';
import type { RequestContext } from '../request-context.ts';
import { idBytes, idText } from '../topics.ts';
import { INT8, INT32 } from '../wire-types.ts';

// ShareFetch and ShareAcknowledge. Both continue a share session, and the second fetches nothing.

const session = {
  groupId: string('0+', { nullable: '0+', default: null }),
  memberId: string('0+', { nullable: '0+' }),
  shareSessionEpoch: int32('0+'),
};

const acknowledgements = {
  isRenewAck: bool('2+'),
  topics: array('0+', {
    topicId: uuid('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      acknowledgementBatches: array('0+', {
        firstOffset: int64('0+'),
        lastOffset: int64('0+'),
        acknowledgeTypes: arrayOf('0+', INT8),
      }),
    }),
  }),
};

const acknowledgeRequest = { ...session, ...acknowledgements };

const fetchRequest = {
  ...session,
  maxWaitMs: int32('0+'),
  minBytes: int32('0+'),
  maxBytes: int32('0+', { default: 0x7fff_ffff }),
  maxRecords: int32('1+'),
  batchSize: int32('1+'),
  shareAcquireMode: int8('2+'),
  ...acknowledgements,
  forgottenTopicsData: array('0+', { topicId: uuid('0+'), partitions: arrayOf('0+', INT32) }),
};

const currentLeader = struct('0+', {
  leaderId: int32('0+'),
  leaderEpoch: int32('0+'),
});

/** @param lockVersions the versions that tell how long a lock lasts */
const responseWith = <Partition extends Fields>(lockVersions: string, partition: Partition) => ({
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  acquisitionLockTimeoutMs: int32(lockVersions),
  responses: array('0+', {
    topicId: uuid('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+', default: null }),
      ...partition,
    }),
  }),
  nodeEndpoints: array('0+', {
    nodeId: int32('0+'),
    host: string('0+'),
    port: int32('0+'),
    rack: string('0+', { nullable: '0+', default: null }),
  }),
});

const acknowledgeResponse = responseWith('2+', { currentLeader });

const fetchResponse = responseWith('1+', {
  acknowledgeErrorCode: int16('0+'),
  acknowledgeErrorMessage: string('0+', { nullable: '0+', default: null }),
  currentLeader,
  records: records('0+'),
  acquiredRecords: array('0+', {
    firstOffset: int64('0+'),
    lastOffset: int64('0+'),
    deliveryCount: int16('0+'),
  }),
});

const sessionRequestOf = (asked: MessageOf<typeof acknowledgeRequest>) => ({
  groupId: asked.groupId ?? '',
  memberId: asked.memberId ?? '',
  epoch: asked.shareSessionEpoch,
  isRenewal: asked.isRenewAck,
  partitions: asked.topics.flatMap(({ topicId: id, partitions }) => {
    const topicId = idText(id);
    return partitions.map(({ partitionIndex: partition, acknowledgementBatches: ranges }) => ({
      topicId,
      partition,
      ranges,
    }));
  }),
});

const refused = (refusal: Refusal) => ({
  throttleTimeMs: 0,
  ...errorFields(refusal),
  acquisitionLockTimeoutMs: 0,
  responses: [],
  nodeEndpoints: [],
});

const leaderOf = (refusal: Refusal | PartitionRefusal | undefined) =>
  refusal !== undefined && 'leaderId' in refusal ? refusal : { leaderId: -1, leaderEpoch: -1 };

/**
 * The responses by topic, each with the leader that its refusal names, and the addresses of those
 * leaders.
 */
function answeredPartitions<Own>(
  results: readonly SharePartitionResponse[],
  ownFields: (response: SharePartitionResponse) => Own,
  { endpoints }: RequestContext,
) {
  const leaders = new Set<number>();
  const responses = [...Map.groupBy(results, ({ topicId }) => topicId)].map(([id, ofTopic]) => ({
    topicId: idBytes(id),
    partitions: ofTopic.map((response) => {
      const leader = leaderOf(response.fetchRefusal ?? response.acknowledgeRefusal);
      if (leader.leaderId !== -1) leaders.add(leader.leaderId);
      return { ...ownFields(response), partitionIndex: response.partition, currentLeader: leader };
    }),
  }));
  const named = leaders.size === 0 ? [] : endpoints().filter(({ nodeId }) => leaders.has(nodeId));
  return { responses, nodeEndpoints: named.map(brokerOf) };
}

function fieldsOf({ fetchRefusal, acknowledgeRefusal, acquired }: SharePartitionResponse) {
  const { errorCode, errorMessage } = errorFields(acknowledgeRefusal);
  return {
    ...errorFields(fetchRefusal),
    acknowledgeErrorCode: errorCode,
    acknowledgeErrorMessage: errorMessage,
    records: acquired?.batches ?? [],
    acquiredRecords: acquired?.ranges ?? [],
  };
}

/**
 * A member of a share group acknowledges records and gets more. It never gets more than
 * `maxRecords`, in either mode.
 */
export const shareFetch: Api = api(
  {
    key: 78,
    name: 'ShareFetch',
    carriesRecords: true,
    quota: 'consumer_byte_rate',
    versions: '1-2',
    flexible: '0+',
    request: fetchRequest,
    response: fetchResponse,
  },
  async (asked, context) => {
    const { minBytes, maxRecords } = asked;
    const maxWaitMs = Math.min(asked.maxWaitMs, context.login.leftMs);
    const maxBytes = Math.min(asked.maxBytes, context.config.fetchMaxBytes);
    const forgotten = asked.forgottenTopicsData.flatMap(({ topicId: id, partitions }) => {
      const topicId = idText(id);
      return partitions.map((partition) => ({ topicId, partition }));
    });
    try {
      const { lockMs, partitions } = await context.broker.continueShareSession({
        ...sessionRequestOf(asked),
        fetch: { maxWaitMs, minBytes, maxBytes, maxRecords, forgotten },
      });
      const bytes = partitions.reduce(
        (sum, { acquired }) => sum + totalLength(acquired?.batches ?? []),
        0,
      );
      const throttleTimeMs = context.charge('consumer_byte_rate', bytes);
      return {
        throttleTimeMs,
        ...errorFields(undefined),
        acquisitionLockTimeoutMs: lockMs,
        ...answeredPartitions(partitions, fieldsOf, context),
      };
    } catch (thrown) {
      const result = refused(outcomeOf(thrown));
      context.refusals.noteResponse(
        'ShareFetch',
        result,
        `${context.clientId} at ${context.clientHost}`,
      );
      return result;
    }
  },
);

/**
 * A member of a share group accepts, releases, rejects or renews records. The response comes when
 * that is stored.
 */
export const shareAcknowledge: Api = api(
  {
    key: 79,
    name: 'ShareAcknowledge',
    versions: '1-2',
    flexible: '0+',
    request: acknowledgeRequest,
    response: acknowledgeResponse,
  },
  async (asked, context) => {
    try {
      const { lockMs, partitions } = await context.broker.continueShareSession(
        sessionRequestOf(asked),
      );
      return {
        throttleTimeMs: 0,
        ...errorFields(undefined),
        acquisitionLockTimeoutMs: lockMs,
        ...answeredPartitions(partitions, (each) => errorFields(each.acknowledgeRefusal), context),
      };
    } catch (thrown) {
      return refused(outcomeOf(thrown));
    }
  },
);
