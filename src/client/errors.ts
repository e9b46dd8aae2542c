import { withHowToConfirm } from '../base/model/confirmation.ts';
import { withParts } from '../base/model/error-parts.ts';
import { type ErrorName, Errors, type ProtocolError } from '../base/model/errors.ts';
import { errorOfRpcStatus, fromErrorMessage } from '../base/rpc/error-message.ts';
import type { Error as ErrorMessage } from '../base/rpc/generated/varve/v1/error.ts';
import { RpcError, type RpcStatus } from '../base/rpc/transport.ts';

/** Codes of errors that no broker answers: the client itself makes them. */
const clientCodes = {
  /** The client, producer or consumer was closed. */
  CLOSED: 'CLOSED',
  /** An argument or option is wrong; the message says which and what would be right. */
  INVALID_ARGUMENT: 'INVALID_ARGUMENT',
  /** The buffer of the producer did not empty in time. The record was not sent. */
  BUFFER_FULL: 'BUFFER_FULL',
  /** The record could not be delivered in time. It is certain that it is not stored. */
  DELIVERY_TIMEOUT: 'DELIVERY_TIMEOUT',
  /**
   * It is unknown whether the record is stored, or the transaction committed: doing it again may do
   * it twice.
   */
  OUTCOME_UNKNOWN: 'OUTCOME_UNKNOWN',
  /**
   * The cluster has aborted the transaction, for example at its timeout. The producer may try it
   * again.
   */
  TRANSACTION_ABORTED: 'TRANSACTION_ABORTED',
  /** The outcome of a queue's job is not known to be stored, so the job may be delivered again. */
  JOB_LOST: 'JOB_LOST',
  /** The job of a request was rejected, or its last attempt has failed. It is a dead letter. */
  JOB_FAILED: 'JOB_FAILED',
  /** Records or tombstones are gone that a replay or projection never saw. */
  INCOMPLETE_REPLAY: 'INCOMPLETE_REPLAY',
  /** A key, a value or a state could not be turned into bytes or back, or its schema refuses it. */
  SERIALIZATION_FAILED: 'SERIALIZATION_FAILED',
} as const;

/** The codes of the errors that arise in the client. */
export type ClientErrorCode = keyof typeof clientCodes;

/** All codes that this version knows; a newer broker may answer with others. */
export type KnownErrorCode = ErrorName | ClientErrorCode;

/** The codes as constants: `error.code === VarveErrorCode.UNKNOWN_TOPIC_OR_PARTITION`. */
export const VarveErrorCode: { readonly [code in KnownErrorCode]: code } = Object.freeze({
  ...(Object.fromEntries(Object.keys(Errors).map((name) => [name, name])) as {
    [name in ErrorName]: name;
  }),
  ...clientCodes,
});

/**
 * Marks a `VarveError`. The symbol is the same in every copy of the package that an application has
 * loaded.
 */
const brand = Symbol.for('varve.VarveError');

/** What a `VarveError` has beside its code and message. */
export interface VarveErrorOptions extends ErrorOptions {
  /** False unless given. */
  readonly retriable?: boolean;
  /** Tells apart refusals with one code. */
  readonly reason?: string | undefined;
  /** Which record could not be read, so that it can be passed over by `seek`. */
  readonly record?: FailedRecord;
  /** The keys that did not have the expected version. */
  readonly conflicts?: readonly VersionConflict[];
  /** The `id` with which a write can be repeated safely. */
  readonly appendId?: string;
  /** The result of each item of a list, of which some have failed. */
  readonly outcomes?: readonly { readonly error: VarveError | undefined }[];
}

/** A key that did not have the expected version. */
export interface VersionConflict {
  /** As the application gave it. */
  readonly key: unknown;
  /** The version that the write has asked for. */
  readonly expected: number | 'none';
  /** The version that the key had. */
  readonly actual: number | 'none';
}

/** The place of a record that could not be read. */
export interface FailedRecord {
  /** The name of the topic. */
  readonly topic: string;
  /** The index of the partition, from 0. */
  readonly partition: number;
  /** The position of the record in its partition. */
  readonly offset: number;
}

/** Every error of this library. `code` says what happened, the message what to do. */
export class VarveError extends Error {
  /** True for errors of this class, also of another copy of the package. */
  static is(value: unknown): value is VarveError {
    return typeof value === 'object' && value !== null && brand in value;
  }

  /** Always `VarveError`, whatever the code. */
  override readonly name = 'VarveError';
  /** What has happened. Compare this, not the message. A newer broker may send other codes. */
  readonly code: KnownErrorCode | (string & {});
  /** True if the same call can succeed later. The client has used up its own retries. */
  readonly retriable: boolean;
  /** Set if one record could not be read. */
  readonly record: FailedRecord | undefined;
  /**
   * With POLICY_VIOLATION: `unconfirmed` if `force: true` would confirm the change, and
   * `unfinished-jobs` if an erasure has waited in vain.
   */
  declare readonly reason?: 'unconfirmed' | 'unfinished-jobs' | (string & {});
  /** With VERSION_CONFLICT: the keys that did not have the expected version. */
  declare readonly conflicts?: readonly VersionConflict[];
  /**
   * With OUTCOME_UNKNOWN of an event store or table: the `id` with which the call can be repeated
   * safely.
   */
  declare readonly appendId?: string;
  /**
   * If an admin call that changes a list has failed for some items: what it would have returned. The
   * items without an `error` are done.
   */
  declare readonly outcomes?: readonly { readonly error: VarveError | undefined }[];

  /** Makes an error, for example for a fake in a test. */
  constructor(code: KnownErrorCode | (string & {}), message: string, options?: VarveErrorOptions) {
    super(message, options?.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retriable = options?.retriable ?? false;
    this.record = options?.record;
    if (options?.reason !== undefined) this.reason = options.reason;
    if (options?.conflicts !== undefined) this.conflicts = options.conflicts;
    if (options?.appendId !== undefined) this.appendId = options.appendId;
    if (options?.outcomes !== undefined) this.outcomes = options.outcomes;
    Object.defineProperty(this, brand, { value: true });
  }
}

/** A broker that explains one of these errors names the partition. */
const NAMING_PARTITION: readonly string[] = ['LEADER_NOT_AVAILABLE', 'OFFSET_OUT_OF_RANGE'];

/**
 * @param subject what failed, such as `orders-3`; it comes first
 * @param naming the errors whose explanation names the subject already
 */
export function errorOfMessage(
  message: ErrorMessage,
  subject: string,
  naming: readonly string[] = NAMING_PARTITION,
): VarveError {
  const { error, message: detail } = fromErrorMessage(message);
  const isNamed = naming.includes(error.name) && detail !== error.message;
  return withParts(varveErrorOf(error, isNamed ? detail : `${subject}: ${detail}`), { detail });
}

export function varveErrorOf(
  error: ProtocolError,
  message: string,
  options?: ErrorOptions,
): VarveError {
  const { name, retriable, reason } = error;
  return new VarveError(name, withHowToConfirm(error, message), { ...options, retriable, reason });
}

/**
 * The error for an ended stream. Its owner opens a new stream if and only if that is retriable.
 * Status OK is one, too, as the caller was not finished. After an unexpected failure the broker
 * itself may be at fault, and all that streams carry can be repeated.
 */
export function errorOfStatus(status: RpcStatus, subject: string): VarveError {
  const error = errorOfRpcStatus(status);
  const { cause } = status;
  if (error === Errors.NONE)
    return varveErrorOf(Errors.NETWORK_EXCEPTION, `${subject}: the broker ended it`);
  const retriable = error.retriable || error === Errors.UNKNOWN_SERVER_ERROR;
  return new VarveError(error.name, `${subject}: ${status.message}`, { cause, retriable });
}

/** A call that has failed. */
export interface FailedCall {
  readonly name: string;
  /** Its address, or its node id. */
  readonly broker: string | number;
  /** The last refusal after which it was repeated. */
  readonly refusal?: string | undefined;
}

/** Turns an error of a call into a `VarveError`. The reason of an abort stays as it is. */
export function errorOfCall(error: unknown, call: FailedCall | string): unknown {
  if (!(error instanceof RpcError)) return error;
  const { message: detail, status } = error;
  const failed = (subject: string): VarveError =>
    varveErrorOf(errorOfRpcStatus(status), `${subject}: ${detail}`, { cause: error });
  if (typeof call === 'string') return withParts(failed(call), { detail });
  const { name, broker, refusal } = call;
  const place = typeof broker === 'number' ? `node ${broker}` : broker;
  const silence = `${typeof broker === 'number' ? '' : 'the broker at '}${place} does not answer: ${detail}`;
  return withParts(failed(`${name} at ${place}${refusal ? `, repeated after "${refusal}"` : ''}`), {
    detail,
    plain:
      status.errorCode === undefined
        ? (refusal ?? silence)
        : withHowToConfirm(errorOfRpcStatus(status), detail),
  });
}

/** For work in the background, whose bugs must reach the calls that wait for it. */
export function asVarveError(error: unknown, subject: string): VarveError {
  if (VarveError.is(error)) return error;
  const text = error instanceof Error ? error.message : String(error);
  return new VarveError('UNKNOWN_SERVER_ERROR', `${subject}: ${text}`, { cause: error });
}

/** Returns a failure of the cluster. A bug, or the reason of the signal, stays an exception. */
export async function orError<T>(call: Promise<T>, signal?: AbortSignal): Promise<T | VarveError> {
  try {
    return await call;
  } catch (error) {
    signal?.throwIfAborted();
    if (VarveError.is(error)) return error;
    throw error;
  }
}

export const closedError = (what: string): VarveError =>
  new VarveError('CLOSED', `the ${what} is closed`);

export const argumentError = (message: string): VarveError =>
  new VarveError('INVALID_ARGUMENT', message);
