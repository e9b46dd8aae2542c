import { aclFilterFields, fromKafkaFilter, type KafkaAcl, toKafkaAcl } from '../acls.ts';
import { type Api, api } from '../api.ts';
import { array, int8, int16, int32, string } from '../fields.ts';
import { errorFields, orRefusal } from '../kafka-errors.ts';

const request = aclFilterFields;

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
  resources: array('0+', {
    resourceType: int8('0+'),
    resourceName: string('0+'),
    patternType: int8('1+', { default: 3 }),
    acls: array('0+', {
      principal: string('0+'),
      host: string('0+'),
      operation: int8('0+'),
      permissionType: int8('0+'),
    }),
  }),
};

/** Lists the ACLs that a filter selects, by resource. */
export const describeAcls: Api = api(
  { key: 29, name: 'DescribeAcls', versions: '1-3', flexible: '2+', request, response },
  async (fields, { broker, nextTurn }) => {
    const filter = fromKafkaFilter(fields);
    const byResource = new Map<string, KafkaAcl & { readonly acls: KafkaAcl[] }>();
    let pageToken: string | undefined;
    do {
      if (pageToken !== undefined) await nextTurn();
      const page = orRefusal(() => broker.listAcls({ filter, pageToken }));
      if ('error' in page) return { throttleTimeMs: 0, ...errorFields(page), resources: [] };
      for (const acl of page.acls.map(toKafkaAcl)) {
        const key = `${acl.resourceType} ${acl.patternType} ${acl.resourceName}`;
        const resource = byResource.get(key);
        if (resource === undefined) byResource.set(key, { ...acl, acls: [acl] });
        else resource.acls.push(acl);
      }
      pageToken = page.nextPageToken;
    } while (pageToken !== undefined);
    return { throttleTimeMs: 0, ...errorFields(undefined), resources: [...byResource.values()] };
  },
);
