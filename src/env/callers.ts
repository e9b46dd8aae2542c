import { AsyncLocalStorage } from 'node:async_hooks';

/**
 * Code of the program that the client runs and waits for: a handler, a hook, or the body of a loop.
 */
export interface Caller {
  readonly isOver: boolean;
}

const storage = new AsyncLocalStorage<readonly Caller[]>();
const NONE: readonly Caller[] = [];

/** The callers within which the current code runs, also after any number of `await`s. */
export const currentCallers = (): readonly Caller[] => storage.getStore() ?? NONE;

/** Runs `work`, and all that it starts, within `caller`. */
export const runAs = <T>(caller: Caller, work: () => T): T => storage.run(withCaller(caller), work);

/** The rest of the current async function runs within `caller`. */
export const continueAs = (caller: Caller): void => storage.enterWith(withCaller(caller));

/** Node 22 follows only promises that are made after the first use of the storage. */
export const followPromises = (): void => storage.run([], () => {});

function withCaller(caller: Caller): readonly Caller[] {
  const outer = storage.getStore();
  // A function may run one loop after the other for ever.
  return outer === undefined ? [caller] : [...outer.filter(({ isOver }) => !isOver), caller];
}
