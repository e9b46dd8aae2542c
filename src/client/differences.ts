import { isDeepStrictEqual, types } from 'node:util';

/** A place where two values differ. */
export interface Difference {
  /** The path of the value, such as `.items[].price`. */
  readonly place: string;
  readonly was: unknown;
  readonly is: unknown;
}

/** Keeps the walks within the stack. What lies deeper counts as different. */
const MAX_DEPTH = 1_000;

/** Under Jest, `Object.prototype` of the application is not ours. */
export function isPlain(value: object): value is Record<string, unknown> {
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** A plain object, or an instance of a class that keeps its data in fields. */
export const hasFields = (value: unknown): value is Record<string, unknown> =>
  Object.prototype.toString.call(value) === '[object Object]';

/** A part of a value that JSON cannot store. */
export interface Loss {
  /** As in `Difference`. */
  readonly place: string;
  readonly kind: string;
}

/**
 * The first part of a value whose content JSON would lose. JSON's usual forms are no loss: what
 * `toJSON` gives, the fields of an instance, and no field for one that is undefined. A Buffer is a
 * loss, as nothing makes bytes of its `toJSON` again.
 */
// Hot path: it allocates only for a loss.
export function lostInJson(value: unknown, depth = 0): Loss | undefined {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return undefined;
  if (typeof value !== 'object') return Number.isFinite(value) ? undefined : lossOf(value);
  if (depth === MAX_DEPTH) return TOO_DEEP;
  if ('toJSON' in value && types.isDate(value))
    return Number.isNaN(value.getTime()) ? INVALID_DATE : undefined;
  if ('toJSON' in value && typeof value.toJSON === 'function') {
    if (ArrayBuffer.isView(value)) return lossOf(value);
    const json: unknown = value.toJSON();
    if (json !== value) return json === undefined ? undefined : lostInJson(json, depth + 1);
  }
  if (Array.isArray(value)) {
    for (const item of value) {
      const lost = lostInJson(item, depth + 1);
      if (lost !== undefined) return within('[]', lost);
    }
    return undefined;
  }
  if (!isPlain(value) && !hasOnlyPublicFields(value)) return lossOf(value);
  for (const name in value) {
    const field = value[name];
    const lost = field === undefined ? undefined : lostInJson(field, depth + 1);
    if (lost !== undefined && Object.hasOwn(value, name)) return within(stepTo(name), lost);
  }
  return undefined;
}

const hasOnlyPublicFields = (instance: object): instance is Record<string, unknown> =>
  hasFields(instance) &&
  Object.keys(instance).length > 0 &&
  !usesPrivateFields(instance.constructor);

const checkedClasses = new WeakMap<object, boolean>();

/** Only the source text of a class shows its private fields. */
function usesPrivateFields(type: unknown): boolean {
  if (typeof type !== 'function') return false;
  if (!checkedClasses.has(type))
    checkedClasses.set(
      type,
      /\bthis\.#[\w$]+(?![\w$(])/.test(`${type}`) || usesPrivateFields(Object.getPrototypeOf(type)),
    );
  return checkedClasses.get(type)!;
}

const lossOf = (value: unknown): Loss => ({ place: '', kind: kindOf(value) });
const INVALID_DATE: Loss = { place: '', kind: 'an invalid Date' };
const TOO_DEEP: Loss = {
  place: '',
  kind: `circular, or nested more than ${MAX_DEPTH} levels deep`,
};

const within = (step: string, lost: Loss): Loss =>
  lost === TOO_DEEP ? lost : { ...lost, place: `${step}${lost.place}` };

/** Whether two values are equal, and made only of what JSON reads back exactly. */
// Hot path: it allocates nothing.
export function isSamePlainJson(one: unknown, other: unknown, depth = 0): boolean {
  if (typeof one === 'string' || typeof one === 'boolean' || one === null) return one === other;
  if (typeof one !== 'object') return Number.isFinite(one) && one === other;
  if (typeof other !== 'object' || other === null || depth === MAX_DEPTH) return false;
  if (Array.isArray(one)) {
    if (!Array.isArray(other) || one.length !== other.length) return false;
    for (let at = 0; at < one.length; at++)
      if (!isSamePlainJson(one[at], other[at], depth + 1)) return false;
    return true;
  }
  if (!isPlain(one) || !isPlain(other)) return false;
  for (const name in one) if (!isSamePlainJson(one[name], other[name], depth + 1)) return false;
  for (const name in other) if (!Object.hasOwn(one, name)) return false;
  return true;
}

/** Copies the plain objects and lists of a value. One that is circular or too deep stays itself. */
export function plainCopy(value: unknown): unknown {
  const copy = copyOf(value, 0);
  return copy === TOO_DEEP ? value : copy;
}

function copyOf(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (depth === MAX_DEPTH) return TOO_DEEP;
  if (Array.isArray(value)) {
    const list = value.slice();
    for (let at = 0; at < list.length; at++) {
      list[at] = copyOf(list[at], depth + 1);
      if (list[at] === TOO_DEEP) return TOO_DEEP;
    }
    return list;
  }
  if (!isPlain(value)) return value;
  const fields = { ...value };
  for (const name in fields) {
    if (typeof fields[name] !== 'object') continue;
    fields[name] = copyOf(fields[name], depth + 1);
    if (fields[name] === TOO_DEEP) return TOO_DEEP;
  }
  return fields;
}

/** The places where two values differ. A missing field equals one that is undefined. */
export function differences(before: unknown, after: unknown): Difference[] {
  const found = new Map<string, Difference>();
  const path: (string | undefined)[] = [];
  /** The output of a schema may refer back to itself. */
  const compared = new Map<unknown, unknown>();
  const differ = (was: unknown, is: unknown): void => {
    const place = path.map((name) => (name === undefined ? '[]' : stepTo(name))).join('');
    found.set(`${place} ${kindOf(was)} ${kindOf(is)}`, { place, was, is });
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
