import { errorOf, type Refusal, refuse } from './refusal.ts';

/** The response to a rehearsed call at the point where only the change itself is left to do. */
export const REHEARSED: Refusal = refuse('POLICY_VIOLATION', 'the rehearsal has met no obstacle');

export function endRehearsal(): never {
  throw errorOf(REHEARSED);
}

export const isEndOfRehearsal = (error: unknown): boolean =>
  error instanceof Error && error.message.includes(REHEARSED.detail);
