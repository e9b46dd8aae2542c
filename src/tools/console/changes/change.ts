import type { ObjectEntries } from 'valibot';
import type { Outcome } from '../../../client/api/calls.ts';
import type { Impact } from '../../operations/impact.ts';
import type { Preview } from '../api.ts';
import { type Fields, parse } from '../inputs.ts';
import type { Session } from '../login/session.ts';
import { isDenial, Refusal } from '../refusal.ts';
import type { Plan } from './confirmations.ts';

/** A plan is also rehearsed, so it may change things only through `admin` and `client`. */
export type Means = Pick<Session, 'admin' | 'client' | 'polling' | 'asking' | 'scanTransactions'>;

/** Checks an input and makes a plan of it. It changes nothing. */
export type Change = (input: unknown, session: Means) => Promise<Plan>;

export const change =
  <Entries extends ObjectEntries>(
    entries: Entries,
    plan: (input: Fields<Entries>, session: Means) => Plan | Promise<Plan>,
  ): Change =>
  async (input, session) =>
    plan(parse(entries, input), session);

export const DRY_RUN: { readonly validateOnly: true } = { validateOnly: true };

/** Otherwise a change would wait for a controller until its time is up. */
export async function requireController({ polling }: Means): Promise<void> {
  if ((await polling.describeCluster({ confirmed: true })).controllerId >= 0) return;
  throw new Refusal(
    503,
    'this change needs a controller, and there is none; start a majority of the voters',
  );
}

/** The outcomes, if none has failed. */
export function succeeded<T>(outcomes: readonly Outcome<T>[]): readonly T[] {
  const errors = outcomes.flatMap(({ error }) => error ?? []);
  if (errors.length === 0) return outcomes;
  if (outcomes.length === 1 || (errors.length === outcomes.length && errors.every(isDenial)))
    throw errors[0]!;
  throw new Refusal(409, `${errors.length} of ${outcomes.length} failed. ${errors[0]!.message}`);
}

/** The warnings of a preview. If records will be deleted, the operator must type `word`. */
export const warningsOf = (
  impacts: readonly Impact[],
  word: string,
): Pick<Preview, 'warnings' | 'typed'> => ({
  warnings: impacts.map(({ text }) => `Warning: ${text}.`),
  ...(impacts.some(({ deletes }) => deletes) && { typed: word }),
});
