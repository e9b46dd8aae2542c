import { withHowToConfirm } from '../../base/model/confirmation.ts';
import { ApiError, Errors, type Facts, type ProtocolError } from '../../base/model/errors.ts';
import { type Refusal, refusalOf } from '../../base/model/refusal.ts';
import { fromErrorMessage } from '../../base/rpc/error-message.ts';
import type { ItemResult } from '../../base/rpc/generated/varve/v1/access.ts';
import { inKafkaWords } from './kafka-wording.ts';

/** Codes from here on are Varve's own, which Kafka clients do not know. */
const FIRST_OWN_CODE = 10_000;
/** Bounds the text that clients print. Some versions write the length of a string as an int16. */
const MAX_TEXT = 1000;

/**
 * The error code that a Kafka client gets. Most of Varve's own errors mean that the broker has no
 * capacity or is stopping. Clients retry such a request if they are told that it timed out, and
 * give up if it is invalid.
 */
export function codeOf(error: ProtocolError): number {
  if (error.code < FIRST_OWN_CODE) return error.code;
  return (error.retriable ? Errors.REQUEST_TIMED_OUT : Errors.INVALID_REQUEST).code;
}

/** The message beside the error code; null if there is no error. */
export const textOf = (
  error: ProtocolError,
  detail: string = error.message,
  facts?: Facts,
): string | null =>
  error === Errors.NONE
    ? null
    : withHowToConfirm(error, inKafkaWords(detail, facts)).slice(0, MAX_TEXT);

/** The error fields for one item of a request; undefined means success. */
export const errorFields = (
  refusal: Refusal | undefined,
): { readonly errorCode: number; readonly errorMessage: string | null } => ({
  errorCode: codeOf(refusal?.error ?? Errors.NONE),
  errorMessage: refusal === undefined ? null : textOf(refusal.error, refusal.detail, refusal.facts),
});

/** The error to report to the client. Errors that no client should see are thrown again. */
export function outcomeOf(error: unknown): Refusal {
  if (!(error instanceof ApiError)) throw error;
  return refusalOf(error);
}

/** The result of a use case that returns no promise, or why it has refused. */
export function orRefusal<T>(useCase: () => T): T | Refusal {
  try {
    return useCase();
  } catch (thrown) {
    return outcomeOf(thrown);
  }
}

/**
 * The error fields for each item of a change, with its result unless the whole change was refused.
 */
export async function itemErrors<Result extends ItemResult>(
  items: readonly unknown[],
  change: Promise<{ readonly results: readonly Result[] }>,
): Promise<(ReturnType<typeof errorFields> & { readonly result?: Result })[]> {
  try {
    return (await change).results.map((result) => ({
      ...errorFields(result.error && outcomeOf(fromErrorMessage(result.error))),
      result,
    }));
  } catch (thrown) {
    const fields = errorFields(outcomeOf(thrown));
    return items.map(() => fields);
  }
}
