import type { ErrorName, ProtocolError } from './errors.ts';
import { ApiError, Errors } from './errors.ts';

/** Why one item of a request is refused. Other items are not affected. */
export interface Refusal {
  readonly error: ProtocolError;
  /** Says what is wrong, with the given value, and what would be right. */
  readonly detail: string;
  /** Of a batch: the indexes of the records that it is refused for. */
  readonly invalidRecords?: readonly number[] | undefined;
}

/** A refusal as the outcome of an append or a read. */
export interface Refused extends Refusal {
  readonly ok: false;
}

export const refuse = (name: ErrorName, detail: string): Refusal => ({
  error: Errors[name],
  detail,
});

export const errorOf = ({ error, detail }: Refusal): ApiError => new ApiError(error, detail);

export function orThrow(refusal: Refusal | null | undefined): void {
  if (refusal) throw errorOf(refusal);
}

/** The names that a request repeats. It is unclear which item was meant. */
export function repeatedNames(items: readonly { readonly name: string }[]): ReadonlySet<string> {
  const seen = new Set<string>();
  const repeated = new Set<string>();
  for (const { name } of items) {
    if (seen.has(name)) repeated.add(name);
    seen.add(name);
  }
  return repeated;
}
