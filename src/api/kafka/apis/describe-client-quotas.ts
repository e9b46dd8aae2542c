import { canonicalAddress } from '../../../base/model/hosts.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { type Api, api } from '../api.ts';
import { array, bool, float64, int8, int16, int32, type MessageOf, string } from '../fields.ts';
import { errorFields, orRefusal } from '../kafka-errors.ts';
import {
  checkEntityTypes,
  type EntityPart,
  entityField,
  toKafkaEntity,
} from '../quota-entities.ts';

const request = {
  components: array('0+', {
    entityType: string('0+'),
    matchType: int8('0+'),
    match: string('0+', { nullable: '0+' }),
  }),
  strict: bool('0+'),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
  entries: array(
    '0+',
    { entity: entityField, values: array('0+', { key: string('0+'), value: float64('0+') }) },
    { nullable: '0+' },
  ),
};

type Component = MessageOf<typeof request>['components'][number];

const EXACT = 0;
const DEFAULT = 1;
const ANY = 2;

/** Lists the quotas whose entity has all the given parts, and with `strict` no others (KIP-546). */
export const describeClientQuotas: Api = api(
  { key: 48, name: 'DescribeClientQuotas', versions: '0-1', flexible: '1+', request, response },
  async ({ components, strict }, { broker }) => {
    const refused = (why: Refusal) => ({ throttleTimeMs: 0, ...errorFields(why), entries: null });
    const found = orRefusal(() => broker.listQuotas());
    if ('error' in found) return refused(found);
    const wrong = checkEntityTypes(components) ?? checkMatches(components);
    if (wrong !== undefined) return refused(wrong);
    const entries = found.quotas
      .map(({ entity = {}, rates }) => ({
        entity: toKafkaEntity(entity),
        values: rates.map(({ key, value }) => ({ key, value: value! })),
      }))
      .filter(({ entity }) => !strict || entity.length === components.length)
      .filter(({ entity }) => components.every((each) => entity.some(matching(each))));
    return { throttleTimeMs: 0, ...errorFields(undefined), entries };
  },
);

function checkMatches(components: readonly Component[]): Refusal | undefined {
  const isRight = ({ matchType, match }: Component): boolean =>
    match === null ? matchType === DEFAULT || matchType === ANY : matchType === EXACT;
  if (components.every(isRight)) return undefined;
  const detail = `match type ${EXACT} needs a name, and ${DEFAULT} (the default) and ${ANY} (any) take none`;
  return refuse('INVALID_REQUEST', detail);
}

function matching({ entityType, matchType, match }: Component): (part: EntityPart) => boolean {
  const name = entityType === 'ip' && match !== null ? (canonicalAddress(match) ?? match) : match;
  return (part) =>
    part.entityType === entityType && (matchType === ANY || part.entityName === name);
}
