import { ApiError, Errors } from '../../base/model/errors.ts';
import type { Member } from '../raft/configuration.ts';
import type { RefusalReason } from '../raft/effects.ts';

/** The response to every request after a failed write. */
export const cannotStore = (cause: unknown): ApiError =>
  new ApiError(Errors.NOT_CONTROLLER, `this node cannot store the metadata: ${cause}`, { cause });

/** For a caller that has appended something. Only a leader knows whether it is committed. */
export const outcomeUnknownError = (cause?: ApiError): ApiError => {
  const why = cause?.message ?? 'this node leads the metadata quorum no longer';
  const detail = `${why}; it is not known here whether the change was made`;
  return new ApiError(Errors.REQUEST_TIMED_OUT, detail, { cause });
};

/** The response to a refused request, which has changed nothing. */
export function refusal(reason: RefusalReason, leader: Member | null): ApiError {
  if (reason === 'too-much-uncommitted') {
    return new ApiError(Errors.BROKER_OVERLOADED, 'too much metadata waits for a majority');
  }
  const who = leader === null ? 'nobody is known to' : `node ${leader.id} does`;
  return new ApiError(
    Errors.NOT_CONTROLLER,
    `this node does not lead the metadata quorum (${reason}), ${who}`,
  );
}
