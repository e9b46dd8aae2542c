import { ApiError, Errors, errorByCode, type ProtocolError, withReason } from '../model/errors.ts';
import type { Error as ErrorMessage } from './generated/varve/v1/error.ts';
import { RpcCode, RpcError, type RpcStatus } from './transport.ts';

/**
 * Outcomes of the error table travel in two ways: inside a response as `varve.v1.Error` (one
 * partition or topic failed), or as the status of a call (all of it failed).
 */

export const reasonOf = (reason: string | undefined): { readonly reason?: string } =>
  reason ? { reason } : {};

/** @param detail what exactly was wrong; without it the error's own text is used */
export function toErrorMessage(error: ProtocolError, detail?: string): ErrorMessage {
  return {
    code: error.code,
    name: error.name,
    retriable: error.retriable,
    message: detail || error.message,
    ...reasonOf(error.reason),
  };
}

/** An error of a newer peer that this table lacks keeps its code, name and advice. */
export function fromErrorMessage(message: ErrorMessage): ApiError {
  const known = errorByCode(message.code);
  const error: ProtocolError =
    known.code === message.code
      ? known
      : {
          code: message.code,
          name: message.name,
          retriable: message.retriable,
          grpc: 'INTERNAL',
          message: message.message,
        };
  return new ApiError(withReason(error, message.reason), message.message || error.message, {
    facts: message.facts,
  });
}

/** Peers limit the size of all trailers, often to 8 KiB, and a character can take nine bytes. */
export const STATUS_CHARACTERS = 512;

export function rpcStatusOfError(error: ProtocolError, detail?: string): RpcStatus {
  const message = detail || error.message;
  return { code: RpcCode[error.grpc], message, errorCode: error.code, ...reasonOf(error.reason) };
}

/** The errors for calls that failed before a handler could choose one. */
const errorByRpcCode: ReadonlyMap<RpcCode, ProtocolError> = new Map([
  [RpcCode.OK, Errors.NONE],
  [RpcCode.CANCELLED, Errors.NETWORK_EXCEPTION],
  [RpcCode.UNAVAILABLE, Errors.NETWORK_EXCEPTION],
  [RpcCode.DEADLINE_EXCEEDED, Errors.REQUEST_TIMED_OUT],
  [RpcCode.RESOURCE_EXHAUSTED, Errors.REQUEST_TOO_LARGE],
  [RpcCode.INVALID_ARGUMENT, Errors.INVALID_REQUEST],
  [RpcCode.UNIMPLEMENTED, Errors.UNSUPPORTED_VERSION],
  [RpcCode.PERMISSION_DENIED, Errors.CLUSTER_AUTHORIZATION_FAILED],
  [RpcCode.UNAUTHENTICATED, Errors.SASL_AUTHENTICATION_FAILED],
]);

/**
 * The error that a status carries. If a library or the network made the status, the nearest error.
 */
export function errorOfRpcStatus(status: RpcStatus): ProtocolError {
  if (status.errorCode !== undefined)
    return withReason(errorByCode(status.errorCode), status.reason);
  return errorByRpcCode.get(status.code) ?? Errors.UNKNOWN_SERVER_ERROR;
}

export const isRetriable = (error: unknown): error is RpcError =>
  error instanceof RpcError && errorOfRpcStatus(error.status).retriable;

/**
 * The abort reason of a call's signal. It is an `ApiError`, as nothing unexpected has happened. All
 * calls share it, as a stack trace is costly.
 */
export const CALLER_GONE: ApiError = new ApiError(Errors.NETWORK_EXCEPTION, 'the caller has gone');

/**
 * True for an exception that is a response: an outcome of the table, the handler's own or one that
 * it passes on from a peer. Any other exception is unexpected, and its text is not sent.
 */
export function isOutcome(error: unknown): error is ApiError | RpcError {
  if (error instanceof ApiError) return true;
  return error instanceof RpcError && error.status.errorCode !== undefined;
}

/** The status to answer with when a handler throws. */
export function rpcStatusOf(error: unknown): RpcStatus {
  if (!isOutcome(error)) return rpcStatusOfError(Errors.UNKNOWN_SERVER_ERROR);
  return error instanceof ApiError ? rpcStatusOfError(error.error, error.message) : error.status;
}

/** A listener refuses with these before a handler could say that the caller should repeat. */
export const OVERLOADS: readonly ProtocolError[] = [
  Errors.BROKER_OVERLOADED,
  Errors.THROTTLING_QUOTA_EXCEEDED,
];

/** The status with which a listener refuses a call. Callers of `RecordService` repeat only one. */
export const refusalOf = (path: string, status: RpcStatus): RpcStatus =>
  path.startsWith('/varve.records.') && OVERLOADS.includes(errorOfRpcStatus(status))
    ? { ...status, code: RpcCode.UNAVAILABLE }
    : status;

/** Whether the call might have succeeded through another node. */
export const isOfTheWay = ({ code, errorCode }: RpcStatus): boolean =>
  errorCode === undefined
    ? code === RpcCode.UNAVAILABLE || code === RpcCode.DEADLINE_EXCEEDED
    : errorCode === Errors.NETWORK_EXCEPTION.code || errorCode === Errors.BROKER_STOPPING.code;

export const noResponse = (timeoutMs: number): RpcStatus => ({
  code: RpcCode.DEADLINE_EXCEEDED,
  message: `no answer within ${timeoutMs} ms`,
});

/** How a call ends on the client when its signal aborts. */
export const CALLER_ABORTED: RpcStatus = { code: RpcCode.CANCELLED, message: 'the caller gave up' };
