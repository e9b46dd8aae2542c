import { printable } from '../../base/model/printable.ts';
import { errorText } from '../../client/error-text.ts';
import type { Outcome } from '../../client/main.ts';
import type { Output } from './output.ts';

export function successes<T>(outcomes: readonly Outcome<T>[]): Omit<T, 'error'>[] {
  return outcomes
    .filter(({ error }) => error === undefined)
    .map(({ error: _, ...result }) => result);
}

/** Prints all errors but the last and throws that one, which then sets the exit code. */
export function throwIfAnyFailed(outcomes: readonly Outcome<unknown>[], errors: Output): void {
  const failures = outcomes.map(({ error }) => error).filter((error) => error !== undefined);
  for (const error of failures.slice(0, -1)) errors.tell(`varve: ${printable(errorText(error))}\n`);
  const last = failures.at(-1);
  if (last !== undefined) throw last;
}
