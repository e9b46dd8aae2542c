import { ApiError, Errors } from '../model/errors.ts';
import type { Admitted, CallContext, Credentials, ServerHandlers } from './transport.ts';

/**
 * Asks a service whether it takes a call, and calls one of the two functions: at once, unless the
 * check takes time.
 */
export function admit(
  service: ServerHandlers,
  credentials: () => Credentials,
  onAdmitted: (admission: Admitted) => void,
  onRefused: (error: unknown) => void,
): void {
  let outcome: Admitted | Promise<Admitted>;
  try {
    outcome = service.admit?.(credentials());
  } catch (error) {
    onRefused(error);
    return;
  }
  if (outcome !== undefined && 'then' in outcome) outcome.then(onAdmitted, onRefused);
  else onAdmitted(outcome);
}

/**
 * A request may come long after the headers with which its call was admitted.
 *
 * @throws ApiError if the server is stopping, or the login has ended since
 */
export function checkAdmitted({ admission }: CallContext, isStopping: boolean): void {
  const ended = isStopping ? new ApiError(Errors.BROKER_STOPPING) : admission?.whyEnded();
  if (ended !== undefined) throw ended;
}
