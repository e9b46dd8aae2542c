import type { VarveError } from '../errors.ts';

export interface CallOptions {
  readonly signal?: AbortSignal;
  /** Time limit of the call with all its retries, in ms; the client's by default. */
  readonly timeoutMs?: number;
}

/** The result of one item of a list. If `error` is set, the other fields have no meaning. */
export type Outcome<T> = T & { readonly error: VarveError | undefined };

export interface ValidateOption {
  /** True to check only, and change nothing. */
  readonly validateOnly?: boolean;
}

export interface CloseOptions {
  /** Gives up waiting for handlers, and for records that are not yet stored: those fail. */
  readonly signal?: AbortSignal;
}
