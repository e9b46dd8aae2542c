import { types } from 'node:util';
import { isPlain } from '../differences.ts';
import { argumentError } from '../errors.ts';

/**
 * A deep copy of plain data, in which an object that occurs twice is still one object. Unlike
 * `structuredClone`, it refuses an instance of a class instead of dropping its methods.
 */
export const cloneState = <T>(state: T): T => new Copier().copy(state) as T;

/**
 * `cloneState` for states that do not change once they were copied. If the first copy has found only
 * a tree of lists and objects with plain fields, the next ones need none of its checks.
 */
export function repeatedCloner(): <T>(state: T) => T {
  const trees = new WeakSet<object>();
  return <T>(state: T): T => {
    if (typeof state !== 'object' || state === null) return state;
    if (trees.has(state)) return copyOfTree(state) as T;
    const copier = new Copier();
    const copy = copier.copy(state);
    if (copier.isTree) trees.add(state);
    return copy as T;
  };
}

function copyOfTree(value: object): object {
  // `apply` may have put in an object that the application still changes.
  if (!isOrdinary(value)) return cloneState(value);
  if (Array.isArray(value)) {
    const list = value.slice();
    for (let at = 0; at < list.length; at++)
      if (typeof list[at] === 'object' && list[at] !== null) list[at] = copyOfTree(list[at]);
    return list;
  }
  const fields: Record<string, unknown> = { ...value };
  for (const name in fields) {
    const field = fields[name];
    if (typeof field === 'object' && field !== null) fields[name] = copyOfTree(field);
  }
  return fields;
}

class Copier {
  /** It has met only lists and ordinary objects without getters, and each only once. */
  isTree = true;
  readonly #copies = new Map<object, object>();

  copy(value: unknown): unknown {
    if (typeof value !== 'object' || value === null) return value;
    const known = this.#copies.get(value);
    this.isTree &&= known === undefined && isOrdinary(value);
    if (known !== undefined) return known;
    const copy = shallowCopy(value);
    this.#copies.set(value, copy);
    this.#fill(copy, value);
    return copy;
  }

  #fill(copy: object, value: object): void {
    if (Array.isArray(copy)) {
      for (let at = 0; at < copy.length; at++) copy[at] = this.copy(copy[at]);
    } else if (isPlain(copy)) {
      for (const key of Object.getOwnPropertyNames(value)) {
        const field = Object.getOwnPropertyDescriptor(value, key)!;
        if (!('value' in field)) {
          // A getter stays one. Its value would not follow the changes of the copy.
          Object.defineProperty(copy, key, field);
          this.isTree = false;
        } else if (field.enumerable && typeof field.value === 'object')
          copy[key] = this.copy(field.value);
      }
    } else if (types.isMap(value)) {
      for (const [key, item] of value)
        (copy as Map<unknown, unknown>).set(this.copy(key), this.copy(item));
    } else if (types.isSet(value)) {
      for (const item of value) (copy as Set<unknown>).add(this.copy(item));
    }
  }
}

const isOrdinary = (value: object): boolean =>
  Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;

/** A map or a set is still empty. */
function shallowCopy(value: object): object {
  if (Array.isArray(value)) return value.slice();
  if (Object.getPrototypeOf(value) === null) return Object.assign(Object.create(null), value);
  if (isPlain(value)) return { ...value };
  if (types.isMap(value)) return new Map();
  if (types.isSet(value)) return new Set();
  if (types.isDate(value)) return new Date(value.getTime());
  if (Buffer.isBuffer(value)) return Buffer.from(value);
  if (types.isTypedArray(value)) return value.slice();
  if (types.isRegExp(value)) return new RegExp(value);
  throw argumentError(
    `the state of an entity has an instance of ${value.constructor?.name}, which cannot be copied; use plain data, or give the option \`clone\``,
  );
}
