import { Errors } from '../../../base/model/errors.ts';
import { nodeId } from '../../../base/model/ids.ts';
import { type Api, api } from '../api.ts';
import { int16, int32, string } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';

const request = { brokerId: int32('0+') };

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
};

/** Removes a broker that is stopped for good and has no replicas. */
export const unregisterBroker: Api = api(
  { key: 64, name: 'UnregisterBroker', versions: '0', flexible: '0+', request, response },
  async ({ brokerId }, { broker }) => {
    const unknown = {
      error: Errors.BROKER_ID_NOT_REGISTERED,
      detail: `there is no broker ${brokerId}`,
    };
    if (brokerId < 0) return { throttleTimeMs: 0, ...errorFields(unknown) };
    try {
      await broker.unregisterBroker(nodeId(brokerId));
      return { throttleTimeMs: 0, ...errorFields(undefined) };
    } catch (thrown) {
      return { throttleTimeMs: 0, ...errorFields(outcomeOf(thrown)) };
    }
  },
);
