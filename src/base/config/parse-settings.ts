import leven from 'leven';
import { type Setting, SettingError, type SettingGroup } from './setting.ts';

/** The text of a setting, and its origin: `varve.yaml:3:5`, a variable or a flag. */
export interface GivenSetting {
  /** The value, as it would stand in a file. */
  readonly text: string;
  /** An error about the value names this. */
  readonly origin: string;
}

/** Values by key. Plain text, as in a request, has no origin that errors could name. */
export type GivenSettings = ReadonlyMap<string, string | GivenSetting>;

/** A settings group, whatever the types of its values. */
export type AnySettingGroup = { readonly [name: string]: Setting<unknown> };

/**
 * Returns the frozen values of a group: the given ones, and defaults for the rest. It ignores keys
 * of other groups, which `checkUnknown` handles. Throws `SettingError` at the first invalid value.
 */
export function parseSettings<T>(group: SettingGroup<T>, given: GivenSettings): Readonly<T> {
  const values: Partial<T> = {};
  for (const name of Object.keys(group) as (keyof T)[]) {
    const declared = group[name];
    const found = given.get(declared.key);
    values[name] = found === undefined ? declared.default : parseGiven(declared, found);
  }
  return Object.freeze(values as T);
}

/**
 * The keys of a group in the order of their declaration. Keys in other units follow the main key.
 */
export const settingKeys = (group: AnySettingGroup): string[] =>
  Object.values(group).flatMap(({ key, inUnits }) =>
    inUnits ? [key, ...Object.keys(inUnits)] : key,
  );

/**
 * Throws `SettingError` for the first given key that no group declares. The error suggests the
 * nearest known key.
 */
export function checkUnknown(given: GivenSettings, groups: readonly AnySettingGroup[]): void {
  const known = groups.flatMap(settingKeys);
  for (const [key, value] of given) {
    if (known.includes(key)) continue;
    const origin = typeof value === 'string' ? undefined : value.origin;
    throw new SettingError(key, `there is no such setting${hintFor(key, known)}`, origin);
  }
}

/**
 * The end of an error message that suggests the nearest known key, or an empty text. Users who
 * follow the suggestion tend to keep the number, so it mentions a different unit.
 */
export function hintFor(key: string, known: readonly string[]): string {
  const nearest = counterpartOf(key, known) ?? nearestKey(key, known);
  if (nearest === undefined) return '';
  const unit = unitOf(nearest);
  const note = unit === undefined || unit === unitOf(key) ? '' : `, which is in ${unitNotes[unit]}`;
  return `, did you mean ${nearest}${note}`;
}

/** A broker's default for topics has `log.` before the topic's key, and may count hours or minutes. */
function counterpartOf(key: string, known: readonly string[]): string | undefined {
  const bare = key.replace(/^log\./, '');
  const inMs = bare.replace(/\.(hours|minutes)$/, '.ms');
  return [bare, `log.${bare}`, inMs].find((each) => known.includes(each));
}

const unitNotes: { readonly [unit: string]: string } = {
  ms: 'ms unless you give a unit: 168h, 7d',
  byte: 'bytes unless you give a unit: 10GiB',
  minute: 'minutes',
  hour: 'hours',
};

/** The unit at the end of a key, in the singular. */
function unitOf(key: string): string | undefined {
  const word = key.slice(key.lastIndexOf('.') + 1);
  const singular = word === 'ms' ? word : word.replace(/s$/, '');
  return Object.hasOwn(unitNotes, singular) ? singular : undefined;
}

/** The known key with the fewest edits from `key`, if they are few enough for a typing error. */
export function nearestKey(key: string, known: readonly string[]): string | undefined {
  let nearest: string | undefined;
  let best = Math.floor(key.length / 3) + 1;
  for (const candidate of known) {
    // This also limits the work, as a key from a client may have any length.
    if (Math.abs(key.length - candidate.length) >= best) continue;
    const distance = leven(key, candidate);
    if (distance < best) {
      best = distance;
      nearest = candidate;
    }
  }
  return nearest;
}

function parseGiven<T>(declared: Setting<T>, given: string | GivenSetting): T {
  if (typeof given === 'string') return declared.parse(given);
  try {
    return declared.parse(meant(declared.type, given.text));
  } catch (error) {
    if (!(error instanceof SettingError)) throw error;
    throw new SettingError(error.key, error.problem, given.origin);
  }
}

/**
 * Accepts common spellings in files and variables: quotes that come from an env file for
 * containers. Text settings stay as they are, as quotes may belong to them.
 */
function meant(type: string, text: string): string {
  if (type === 'text') return text;
  return text.trim().replace(/^(["'])(.*)\1$/, '$2');
}
