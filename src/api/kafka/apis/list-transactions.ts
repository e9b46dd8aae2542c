import { Errors } from '../../../base/model/errors.ts';
import { STATUSES } from '../../../core/transaction/transaction-state.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, int64, string } from '../fields.ts';
import { outcomeOf } from '../kafka-errors.ts';
import { coordinatorFields } from '../transaction-errors.ts';
import { INT64, STRING } from '../wire-types.ts';

const request = {
  stateFilters: arrayOf('0+', STRING),
  producerIdFilters: arrayOf('0+', INT64),
  durationFilter: int64('1+', { default: -1 }),
  transactionalIdPattern: string('2+', { nullable: '2+', default: null }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  unknownStateFilters: arrayOf('0+', STRING),
  transactionStates: array('0+', {
    transactionalId: string('0+'),
    producerId: int64('0+'),
    transactionState: string('0+'),
  }),
};

/** Kafka has two more, in which no id ever is here. */
const KNOWN_STATES: ReadonlySet<string> = new Set([...STATUSES, 'Dead', 'PrepareEpochFence']);

/** Lists the transactional ids that this broker coordinates. An empty filter lets all pass. */
export const listTransactions: Api = api(
  { key: 66, name: 'ListTransactions', versions: '0-2', flexible: '0+', request, response },
  async (asked, { broker, version }) => {
    const states = new Set(asked.stateFilters);
    const producers = new Set(asked.producerIdFilters);
    const unknownStateFilters = [...states].filter((state) => !KNOWN_STATES.has(state));
    const always = { throttleTimeMs: 0, unknownStateFilters };
    try {
      const listed = await broker.listTransactions(false, {
        pattern: asked.transactionalIdPattern || undefined,
        olderThanMs: asked.durationFilter < 0 ? undefined : asked.durationFilter,
      });
      const transactionStates = listed
        .filter(({ state }) => states.size === 0 || states.has(state))
        .filter(({ producerId }) => producers.size === 0 || producers.has(producerId))
        .map(({ transactionalId, producerId, state }) => ({
          transactionalId,
          producerId,
          transactionState: state,
        }));
      return { ...always, errorCode: Errors.NONE.code, transactionStates };
    } catch (thrown) {
      const fields = coordinatorFields(outcomeOf(thrown), version, {});
      return { ...always, ...fields, transactionStates: [] };
    }
  },
);
