import { Errors } from '../../model/errors.ts';
import { type Api, api } from '../api.ts';
import { int16, int32, int64, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';
import { may } from '../rights.ts';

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

const refused = (errorCode: number) => ({
  throttleTimeMs: 0,
  errorCode,
  producerId: -1,
  producerEpoch: -1,
});

/** Gives an idempotent producer a new id. It ignores any id that the producer had before. */
export const initProducerId: Api = api(
  { key: 22, name: 'InitProducerId', versions: '0-5', flexible: '2+', request, response },
  async ({ transactionalId }, { broker }) => {
    if (transactionalId !== null && !may(broker, 'Write', 'transactional-id', transactionalId))
      return refused(Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED.code);
    // There are no transactions. Clients can tell, as ApiVersions lists none of their APIs.
    if (transactionalId !== null) return refused(Errors.INVALID_REQUEST.code);
    try {
      const producerId = await broker.allocateProducerId();
      return { throttleTimeMs: 0, errorCode: Errors.NONE.code, producerId, producerEpoch: 0 };
    } catch (error) {
      return refused(codeOf(outcomeOf(error).error));
    }
  },
);
