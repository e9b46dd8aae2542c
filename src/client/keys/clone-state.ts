import { types } from 'node:util';
import { argumentError } from '../errors.ts';

/** A deep copy of plain data. Unlike `structuredClone`, it refuses an instance of a class instead of dropping its methods. */
export function cloneState<T>(state: T): T {
  return (typeof state === 'object' && state !== null ? cloneObject(state) : state) as T;
}

function cloneObject(state: object): unknown {
  if (Array.isArray(state)) return state.map(cloneState);
  const prototype: object | null = Object.getPrototypeOf(state);
  // Under Jest, `Object.prototype` of the program is not ours.
  if (prototype === null || Object.getPrototypeOf(prototype) === null) {
    const copy: Record<string, unknown> =
      prototype === null ? Object.assign(Object.create(null), state) : { ...state };
    for (const key of Object.keys(copy)) copy[key] = cloneState(copy[key]);
    return copy;
  }
  if (types.isMap(state)) return new Map(Array.from(state, cloneState));
  if (types.isSet(state)) return new Set(Array.from(state, cloneState));
  if (types.isDate(state)) return new Date(state.getTime());
  if (Buffer.isBuffer(state)) return Buffer.from(state);
  if (types.isTypedArray(state)) return state.slice();
  if (types.isRegExp(state)) return new RegExp(state);
  throw argumentError(
    `the state of an entity has an instance of ${state.constructor?.name}, which cannot be copied; use plain data, or give the option \`clone\``,
  );
}
