import { VarveError } from '../errors.ts';

// For calls whose response may be missing. A broker that hangs must not hold up what the others can
// tell.

export const BRIEFLY: { readonly timeoutMs: number } = { timeoutMs: 3_000 };

/**
 * Turns a failure of the cluster into `undefined`. A bug, or the reason of an aborted signal, stays
 * an exception.
 */
export async function orNothing<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (VarveError.is(error)) return undefined;
    throw error;
  }
}
