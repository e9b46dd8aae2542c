import type { Env } from '../base/env/ports.ts';
import { onceEvery } from '../base/telemetry/once-every.ts';
import { handled, isPromise } from './is-promise.ts';
import type { Decoder } from './serializer.ts';
import type { ClientLogger } from './warnings.ts';

export const SLOW_DECODE_MS = 10_000;
export const SLOW_DECODE =
  'a deserializer has not finished, and its reader waits; give it a timeout';

/**
 * A decoder that warns if its promise stays pending. It sets no timeout, as only the application
 * knows how long a healthy one may take.
 */
export function watchedDecoder(
  decode: Decoder,
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  logger: ClientLogger,
  subject: Record<string, string> = {},
): Decoder {
  const mayWarn = onceEvery(SLOW_DECODE_MS, clock);
  const warn = (): void => {
    if (mayWarn(SLOW_DECODE)) logger.warn(subject, SLOW_DECODE);
  };
  return (bytes) => {
    const decoded = decode(bytes);
    if (!isPromise(decoded)) return decoded;
    const timer = timers.after(SLOW_DECODE_MS, warn);
    timer.unref();
    return handled(Promise.resolve(decoded).finally(() => timer.cancel()));
  };
}
