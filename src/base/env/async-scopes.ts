import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';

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
  storage.run(withScope(scope, storage.getStore()), work);

/** Like `runInScope`, for many calls from the current context. Each costs less than half. */
export function scopeRunner(): typeof runInScope {
  const [context, outer] = [new AsyncResource('varve'), storage.getStore()];
  const enter = <T>(scope: AsyncScope, work: () => T): T => {
    storage.enterWith(withScope(scope, outer));
    return work();
  };
  return (scope, work) => context.runInAsyncScope(enter, undefined, scope, work) as never;
}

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
export const enterScope = (scope: AsyncScope): void =>
  storage.enterWith(withScope(scope, storage.getStore()));

function withScope(scope: AsyncScope, outer: readonly AsyncScope[] | undefined): AsyncScope[] {
  // A function may run one loop after the other for ever.
  return outer === undefined ? [scope] : [...outer.filter(({ isOver }) => !isOver), scope];
}
