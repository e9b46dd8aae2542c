import type { ObjectEntries } from 'valibot';
import { type Fields, parse } from './inputs.ts';

export type Call<Response, Context> = (input: unknown, context: Context) => Promise<Response>;

/** A call that begins only if its input has exactly these fields. */
export const call =
  <Entries extends ObjectEntries, Response, Context>(
    entries: Entries,
    respond: (input: Fields<Entries>, context: Context) => Promise<Response>,
  ): Call<Response, Context> =>
  async (input, context) =>
    respond(parse(entries, input), context);
