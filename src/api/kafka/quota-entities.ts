import { type Refusal, refuse } from '../../base/model/refusal.ts';
import type { QuotaEntity } from '../../core/metadata/access.ts';
import { array, type Field, string } from './fields.ts';

/**
 * One part of whom a quota is for. A null name is the default for its type, which Varve writes as
 * ''.
 */
export interface EntityPart {
  readonly entityType: string;
  readonly entityName: string | null;
}

export const entityField: Field<readonly EntityPart[]> = array('0+', {
  entityType: string('0+'),
  entityName: string('0+', { nullable: '0+' }),
});

const TYPES: ReadonlyMap<string, keyof QuotaEntity> = new Map([
  ['user', 'user'],
  ['client-id', 'clientId'],
  ['ip', 'ip'],
]);

export const toKafkaEntity = (entity: QuotaEntity): EntityPart[] =>
  [...TYPES].flatMap(([entityType, field]) =>
    entity[field] === undefined ? [] : [{ entityType, entityName: entity[field] || null }],
  );

/** Refuses a type that does not exist, or stands twice. */
export function checkEntityTypes(
  parts: readonly Pick<EntityPart, 'entityType'>[],
): Refusal | undefined {
  const types = parts.map(({ entityType }) => entityType);
  const unknown = types.find((type) => !TYPES.has(type));
  if (unknown !== undefined) {
    const shown = JSON.stringify(unknown.slice(0, 100));
    return refuse('INVALID_REQUEST', `entity type ${shown} is not one of user, client-id, ip`);
  }
  if (new Set(types).size === types.length) return undefined;
  return refuse('INVALID_REQUEST', 'an entity type stands twice');
}

export function fromKafkaEntity(parts: readonly EntityPart[]): QuotaEntity | Refusal {
  if (parts.some(({ entityName }) => entityName === ''))
    return refuse('INVALID_REQUEST', 'the name of an entity is empty; null means the default');
  return (
    checkEntityTypes(parts) ??
    Object.fromEntries(parts.map((part) => [TYPES.get(part.entityType), part.entityName ?? '']))
  );
}
