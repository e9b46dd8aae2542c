import { isDeepStrictEqual, types } from 'node:util';

/** A place where two values differ. */
export interface Difference {
  /**
   * The path of the value, such as `.items[].price`. It has no index, so all items of a list share
   * one warning.
   */
  readonly place: string;
  readonly was: unknown;
  readonly is: unknown;
}

/** Keeps the walks within the stack. What lies deeper counts as different. */
const MAX_DEPTH = 1_000;
const MAX_DIFFERENCES = 100;

/** Under Jest, `Object.prototype` of the application is not ours. */
export function isPlain(value: object): value is Record<string, unknown> {
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** A plain object, or an instance of a class that keeps its data in fields. */
const hasFields = (value: unknown): value is Record<string, unknown> =>
  Object.prototype.toString.call(value) === '[object Object]';

/** Whether JSON's form of an object is the usual one: its fields, or what its `toJSON` gives. */
export function hasJsonForm(value: unknown): boolean {
  if (types.isDate(value)) return !Number.isNaN(value.getTime());
  return hasFields(value) || typeof Object(value).toJSON === 'function';
}

/**
 * Whether JSON reads a value back as it is.
 *
 * @param allows that an undefined field goes missing; with `forms`, also the form of `hasJsonForm`
 */
// Hot path: it allocates nothing.
export function survivesJson(
  value: unknown,
  allows: 'nothing' | 'missing' | 'forms',
  depth = 0,
): boolean {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true;
  if (typeof value !== 'object') return Number.isFinite(value);
  if (depth === MAX_DEPTH) return false;
  const allowsForms = allows === 'forms';
  if ('toJSON' in value && typeof value.toJSON === 'function')
    return allowsForms && hasJsonForm(value);
  if (Array.isArray(value)) {
    for (const item of value) if (!survivesJson(item, allows, depth + 1)) return false;
    return true;
  }
  if (!isPlain(value) && !(allowsForms && hasFields(value))) return false;
  for (const name in value) {
    const field = value[name];
    if (field === undefined && allows !== 'nothing') continue;
    if (!survivesJson(field, allows, depth + 1)) return false;
  }
  return true;
}

/** The first places where two values differ. A missing field equals one that is undefined. */
export function differences(before: unknown, after: unknown): Difference[] {
  const found = new Map<string, Difference>();
  const path: (string | undefined)[] = [];
  /** The output of a schema may refer back to itself. */
  const compared = new Map<unknown, unknown>();
  const differ = (was: unknown, is: unknown): void => {
    const place = path.map((name) => (name === undefined ? '[]' : stepTo(name))).join('');
    const id = `${place} ${kindOf(was)} ${kindOf(is)}`;
    if (found.size < MAX_DIFFERENCES) found.set(id, { place, was, is });
  };
  const descend = (name: string | undefined, was: unknown, is: unknown): void => {
    path.push(name);
    compare(was, is);
    path.pop();
  };
  function compare(was: unknown, is: unknown): void {
    if (was === is || (compared.has(was) && compared.get(was) === is)) return;
    if (typeof was === 'object' && was !== null) compared.set(was, is);
    if (path.length === MAX_DEPTH) differ(was, is);
    else if (Array.isArray(was) && Array.isArray(is) && was.length === is.length) {
      for (let at = 0; at < was.length; at++) descend(undefined, was[at], is[at]);
    } else if (hasFields(was) && hasFields(is)) {
      if (kindOf(was) !== kindOf(is)) differ(was, is);
      for (const name of Object.keys(was)) descend(name, was[name], ownField(is, name));
      for (const name of Object.keys(is))
        if (!Object.hasOwn(was, name)) descend(name, undefined, is[name]);
    } else if (!isDeepStrictEqual(was, is)) differ(was, is);
  }
  compare(before, after);
  return [...found.values()];
}

const ownField = (object: Record<string, unknown>, name: string): unknown =>
  Object.hasOwn(object, name) ? object[name] : undefined;

/** The step to a field, as an application would write it. */
export const stepTo = (name: string): string =>
  /^[a-z_$][\w$]*$/i.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;

/**
 * Describes the type of a value, such as `a Map` or `NaN`. It never shows the data, which may be
 * personal.
 */
export function kindOf(value: unknown): string {
  if (value === null || value === undefined) return `${value}`;
  if (typeof value === 'number' && !Number.isFinite(value)) return `${value}`;
  if (typeof value !== 'object') return `a ${typeof value}`;
  if (Array.isArray(value)) return 'a list';
  if (isPlain(value)) return 'a plain object';
  const name = value.constructor?.name || 'object of a class';
  return `${/^[aeio]/i.test(name) ? 'an' : 'a'} ${name}`;
}
