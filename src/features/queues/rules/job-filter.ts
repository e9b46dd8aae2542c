import type { TopicPartition } from '../../../base/model/ids.ts';
import type { QueueFilter } from '../../../base/model/queue-filter.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import type { RecordHeader } from '../../../core/records/record.ts';

/** What a filter looks at. It reads the headers only if it has to. */
export interface Routed {
  readonly key: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

/** An erase marker lacks the headers of the events that it erases, so only its key counts. */
export type Matcher = (record: Routed, isMarker?: boolean) => boolean;

/** Undefined for a filter that takes every record. */
export function matcherOf({ keys, headers }: QueueFilter): Matcher | undefined {
  if (keys.length === 0 && headers.length === 0) return undefined;
  const patterns = keys.map(partsOf);
  const wanted = headers.map(({ name, values }) => ({ name, values: values.map(utf8) }));
  const hasKey = (bytes: Uint8Array | null): boolean => {
    const key = bytes && bufferOf(bytes);
    return key !== null && patterns.some((parts) => matches(parts, key));
  };
  const hasHeaders = (given: readonly RecordHeader[]): boolean =>
    wanted.every(({ name, values }) =>
      given.some(
        ({ key, value }) =>
          key === name &&
          value &&
          values.some((each) => each.length === value.length && hasAt(value, each, 0)),
      ),
    );
  return (record, isMarker) =>
    (patterns.length === 0 || hasKey(record.key)) &&
    (wanted.length === 0 || isMarker || hasHeaders(record.headers));
}

export type JobMatcher = (record: Routed, offset: number, isMarker?: boolean) => boolean;

/** Applies all filters of a queue in one partition. Undefined if every record is a job. */
export function jobMatcherOf(
  { filter, formerFilters = [] }: Pick<QueueImage, 'filter' | 'formerFilters'>,
  { topic, partition }: TopicPartition,
): JobMatcher | undefined {
  const current = matcherOf(filter);
  if (current === undefined) return undefined;
  const former = formerFilters.map(({ filter, ends }) => ({
    takes: matcherOf(filter) ?? (() => true),
    end: ends
      ? (ends.find((each) => each.topic === topic && each.partition === partition)?.offset ?? 0)
      : Number.POSITIVE_INFINITY,
  }));
  return (record, offset, isMarker) =>
    current(record, isMarker) ||
    // Workers still have what they made of the events of former filters.
    former.some(({ takes, end }) => (offset < end || isMarker) && takes(record, isMarker));
}

/**
 * The texts between the wildcards of a pattern. A backslash makes a `*` or a backslash stand for
 * itself.
 */
function partsOf(pattern: string): Buffer[] {
  const parts = [''];
  for (const [token, escaped] of pattern.matchAll(/\\([*\\])|./gsu)) {
    if (token === '*') parts.push('');
    else parts[parts.length - 1] += escaped ?? token;
  }
  return parts.map(utf8);
}

/** The first place of each part is as good as any later one, so nothing is tried twice. */
function matches(parts: readonly Buffer[], key: Buffer): boolean {
  const first = parts[0]!;
  if (parts.length === 1) return key.length === first.length && hasAt(key, first, 0);
  const last = parts.at(-1)!;
  const end = key.length - last.length;
  if (end < first.length || !hasAt(key, first, 0) || !hasAt(key, last, end)) return false;
  let at = first.length;
  for (let i = 1; i < parts.length - 1; i++) {
    const found = key.indexOf(parts[i]!, at);
    if (found < 0) return false;
    at = found + parts[i]!.length;
  }
  return at <= end;
}

/** Most keys differ in their first bytes, and a call of native code would cost more than those. */
function hasAt(key: Uint8Array, part: Uint8Array, at: number): boolean {
  for (let i = 0; i < part.length; i++) if (key[at + i] !== part[i]) return false;
  return true;
}

const utf8 = (text: string): Buffer => Buffer.from(text);
const bufferOf = ({ buffer, byteOffset, length }: Uint8Array): Buffer =>
  Buffer.from(buffer, byteOffset, length);
