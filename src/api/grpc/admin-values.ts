import { ApiError, Errors } from '../../base/model/errors.ts';
import { type NodeId, nodeId } from '../../base/model/ids.ts';
import type { Refusal } from '../../base/model/refusal.ts';
import { toErrorMessage } from '../../base/rpc/error-message.ts';
import type { Error as ErrorMessage } from '../../base/rpc/generated/varve/v1/error.ts';

/** An outcome without an error is success, and so is one with the error NONE. */
export const errorOf = (outcome: Refusal | undefined): ErrorMessage | undefined =>
  outcome === undefined || outcome.error === Errors.NONE
    ? undefined
    : toErrorMessage(outcome.error, outcome.detail);

export function nodeIdOf(id: number): NodeId {
  if (id >= 0) return nodeId(id);
  throw new ApiError(Errors.INVALID_REQUEST, `node id ${id} cannot be, give one from 0`);
}

/** The response of a call that only succeeds or fails. */
export const nothing = (): Record<string, never> => ({});
