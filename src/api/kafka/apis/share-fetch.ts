import { totalLength } from '../../../base/codec/pieces.ts';
import type { SharePartitionResponse } from '../../../features/queues/broker/share/share-messages.ts';
import { type Api, api } from '../api.ts';
import {
  array,
  arrayOf,
  bool,
  int8,
  int16,
  int32,
  int64,
  records,
  string,
  uuid,
} from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import {
  acknowledgementBatches,
  answeredPartitions,
  askedPartitions,
  currentLeader,
  shareEndpoints,
} from '../share-partitions.ts';
import { idText } from '../topics.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  groupId: string('0+', { nullable: '0+', default: null }),
  memberId: string('0+', { nullable: '0+' }),
  shareSessionEpoch: int32('0+'),
  maxWaitMs: int32('0+'),
  minBytes: int32('0+'),
  maxBytes: int32('0+', { default: 0x7fff_ffff }),
  maxRecords: int32('1+'),
  batchSize: int32('1+'),
  shareAcquireMode: int8('2+'),
  isRenewAck: bool('2+'),
  topics: array('0+', {
    topicId: uuid('0+'),
    partitions: array('0+', { partitionIndex: int32('0+'), acknowledgementBatches }),
  }),
  forgottenTopicsData: array('0+', { topicId: uuid('0+'), partitions: arrayOf('0+', INT32) }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  acquisitionLockTimeoutMs: int32('1+'),
  responses: array('0+', {
    topicId: uuid('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+', default: null }),
      acknowledgeErrorCode: int16('0+'),
      acknowledgeErrorMessage: string('0+', { nullable: '0+', default: null }),
      currentLeader,
      records: records('0+'),
      acquiredRecords: array('0+', {
        firstOffset: int64('0+'),
        lastOffset: int64('0+'),
        deliveryCount: int16('0+'),
      }),
    }),
  }),
  nodeEndpoints: shareEndpoints,
};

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
    request,
    response,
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
        groupId: asked.groupId ?? '',
        memberId: asked.memberId ?? '',
        epoch: asked.shareSessionEpoch,
        isRenewal: asked.isRenewAck,
        partitions: askedPartitions(asked.topics),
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
      const result = {
        throttleTimeMs: 0,
        ...errorFields(outcomeOf(thrown)),
        acquisitionLockTimeoutMs: 0,
        responses: [],
        nodeEndpoints: [],
      };
      context.refusals.noteResponse(
        'ShareFetch',
        result,
        `${context.clientId} at ${context.clientHost}`,
      );
      return result;
    }
  },
);
