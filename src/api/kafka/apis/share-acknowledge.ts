import { type Api, api } from '../api.ts';
import { array, bool, int16, int32, string, uuid } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import {
  acknowledgementBatches,
  answeredPartitions,
  askedPartitions,
  currentLeader,
  shareEndpoints,
} from '../share-partitions.ts';

const request = {
  groupId: string('0+', { nullable: '0+', default: null }),
  memberId: string('0+', { nullable: '0+' }),
  shareSessionEpoch: int32('0+'),
  isRenewAck: bool('2+'),
  topics: array('0+', {
    topicId: uuid('0+'),
    partitions: array('0+', { partitionIndex: int32('0+'), acknowledgementBatches }),
  }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  acquisitionLockTimeoutMs: int32('2+'),
  responses: array('0+', {
    topicId: uuid('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+', default: null }),
      currentLeader,
    }),
  }),
  nodeEndpoints: shareEndpoints,
};

/**
 * A member of a share group accepts, releases, rejects or renews records. The response comes when
 * that is stored.
 */
export const shareAcknowledge: Api = api(
  { key: 79, name: 'ShareAcknowledge', versions: '1-2', flexible: '0+', request, response },
  async (asked, context) => {
    try {
      const { lockMs, partitions } = await context.broker.continueShareSession({
        groupId: asked.groupId ?? '',
        memberId: asked.memberId ?? '',
        epoch: asked.shareSessionEpoch,
        isRenewal: asked.isRenewAck,
        partitions: askedPartitions(asked.topics),
      });
      return {
        throttleTimeMs: 0,
        ...errorFields(undefined),
        acquisitionLockTimeoutMs: lockMs,
        ...answeredPartitions(partitions, (each) => errorFields(each.acknowledgeRefusal), context),
      };
    } catch (thrown) {
      return {
        throttleTimeMs: 0,
        ...errorFields(outcomeOf(thrown)),
        acquisitionLockTimeoutMs: 0,
        responses: [],
        nodeEndpoints: [],
      };
    }
  },
);
