import { fromKafkaAcl } from '../acls.ts';
import { type Api, api } from '../api.ts';
import { array, int8, int16, int32, string } from '../fields.ts';
import { itemErrors } from '../kafka-errors.ts';

const request = {
  creations: array('0+', {
    resourceType: int8('0+'),
    resourceName: string('0+'),
    resourcePatternType: int8('1+', { default: 3 }),
    principal: string('0+'),
    host: string('0+'),
    operation: int8('0+'),
    permissionType: int8('0+'),
  }),
};

const response = {
  throttleTimeMs: int32('0+'),
  results: array('0+', { errorCode: int16('0+'), errorMessage: string('0+', { nullable: '0+' }) }),
};

/** Adds ACLs. One that exists already is not an error. */
export const createAcls: Api = api(
  { key: 30, name: 'CreateAcls', versions: '1-3', flexible: '2+', request, response },
  async ({ creations }, { broker }) => {
    const acls = creations.map((each) =>
      fromKafkaAcl({ ...each, patternType: each.resourcePatternType }),
    );
    const created = broker.createAcls({ acls, force: true }, 'as by Kafka');
    return { throttleTimeMs: 0, results: await itemErrors(acls, created) };
  },
);
