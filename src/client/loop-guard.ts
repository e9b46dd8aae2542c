import { currentScopes } from '../env/async-scopes.ts';
import type { Logger } from '../telemetry/logger.ts';
import { closedError } from './errors.ts';

const WARNING =
  'a loop has ended with its client while its handler still runs; close the consumer or worker first, or its unfinished work may count as done';

/**
 * Loops end without an error when their client closes. A handler that has started one would then
 * return as if it had done its work. Call this where a loop starts, and call the result if the
 * client cuts it short.
 */
export function loopGuard(logger: Logger): () => void {
  const scopes = currentScopes();
  const calls = scopes.map((scope) => scope.committingCall?.());
  return () => {
    if (calls.some((call, at) => call !== undefined && call === scopes[at]!.committingCall!()))
      throw closedError('client');
    // A client closes its own members and workers first, so this one belongs to another client.
    if (scopes.some(({ isOver, isAborted }) => !isOver && isAborted === false))
      logger.warn({}, WARNING);
  };
}
