import { REHEARSAL_ENDED } from './errors.ts';
import { errorOf, type Refusal } from './refusal.ts';

/** The response to a rehearsed call at the point where only the change itself is left to do. */
export const REHEARSED: Refusal = {
  error: REHEARSAL_ENDED,
  detail: 'the rehearsal has met no obstacle',
};

export function endRehearsal(): never {
  throw errorOf(REHEARSED);
}

/** For the error of a use case, of a call or of the client, also as the cause of another. */
export function isEndOfRehearsal(thrown: unknown): boolean {
  if (!(thrown instanceof Error)) return false;
  const { error, status } = Object(thrown);
  const { reason } = Object(error ?? status ?? thrown);
  return reason === REHEARSAL_ENDED.reason || isEndOfRehearsal(thrown.cause);
}
