import { Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { int16, int32, int64, string } from '../fields.ts';
import { outcomeOf } from '../kafka-errors.ts';
import { claimOf, closesIfLate } from '../speakers.ts';
import { coordinatorFields } from '../transaction-errors.ts';

const request = {
  transactionalId: string('0+'),
  producerId: int64('0+'),
  producerEpoch: int16('0+'),
  groupId: string('0+'),
};

const response = { throttleTimeMs: int32('0+'), errorCode: int16('0+') };

/** Lets a transaction of the first protocol commit offsets of a group. */
export const addOffsetsToTxn: Api = api(
  { key: 25, name: 'AddOffsetsToTxn', versions: '0-4', flexible: '3+', request, response },
  async ({ transactionalId, producerId, producerEpoch, groupId }, context) => {
    const claim = claimOf(producerId, producerEpoch);
    if (closesIfLate(context, claim)) return null;
    try {
      await context.broker.addGroupToTransaction(transactionalId, claim, groupId);
      context.speaker.spoke(claim);
      return { throttleTimeMs: 0, errorCode: Errors.NONE.code };
    } catch (thrown) {
      const since = { fenced: 2, abortable: 4 };
      const fields = coordinatorFields(outcomeOf(thrown), context.version, since);
      return { throttleTimeMs: 0, transactionalId, ...fields };
    }
  },
);
