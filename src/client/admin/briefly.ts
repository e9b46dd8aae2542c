import { orError, VarveError } from '../errors.ts';

// For calls whose response may be missing. A broker that hangs must not hold up what the others can
// tell.

export const BRIEFLY: { readonly timeoutMs: number } = { timeoutMs: 3_000 };

/** Turns a failure of the cluster into `undefined`. */
export async function orNothing<T>(call: Promise<T>): Promise<T | undefined> {
  const result = await orError(call);
  return VarveError.is(result) ? undefined : result;
}
