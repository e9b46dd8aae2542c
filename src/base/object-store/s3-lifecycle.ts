import { unescape as percentDecoded } from 'node:querystring';
import type { HttpResponse } from '../env/http-request.ts';
import { elements, field } from './s3-xml.ts';
import type { Expiry } from './store.ts';

/** S3 allows 1,000 rules, so this leaves 8 KiB for each. */
export const MAX_LIFECYCLE_BYTES: number = 8 * 1024 * 1024;
const DAY_MS = 86_400_000;
/** The range of `Date`. A rule for two billion days is a way to say never. */
const LAST_DATE_MS = 8.64e15;
/** The actions that delete current objects. The second is MinIO's. */
const ACTIONS = ['Expiration', 'AllVersionsExpiration'];

type ObjectHeaders = HttpResponse['headers'];

/** A lifecycle rule that deletes current objects. Limits that it does not set are infinite. */
export interface ExpiryRule {
  readonly id: string;
  readonly prefix: string;
  readonly hasTags: boolean;
  readonly aboveBytes: number;
  readonly belowBytes: number;
  readonly days: number;
  readonly dateMs: number;
}

/** Undefined unless the text is a lifecycle configuration in S3's format. */
export function parseExpiryRules(xml: string): ExpiryRule[] | undefined {
  const rules = elements(xml, 'Rule');
  if (!xml.includes('<LifecycleConfiguration') || rules.some((rule) => !field(rule, 'Status')))
    return undefined;
  return rules
    .filter((rule) => field(rule, 'Status') !== 'Disabled')
    .flatMap((rule) =>
      ACTIONS.flatMap((name) => elements(rule, name)[0] ?? []).map((action) => ({
        id: field(rule, 'ID') ?? '',
        prefix: field(rule, 'Prefix') ?? '',
        hasTags: Boolean(field(rule, 'Key')),
        aboveBytes: Number(field(rule, 'ObjectSizeGreaterThan')) || -Infinity,
        belowBytes: limit(Number(field(rule, 'ObjectSizeLessThan'))),
        days: limit(Number(field(action, 'Days'))),
        dateMs: limit(Date.parse(field(action, 'Date') ?? '')),
      })),
    )
    .filter(({ days, dateMs }) => Number.isFinite(Math.min(days, dateMs)));
}

/** A missing value, or a zero in its place, sets no limit. */
const limit = (value: number): number => (value > 0 ? value : Infinity);

/** The earliest expiry of an object, by rules whose prefix it has. */
export function expiryByRules(
  rules: readonly ExpiryRule[],
  headers: ObjectHeaders,
): Expiry | undefined {
  const bytes = Number(headers['content-length']);
  const modifiedMs = Date.parse(headers['last-modified'] ?? headers.date ?? '') || 0;
  // S3 rounds up to the next midnight of UTC.
  const midnightMs = Math.ceil(modifiedMs / DAY_MS) * DAY_MS;
  // Varve sets no tags, but others may. Reading them would need one more permission.
  const announced = announcedExpiry(headers)?.rule;
  return rules
    .filter(({ aboveBytes, belowBytes }) => !(bytes <= aboveBytes || bytes >= belowBytes))
    .filter(({ hasTags, id }) => !hasTags || id === announced)
    .map(({ id, days, dateMs }) => ({
      atMs: Math.min(dateMs, midnightMs + days * DAY_MS),
      rule: id,
    }))
    .filter(({ atMs }) => atMs <= LAST_DATE_MS)
    .sort((a, b) => a.atMs - b.atMs)[0];
}

/**
 * What `x-amz-expiration` says. With versioning, Ceph 16 gives the rule for noncurrent versions
 * there, and not the one that deletes the object. So it counts only where the rules cannot be read.
 */
export function announcedExpiry(headers: ObjectHeaders): Expiry | undefined {
  const header = `${headers['x-amz-expiration']}`;
  // A directory bucket sends `NotImplemented`. Amazon encodes the rule's id, and MinIO does not.
  const atMs = Date.parse(/expiry-date="([^"]+)"/.exec(header)?.[1] ?? '');
  const rule = percentDecoded(/rule-id="([^"]{0,255})/.exec(header)?.[1] ?? '');
  return Number.isNaN(atMs) ? undefined : { atMs, rule };
}
