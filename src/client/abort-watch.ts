/** A call that its signal ends. */
export interface Abortable {
  end(reason: unknown): void;
}

/**
 * The calls of a signal share one listener: adding a listener takes time in proportion to their
 * number.
 */
const callsBySignal = new WeakMap<AbortSignal, Set<Abortable>>();

/** Ends the call when the signal aborts, or at once if it has. */
export function watchAbort(signal: AbortSignal, call: Abortable): void {
  const calls = callsBySignal.get(signal);
  if (signal.aborted) call.end(signal.reason);
  else if (calls !== undefined) calls.add(call);
  else {
    callsBySignal.set(signal, new Set([call]));
    signal.addEventListener('abort', endCalls, { once: true });
  }
}

export function unwatchAbort(signal: AbortSignal, call: Abortable): void {
  const calls = callsBySignal.get(signal);
  if (!calls?.delete(call) || calls.size > 0) return;
  callsBySignal.delete(signal);
  signal.removeEventListener('abort', endCalls);
}

function endCalls(this: AbortSignal): void {
  for (const call of callsBySignal.get(this) ?? []) call.end(this.reason);
}
