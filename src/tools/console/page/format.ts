import { printable } from '../../../base/model/printable.ts';
import { byteUnits, describeQuantity, timeUnits } from '../../../base/model/units.ts';

export const UNKNOWN = '–';

const exact = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });
const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const NAMED_MAX = 3;
const AGE_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

/** The client says -1 for a number that it does not know. */
export const count = (value: number | null): string =>
  value === null || value < 0 ? UNKNOWN : exact.format(value);

export const compact = (value: number): string => short.format(value);

export const rate = (value: number | null): string =>
  value === null ? UNKNOWN : `${exact.format(Number(value.toFixed(value < 10 ? 1 : 0)))}/s`;

export function size(bytes: number | null): string {
  if (bytes === null) return UNKNOWN;
  const power = Math.floor(Math.log2(Math.max(1, bytes)) / 10);
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${UNITS[power]}`;
}

export const byteRate = (value: number | null): string =>
  value === null ? UNKNOWN : `${size(value)}/s`;

/** Marks a total that lacks some partitions. */
export const atLeast = (text: string, { missing }: { readonly missing: number }): string =>
  missing > 0 && text !== UNKNOWN ? `≥ ${text}` : text;

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** A page can show tabs and line ends. */
export const visible = (text: string): string => text.replace(/[^\t\n\r]+/g, printable);

export const someOf = (names: readonly string[]): string =>
  names.slice(0, NAMED_MAX).join(', ') +
  (names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '');

/** An exact duration, in the largest unit that divides it. */
export const duration = (ms: number): string => describeQuantity(ms, timeUnits);

/**
 * A rough duration, in whole units. A clock that is ahead of the browser's gives no negative one.
 */
export function age(ms: number): string {
  const [unit, factor] = AGE_UNITS.find(([, each]) => ms >= 2 * each) ?? ['s', 1000];
  return `${count(Math.max(0, Math.floor(ms / factor)))} ${unit}`;
}

/** A large duration or size as people say it, `7 d`; empty for other settings. */
export function inUnits(name: string, value: string): string {
  const kind = /\.(ms|bytes)$/.exec(name)?.[1];
  if (kind === undefined || !/^\d{4,15}$/.test(value)) return '';
  return describeQuantity(Number(value), kind === 'ms' ? timeUnits : byteUnits);
}

/** The browser's zone at a time: `UTC`, `UTC+05:30`. */
export function zone(ms: number): string {
  const minutes = -new Date(ms).getTimezoneOffset();
  if (minutes === 0) return 'UTC';
  return `UTC${minutes < 0 ? '-' : '+'}${new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16)}`;
}

/** `2026-01-31 12:00:00.000 UTC+01:00`. A producer may send any number as a time. */
export function time(ms: number): string {
  if (ms < 0) return UNKNOWN;
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return Number.isNaN(local.getTime())
    ? `${ms} ms`
    : `${local.toISOString().replace('T', ' ').slice(0, -1)} ${zone(ms)}`;
}

export const timeInSeconds = (ms: number): string => time(ms).replace(/\.\d+/, '');
