import type { ObjectEntries } from 'valibot';
import { type Fields, parse } from './inputs.ts';

export type Call<Answer, Context> = (input: unknown, context: Context) => Promise<Answer>;

/** A call that begins only if its input has exactly these fields. */
export const call =
  <Entries extends ObjectEntries, Answer, Context>(
    entries: Entries,
    answer: (input: Fields<Entries>, context: Context) => Promise<Answer>,
  ): Call<Answer, Context> =>
  async (input, context) =>
    answer(parse(entries, input), context);
