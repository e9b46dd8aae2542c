import { MAX_CLIENT_ID } from '../../base/model/caller.ts';
import { canonicalAddress } from '../../base/model/hosts.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import { type AccessImage, entityKey, type QuotaKey } from '../metadata/access.ts';

/** Who uses a quota. */
export interface QuotaClient {
  readonly principal: string;
  readonly clientId: string;
  readonly host: string;
}

/** A bucket holds what its rate brings in this time. */
const BURST_MS = 1_000;
/** Clients choose their ids, so the buckets that were used longest ago are evicted. */
const MAX_BUCKETS = 100_000;
const DEFAULT = '';

interface Bucket {
  /** Below 0 it is a debt. */
  tokens: number;
  atMs: number;
}

/**
 * The token buckets of one broker. A request is never split, so it may leave a debt that its client
 * waits off.
 */
export class Quotas {
  readonly #buckets = new RecentMap<string, Bucket>(MAX_BUCKETS);

  /**
   * Takes `amount` from the client's bucket, and returns how many milliseconds the client has to
   * wait.
   */
  charge(
    access: AccessImage,
    client: QuotaClient,
    key: QuotaKey,
    amount: number,
    nowMs: number,
  ): number {
    if (access.quotas.size === 0) return 0;
    const quota = quotaOf(access, client, key);
    if (quota === undefined) return 0;
    const perMs = quota.rate / 1000;
    const full = perMs * BURST_MS;
    const name = `${key} ${quota.sharedBy}`;
    const bucket = this.#buckets.get(name) ?? { tokens: full, atMs: nowMs };
    this.#buckets.set(name, bucket);
    bucket.tokens = Math.min(full, bucket.tokens + (nowMs - bucket.atMs) * perMs) - amount;
    bucket.atMs = nowMs;
    return bucket.tokens >= 0 ? 0 : Math.min(Math.ceil(-bucket.tokens / perMs), 2 ** 31 - 1);
  }
}

/**
 * The most specific quota, in Kafka's order. A default gives each user, client id or address a
 * bucket of its own.
 */
export function quotaOf(
  { quotas }: AccessImage,
  client: QuotaClient,
  key: QuotaKey,
): { readonly rate: number; readonly sharedBy: string } | undefined {
  if (key === 'connection_creation_rate') {
    const ip = canonicalAddress(client.host) ?? client.host;
    const rateOf = (ip: string) => quotas.get(entityKey({ ip }))?.rates[key];
    const rate = rateOf(ip) ?? rateOf(DEFAULT);
    return rate === undefined ? undefined : { rate, sharedBy: ip };
  }
  const ownUser = client.principal.slice('User:'.length);
  const ownId = client.clientId.slice(0, MAX_CLIENT_ID);
  for (const user of [ownUser, DEFAULT, undefined])
    for (const clientId of [ownId, DEFAULT, undefined]) {
      const rate = quotas.get(entityKey({ user, clientId }))?.rates[key];
      if (rate === undefined) continue;
      const sharedBy = entityKey({
        user: user === undefined ? undefined : ownUser,
        clientId: clientId === undefined ? undefined : ownId,
      });
      return { rate, sharedBy };
    }
  return undefined;
}
