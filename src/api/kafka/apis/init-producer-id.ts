import { ApiError, Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { int16, int32, int64, string } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { claimOf } from '../speakers.ts';
import { coordinatorFields } from '../transaction-errors.ts';

const request = {
  transactionalId: string('0+', { nullable: '0+' }),
  transactionTimeoutMs: int32('0+'),
  producerId: int64('3+', { default: -1 }),
  producerEpoch: int16('3+', { default: -1 }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  producerId: int64('0+', { default: -1 }),
  producerEpoch: int16('0+'),
};

/**
 * Gives a transactional id to a producer, which may name the epoch that it had (KIP-360). A
 * producer that is only idempotent always gets a new id.
 */
export const initProducerId: Api = api(
  { key: 22, name: 'InitProducerId', versions: '0-5', flexible: '2+', request, response },
  async ({ transactionalId: id, transactionTimeoutMs, ...had }, { broker, version }) => {
    try {
      const producer =
        id === null
          ? { producerId: await broker.allocateProducerId(), producerEpoch: 0 }
          : await broker.initTransactions(id, claimIn(had), transactionTimeoutMs);
      return { throttleTimeMs: 0, errorCode: Errors.NONE.code, ...producer };
    } catch (thrown) {
      const refusal = outcomeOf(thrown);
      const fields =
        id === null ? errorFields(refusal) : coordinatorFields(refusal, version, { fenced: 4 });
      return {
        throttleTimeMs: 0,
        transactionalId: id,
        ...fields,
        producerId: -1,
        producerEpoch: -1,
      };
    }
  },
);

function claimIn({ producerId, producerEpoch }: { producerId: number; producerEpoch: number }) {
  if ((producerId === -1) !== (producerEpoch === -1)) {
    const detail = 'a producer names both its id and its epoch, or neither';
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  return producerId === -1 ? null : claimOf(producerId, producerEpoch);
}
