import { argumentError } from './errors.ts';

/**
 * The state after `apply` has returned `next`. Nothing means that it has changed an object in place.
 * If the state began as `undefined`, it could also mean that the state is gone, so that fails.
 */
export function appliedState<State>(before: State, next: unknown, initial: State): State {
  if (isByProduct(before, next))
    throw argumentError(
      `\`apply\` returned ${typeof next === 'object' ? 'a part of its state' : next}, as \`(state, event) => state.push(event)\` would; return the new state, or nothing`,
    );
  if (next !== undefined) return next as State;
  if (initial === undefined) {
    if (before === undefined) return before;
    throw argumentError(
      '`apply` returned nothing, which with `initial: undefined` could mean no change or no state; use `initial: null`, and return `null` for no state',
    );
  }
  if (typeof before === 'object' && before !== null) return before;
  throw argumentError(
    `\`apply\` returned nothing for the state ${String(before)}, which it cannot change in place; return the new state`,
  );
}

/** What an arrow function without braces returns when it changes an object in place. */
function isByProduct(before: unknown, next: unknown): boolean {
  if (next === before || typeof before !== 'object' || before === null) return false;
  if (typeof next === 'number' || typeof next === 'boolean') return true;
  return (next instanceof Map || next instanceof Set) && Object.values(before).includes(next);
}
