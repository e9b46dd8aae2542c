import { MAX_CLIENT_ID } from '../../../base/model/caller.ts';
import { canonicalAddress } from '../../../base/model/hosts.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import type * as messages from '../../../base/rpc/generated/varve/v1/access.ts';
import { entityKey, QUOTA_KEYS, type QuotaEntity, type QuotaKey } from '../../metadata/access.ts';
import type { ChangePlan } from '../change-plan.ts';
import { checkText, resultOf } from './access-checks.ts';

const MAX_QUOTAS = 50_000;

export function alterQuotas(
  plan: ChangePlan,
  changes: readonly messages.Quota[],
): messages.ItemResult[] {
  return changes.map(({ entity = {}, rates }) =>
    resultOf(checkEntity(entity) ?? checkRates(entity, rates) ?? alter(plan, entity, rates)),
  );
}

function alter(
  plan: ChangePlan,
  given: QuotaEntity,
  changes: readonly messages.QuotaRate[],
): Refusal | null {
  const entity = { ...given, ip: given.ip && canonicalAddress(given.ip) };
  const { quotas } = plan.image.access;
  const known = quotas.get(entityKey(entity));
  const rates = { ...known?.rates };
  for (const { key, value } of changes) {
    if (value === undefined) delete rates[key as QuotaKey];
    else rates[key as QuotaKey] = value;
  }
  if (known === undefined && quotas.size >= MAX_QUOTAS)
    return refuse('POLICY_VIOLATION', `a cluster has at most ${MAX_QUOTAS} quotas; use a default`);
  return plan.add([{ type: 'quota', entity, rates }]);
}

export function checkEntity({ user, clientId, ip }: QuotaEntity): Refusal | null {
  if ((ip === undefined) === (user === undefined && clientId === undefined))
    return invalid('a quota is for a user, a client id, both of them, or else for an IP address');
  if (ip && canonicalAddress(ip) === undefined)
    return invalid(`${JSON.stringify(ip.slice(0, 100))} is not an IP address`);
  if (clientId && clientId.length > MAX_CLIENT_ID)
    return invalid(`the client id of a quota has at most ${MAX_CLIENT_ID} characters`);
  return (
    (user ? checkText('user', user) : null) ?? (clientId ? checkText('client id', clientId) : null)
  );
}

function checkRates({ ip }: QuotaEntity, rates: readonly messages.QuotaRate[]): Refusal | null {
  if (new Set(rates.map(({ key }) => key)).size < rates.length)
    return invalid('a rate stands twice in the change of a quota');
  for (const { key, value } of rates) {
    if (!QUOTA_KEYS.includes(key as QuotaKey))
      return invalid(
        `there is no quota ${JSON.stringify(key.slice(0, 100))}; there are ${QUOTA_KEYS.join(', ')}`,
      );
    if ((key === 'connection_creation_rate') !== (ip !== undefined))
      return invalid(
        `${key} is a quota of ${ip === undefined ? 'IP addresses' : 'users and client ids'}`,
      );
    if (value !== undefined && !(value > 0 && Number.isFinite(value)))
      return invalid(`${key} must be a number above 0, not ${value}`);
  }
  return null;
}

const invalid = (detail: string): Refusal => refuse('INVALID_REQUEST', detail);
