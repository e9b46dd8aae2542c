import { Errors } from '../../../base/model/errors.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import { type Api, api } from '../api.ts';
import { array, int16, int32, int64, string } from '../fields.ts';
import { outcomeOf } from '../kafka-errors.ts';
import { claimOf } from '../speakers.ts';
import { coordinatorFields } from '../transaction-errors.ts';
import { offsetsIn } from './offset-commit.ts';

const request = {
  transactionalId: string('0+'),
  groupId: string('0+'),
  producerId: int64('0+'),
  producerEpoch: int16('0+'),
  generationId: int32('3+', { default: -1 }),
  memberId: string('3+'),
  groupInstanceId: string('3+', { nullable: '3+', default: null }),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      committedOffset: int64('0+'),
      committedLeaderEpoch: int32('2+', { default: -1 }),
      committedMetadata: string('0+', { nullable: '0+' }),
    }),
  }),
};

const response = {
  throttleTimeMs: int32('0+'),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', { partitionIndex: int32('0+'), errorCode: int16('0+') }),
  }),
};

const SECOND_PROTOCOL = 5;

/** Stores offsets of a group, which count when their transaction commits. */
export const txnOffsetCommit: Api = api(
  { key: 28, name: 'TxnOffsetCommit', versions: '0-5', flexible: '3+', request, response },
  async (asked, { broker, version }) => {
    const { transactionalId, memberId, groupInstanceId: instanceId } = asked;
    const offsets = offsetsIn(asked.topics);
    const commit = { memberId, instanceId, generation: asked.generationId, offsets };
    const claim = claimOf(asked.producerId, asked.producerEpoch);
    const terms = { transactionalId, adds: version >= SECOND_PROTOCOL, ...claim };
    const outcomes = await broker.commitTransactionOffsets(asked.groupId, commit, terms).then(
      (errors) => errors.map((error) => ({ error, detail: error.message })),
      (thrown: unknown) => Array<Refusal>(offsets.length).fill(outcomeOf(thrown)),
    );
    let next = 0;
    return {
      throttleTimeMs: 0,
      topics: asked.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          ...coordinatorFields(forProducer(outcomes[next++]!), version, { abortable: 4 }),
        })),
      })),
    };
  },
);

/** Producers know only the errors of the classic protocol of groups. */
const forProducer = ({ error, detail }: Refusal): Refusal => ({
  error: error === Errors.STALE_MEMBER_EPOCH ? Errors.ILLEGAL_GENERATION : error,
  detail,
});
