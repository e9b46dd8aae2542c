import { type Api, api } from '../api.ts';
import { array, bool, float64, int16, int32, string } from '../fields.ts';
import { errorFields, itemErrors } from '../kafka-errors.ts';
import { entityField, fromKafkaEntity } from '../quota-entities.ts';

const request = {
  entries: array('0+', {
    entity: entityField,
    ops: array('0+', { key: string('0+'), value: float64('0+'), remove: bool('0+') }),
  }),
  validateOnly: bool('0+'),
};

const response = {
  throttleTimeMs: int32('0+'),
  entries: array('0+', {
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
    entity: entityField,
  }),
};

/** Sets and removes the rates of quotas (KIP-546). */
export const alterClientQuotas: Api = api(
  { key: 49, name: 'AlterClientQuotas', versions: '0-1', flexible: '1+', request, response },
  async ({ entries, validateOnly }, { broker }) => {
    const entities = entries.map(({ entity }) => fromKafkaEntity(entity));
    const changes = entities.map((entity, at) => ({
      // The use case refuses an empty entity, after it has checked the right.
      entity: 'error' in entity ? {} : entity,
      rates: entries[at]!.ops.map(({ key, value, remove }) => (remove ? { key } : { key, value })),
    }));
    const results = await itemErrors(changes, broker.alterQuotas({ changes, validateOnly }));
    return {
      throttleTimeMs: 0,
      entries: results.map(({ result, ...error }, at) => {
        const entity = entities[at]!;
        const told = result !== undefined && 'error' in entity ? errorFields(entity) : error;
        return { ...told, entity: entries[at]!.entity };
      }),
    };
  },
);
