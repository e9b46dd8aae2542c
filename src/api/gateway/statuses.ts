import { ApiError, type ErrorName, Errors, type ProtocolError } from '../../base/model/errors.ts';
import { errorOfRpcStatus, rpcStatusOfError } from '../../base/rpc/error-message.ts';
import { RpcCode, RpcError } from '../../base/rpc/transport.ts';
import { VarveError } from '../../client/errors.ts';

export const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);

export const recreated = (topic: string): ApiError =>
  new ApiError(
    Errors.INCONSISTENT_TOPIC_ID,
    `the cursor, id or version is of another topic than ${topic}, or ${topic} was deleted and created again; begin without it`,
  );

/** The client has repeated these for long enough, or only the caller can end them. */
const LASTING: ReadonlySet<ProtocolError> = new Set([
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.INCONSISTENT_TOPIC_ID,
  Errors.CORRUPT_MESSAGE,
  Errors.LOGIN_EXPIRED,
]);

/** The error to answer with. It has the status UNAVAILABLE if, and only if, a repeat may help. */
export function responseTo(thrown: unknown): unknown {
  // Its text advises an option of the TypeScript client.
  if (VarveError.is(thrown) && thrown.code === 'OUTCOME_UNKNOWN') return responseTo(thrown.cause);
  const error = errorIn(thrown);
  if (error === undefined) return thrown;
  const status = rpcStatusOfError(error, (thrown as Error).message);
  const mayPass = error.retriable && !LASTING.has(error);
  return new RpcError(mayPass ? { ...status, code: RpcCode.UNAVAILABLE } : status);
}

function errorIn(thrown: unknown): ProtocolError | undefined {
  if (thrown instanceof ApiError) return thrown.error;
  if (thrown instanceof RpcError) return errorOfRpcStatus(thrown.status);
  if (!VarveError.is(thrown)) return undefined;
  if (Object.hasOwn(Errors, thrown.code)) return Errors[thrown.code as ErrorName];
  if (thrown.code === 'INVALID_ARGUMENT') return Errors.INVALID_REQUEST;
  if (thrown.code === 'CLOSED') return Errors.BROKER_STOPPING;
  return thrown.retriable ? Errors.REQUEST_TIMED_OUT : undefined;
}
