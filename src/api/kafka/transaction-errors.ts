import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { Refusal } from '../../base/model/refusal.ts';
import { errorFields } from './kafka-errors.ts';

/**
 * The first versions of an API whose clients know PRODUCER_FENCED and TRANSACTION_ABORTABLE; none
 * if left out.
 */
export interface KnownSince {
  readonly fenced?: number;
  readonly abortable?: number;
}

/** The error as a client of this version knows it. */
export function inVersion(error: ProtocolError, version: number, since: KnownSince): ProtocolError {
  if (error === Errors.PRODUCER_FENCED && version < (since.fenced ?? Infinity))
    return Errors.INVALID_PRODUCER_EPOCH;
  if (error === Errors.TRANSACTION_ABORTABLE && version < (since.abortable ?? Infinity))
    return Errors.INVALID_TXN_STATE;
  return error;
}

/** Every client repeats a request of a transaction after these. */
const REPEATED: ReadonlySet<ProtocolError> = new Set([
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.NOT_COORDINATOR,
  Errors.CONCURRENT_TRANSACTIONS,
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
]);

/**
 * The error fields in a response of a coordinator; most have the text only for the broker's log.
 * Any other retriable error becomes COORDINATOR_NOT_AVAILABLE. After REQUEST_TIMED_OUT librdkafka
 * would abort what may be committed.
 */
export function coordinatorFields(
  { error, detail }: Refusal,
  version: number,
  since: KnownSince,
): ReturnType<typeof errorFields> {
  const isUnusual = error.retriable && !REPEATED.has(error);
  const told = isUnusual ? Errors.COORDINATOR_NOT_AVAILABLE : inVersion(error, version, since);
  return errorFields({ error: told, detail });
}
