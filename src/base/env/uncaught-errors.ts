/** Tells of the errors that an application has not caught, and changes nothing about them. */
export interface UncaughtErrors {
  /**
   * The listener runs before the application's own, in the async context of the error. Returns the
   * function that removes it.
   */
  watch(listener: (error: unknown) => void): () => void;
}

const listeners = new Set<(error: unknown) => void>();

function tell(error: unknown): void {
  for (const listener of listeners) listener(error);
}

/**
 * Node has no monitor for rejections, and any listener keeps them from ending the process. So this
 * one is there only while the application has one, too.
 */
function follow(hasOthers: boolean): void {
  const isThere = process.listeners('unhandledRejection').includes(tell);
  if (hasOthers && !isThere) process.prependListener('unhandledRejection', tell);
  if (!hasOthers && isThere) process.off('unhandledRejection', tell);
}

/** Marks the listener, as a process may have loaded several copies of this package. */
const IS_OURS = Symbol.for('varve.uncaughtErrors');
Object.assign(tell, { [IS_OURS]: true });

const hasOthers = (): boolean =>
  process.listeners('unhandledRejection').some((each) => !(IS_OURS in each));

function onAdded(event: string | symbol, listener: object): void {
  if (event === 'unhandledRejection' && !(IS_OURS in listener)) follow(true);
}

function onRemoved(event: string | symbol): void {
  if (event === 'unhandledRejection' && !hasOthers()) follow(false);
}

export const uncaughtErrors: UncaughtErrors = {
  watch(listener) {
    const events: NodeJS.EventEmitter = process;
    const toggle = (how: 'on' | 'off'): void => {
      events[how]('uncaughtExceptionMonitor', tell);
      events[how]('newListener', onAdded);
      events[how]('removeListener', onRemoved);
      follow(how === 'on' && hasOthers());
    };
    if (listeners.size === 0) toggle('on');
    listeners.add(listener);
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) toggle('off');
    };
  },
};
