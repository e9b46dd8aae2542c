import { parseQuantity, timeUnits } from '../../base/model/units.ts';

/** Where a reader begins. */
export type StartPosition =
  | 'earliest'
  | 'latest'
  | { readonly offset: number }
  /** The first record of this time or later, in ms since 1970. */
  | { readonly timestampMs: number }
  /** A time relative to now, in ms. */
  | { readonly agoMs: number };

export const START_POSITION_FORMS =
  'earliest, latest, an offset, a time (2026-01-31T12:00:00Z, 1769860800000ms) or how long ago (-5m)';

/**
 * Reads what `--from` says: `earliest`, `latest`, an offset, a time as RFC 3339 or in milliseconds
 * with `ms` after them, or a duration ago. `undefined` if it is none of these.
 */
export function parseStartPosition(text: string): StartPosition | undefined {
  if (text === 'earliest' || text === 'latest') return text;
  if (/^\d+$/.test(text)) return safe(Number(text), (offset) => ({ offset }));
  if (/^\d+ms$/.test(text)) {
    return safe(Number(text.slice(0, -2)), (timestampMs) => ({ timestampMs }));
  }
  if (/^-\d+[a-z]+$/.test(text)) {
    const agoMs = parseQuantity(text.slice(1), timeUnits);
    return agoMs === undefined ? undefined : { agoMs };
  }
  return parseTime(text);
}

/** Converts a relative time to a timestamp, as the client has no relative positions. */
export const clientPosition = (
  position: StartPosition,
  nowMs: number,
): Exclude<StartPosition, { readonly agoMs: number }> =>
  typeof position === 'object' && 'agoMs' in position
    ? { timestampMs: Math.max(0, nowMs - position.agoMs) }
    : position;

function safe<T>(value: number, make: (value: number) => T): T | undefined {
  return Number.isSafeInteger(value) ? make(value) : undefined;
}

const rfc3339 =
  /^(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d:\d\d:\d\d)(\.\d+)? ?(?:[Zz]|([+-](?:[01]\d|2[0-3]))(?::?([0-5]\d))?)$/;

/** Reads a time as RFC 3339 has it. The offset may also be `+0100` or `+01`, as in ISO 8601. */
export function parseTime(text: string): { readonly timestampMs: number } | undefined {
  const match = rfc3339.exec(text);
  if (match === null) return undefined;
  const [, year, month, day, time, fraction = '', hours = '+00', minutes = '00'] = match;
  // A day that the month does not have would pass as one of the next month.
  if (Number(day) > new Date(Date.UTC(Number(year), Number(month), 0)).getUTCDate()) {
    return undefined;
  }
  const iso = `${year}-${month}-${day}T${time}${fraction.slice(0, 4)}${hours}:${minutes}`;
  const timestampMs = Date.parse(iso);
  // Times before 1970 are not timestamps of records.
  return timestampMs >= 0 ? { timestampMs } : undefined;
}
