import { secondsMistake } from '../../base/codec/schedule-input.ts';
import type { LoadOptions } from '../api/entity.ts';
import type { Version } from '../api/keys.ts';
import type { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import { onlyKnown, wholeNumber } from '../options.ts';
import { type Key, shownKey } from './key-codec.ts';
import { type KeyedTopic, PAGE_EVENTS, type Page } from './keyed-topic.ts';

type AsOf = NonNullable<LoadOptions['asOf']>;

export function checkedAsOf(asOf: AsOf): AsOf {
  const names = Object.keys(Object(asOf));
  if (typeof asOf !== 'object' || names.length !== 1)
    throw argumentError('`asOf` must be either { version } or { timestampMs }');
  onlyKnown<object>('`asOf`', asOf, { version: true, timestampMs: true });
  if ('timestampMs' in asOf) {
    const timestampMs = wholeNumber('asOf.timestampMs', asOf.timestampMs, { min: 0 });
    const mistake = secondsMistake('asOf.timestampMs', timestampMs);
    if (mistake !== undefined) throw argumentError(mistake);
    return { timestampMs };
  }
  const { version } = asOf;
  // A read names the offset that follows the version.
  const range = { min: 0, max: Number.MAX_SAFE_INTEGER - 1 };
  return { version: version === 'none' ? version : wholeNumber('asOf.version', version, range) };
}

/**
 * The version that a key had. For a time, it is that of the newest event that is not later. Leaders'
 * clocks may go back, so the search begins at the end: a state never lacks an event of its past.
 */
export async function pastVersion(
  topic: KeyedTopic,
  key: Key,
  { asOf, stale }: { readonly asOf: AsOf; readonly stale: boolean },
  deadline: Deadline,
): Promise<Version> {
  if ('version' in asOf) {
    const { version } = asOf;
    if (version === 'none') return version;
    const query = { before: version + 1, backwards: true, limit: 1, stale };
    const page = await topic.read(key, query, deadline);
    requireUnerased(topic, key, version, page);
    if ((page.records[0]?.offset ?? page.erasedVersion) === version) return version;
    throw new VarveError(
      'OFFSET_OUT_OF_RANGE',
      `key ${shownKey(key)} of ${topic.name} has no version ${version}; a version is the \`offset\` of one of its events, as \`read\` gives it, and not their count`,
    );
  }
  for (let before: number | undefined, limit = 4; ; limit = Math.min(4 * limit, PAGE_EVENTS)) {
    const page = await topic.read(key, { before, backwards: true, limit, stale }, deadline);
    const found = page.records.find(({ timestampMs }) => timestampMs <= asOf.timestampMs);
    if (found !== undefined) return found.offset;
    if (!page.more) {
      requireUnerased(topic, key, 'none', page);
      return 'none';
    }
    before = page.records.at(-1)!.offset;
  }
}

/** Without this error, the initial state would pass for the one that the key had. */
export function requireUnerased(topic: KeyedTopic, key: Key, version: Version, now: Page): void {
  const { erasedVersion = -1 } = now;
  if (erasedVersion <= (version === 'none' ? -1 : version)) return;
  throw new VarveError(
    'VERSION_CONFLICT',
    `key ${shownKey(key)} of ${topic.name} was erased at version ${erasedVersion}, so only its states from there on are known`,
    { conflicts: [{ key: key.given, expected: version, actual: now.version! }] },
  );
}
