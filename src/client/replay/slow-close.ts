import { orAbort } from '../../base/env/abortable.ts';
import type { Timers } from '../../base/env/ports.ts';
import type { ClientLogger } from '../warnings.ts';

const WARN_AFTER_MS = 10_000;
const WARNING =
  "`close` still waits for the projection's handler or store; give `close` a signal to limit that";

/** A projection's `close` has no timeout, so a handler that hangs must not go unnoticed. */
export function awaitEnd(
  ended: Promise<void>,
  signal: AbortSignal | undefined,
  { timers, logger }: { readonly timers: Timers; readonly logger: ClientLogger },
): Promise<void> {
  const timer = timers.after(WARN_AFTER_MS, () => logger.warn({}, WARNING));
  timer.unref();
  return orAbort(ended, signal).finally(() => timer.cancel());
}
