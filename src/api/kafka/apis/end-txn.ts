import { Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { bool, int16, int32, int64, string } from '../fields.ts';
import { outcomeOf } from '../kafka-errors.ts';
import { claimOf, closesIfLate } from '../speakers.ts';
import { coordinatorFields } from '../transaction-errors.ts';

const request = {
  transactionalId: string('0+'),
  producerId: int64('0+'),
  producerEpoch: int16('0+'),
  committed: bool('0+'),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  producerId: int64('5+', { default: -1 }),
  producerEpoch: int16('5+', { default: -1 }),
};

const SECOND_PROTOCOL = 5;

/**
 * Commits or aborts a transaction. The response comes when the outcome is final, and the markers
 * follow.
 */
export const endTxn: Api = api(
  { key: 26, name: 'EndTxn', versions: '0-5', flexible: '3+', request, response },
  async ({ transactionalId, producerId, producerEpoch, committed: commits }, context) => {
    const { broker, speaker, version } = context;
    const claim = claimOf(producerId, producerEpoch);
    const raisesEpoch = version >= SECOND_PROTOCOL;
    if (!raisesEpoch && closesIfLate(context, claim)) return null;
    try {
      const next = await broker.endTransaction(transactionalId, { ...claim, commits, raisesEpoch });
      if (!raisesEpoch) speaker.spoke(claim);
      return { throttleTimeMs: 0, errorCode: Errors.NONE.code, ...next };
    } catch (thrown) {
      const { error, detail } = outcomeOf(thrown);
      // The commit has come after the timeout. Kafka Streams recovers from being fenced, and dies
      // of the other error.
      const told = error === Errors.TRANSACTION_ABORTABLE ? Errors.PRODUCER_FENCED : error;
      const fields = coordinatorFields({ error: told, detail }, version, { fenced: 2 });
      return { throttleTimeMs: 0, transactionalId, ...fields, producerId: -1, producerEpoch: -1 };
    }
  },
);
