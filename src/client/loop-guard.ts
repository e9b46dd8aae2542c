import { type AsyncScope, currentScopes } from '../base/env/async-scopes.ts';
import { closedError } from './errors.ts';

/** The call of a scope that would count as done if it returned now. */
function openCall(scope: AsyncScope): unknown {
  if (scope.committingCall !== undefined) return scope.committingCall();
  return !scope.isOver && scope.isAborted === false ? scope : undefined;
}

/**
 * Loops end without an error when their client closes. A handler that has started one would then
 * return as if it had done its work. Call this where a loop starts, and call the result if the
 * client cuts it short.
 */
export function loopGuard(): () => void {
  const scopes = currentScopes();
  const calls = scopes.map(openCall);
  return () => {
    if (calls.some((call, at) => call !== undefined && call === openCall(scopes[at]!)))
      throw closedError('client');
  };
}
