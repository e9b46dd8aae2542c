import { aclFilterFields, fromKafkaFilter, toKafkaAcl } from '../acls.ts';
import { type Api, api } from '../api.ts';
import { array, int8, int16, int32, string } from '../fields.ts';
import { errorFields, itemErrors } from '../kafka-errors.ts';

const request = { filters: array('0+', aclFilterFields) };

const response = {
  throttleTimeMs: int32('0+'),
  filterResults: array('0+', {
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
    matchingAcls: array('0+', {
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+' }),
      resourceType: int8('0+'),
      resourceName: string('0+'),
      patternType: int8('1+', { default: 3 }),
      principal: string('0+'),
      host: string('0+'),
      operation: int8('0+'),
      permissionType: int8('0+'),
    }),
  }),
};

/** Deletes the ACLs that filters select, and lists them. */
export const deleteAcls: Api = api(
  { key: 31, name: 'DeleteAcls', versions: '1-3', flexible: '2+', request, response },
  async ({ filters }, { broker }) => {
    const results = await itemErrors(
      filters,
      broker.deleteAcls({ filters: filters.map(fromKafkaFilter), force: true }),
    );
    return {
      throttleTimeMs: 0,
      filterResults: results.map(({ result, ...error }) => ({
        ...error,
        matchingAcls: (result?.acls ?? []).map((acl) => ({
          ...errorFields(undefined),
          ...toKafkaAcl(acl),
        })),
      })),
    };
  },
);
