import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';

/** The error that a client gets when the log of its coordinator refuses a write. */
export function coordinatorError(error: unknown): ProtocolError {
  if (!(error instanceof ApiError)) throw error;
  switch (error.error) {
    case Errors.NOT_LEADER_OR_FOLLOWER:
    case Errors.FENCED_LEADER_EPOCH:
    case Errors.KAFKA_STORAGE_ERROR:
      return Errors.NOT_COORDINATOR;
    case Errors.NOT_ENOUGH_REPLICAS:
    case Errors.REQUEST_TIMED_OUT:
    case Errors.DISK_FULL:
    case Errors.BROKER_OVERLOADED:
      return Errors.COORDINATOR_NOT_AVAILABLE;
    default:
      return error.error;
  }
}

export function rethrow(cause: unknown): never {
  const error = coordinatorError(cause);
  throw error === (cause as ApiError).error
    ? cause
    : new ApiError(error, (cause as ApiError).message);
}
