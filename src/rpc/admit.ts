import type { Admitted, Credentials, ServerHandlers } from './transport.ts';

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
