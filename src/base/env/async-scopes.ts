import { AsyncLocalStorage } from 'node:async_hooks';

/**
 * Code of the application that the client runs and waits for: a handler, a hook, or the body of a
 * loop.
 */
export interface AsyncScope {
  readonly isOver: boolean;
  /** For the work of a member or worker: whether it was given up, so that it no longer counts. */
  readonly isAborted?: boolean;
  /** Identifies the call that is running, if its return would be committed even after `close`. */
  committingCall?(): unknown;
}

const storage = new AsyncLocalStorage<readonly AsyncScope[]>();
const NONE: readonly AsyncScope[] = [];

/** The scopes within which the current code runs, also after any number of `await`s. */
export const currentScopes = (): readonly AsyncScope[] => storage.getStore() ?? NONE;

/** Runs `work`, and all that it starts, within `scope`. */
export const runInScope = <T>(scope: AsyncScope, work: () => T): T =>
  storage.run(withScope(scope), work);

/** Runs `work` as one call whose return is committed even after `close`. */
export async function runCommitting<T>(work: () => T | Promise<T>): Promise<T> {
  const scope = {
    isOver: false,
    committingCall: (): unknown => (scope.isOver ? undefined : scope),
  };
  try {
    return await runInScope(scope, work);
  } finally {
    scope.isOver = true;
  }
}

/** The rest of the current async function runs within `scope`. */
export const enterScope = (scope: AsyncScope): void => storage.enterWith(withScope(scope));

function withScope(scope: AsyncScope): readonly AsyncScope[] {
  const outer = storage.getStore();
  // A function may run one loop after the other for ever.
  return outer === undefined ? [scope] : [...outer.filter(({ isOver }) => !isOver), scope];
}
