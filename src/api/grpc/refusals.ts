import type { Right } from '../../base/model/acl.ts';
import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import { toErrorMessage } from '../../base/rpc/error-message.ts';
import type { Error as ErrorMessage } from '../../base/rpc/generated/varve/v1/error.ts';
import { denial } from '../../core/access/wording.ts';
import type { UseCases } from '../broker-api.ts';

/**
 * Answers one item of a request. A missing right spoils only this item, and any other error the
 * whole call.
 */
export function orDenied<T>(respond: () => T, denied: (error: ErrorMessage) => T): T {
  try {
    return respond();
  } catch (error) {
    if (!(error instanceof ApiError) || error.error.grpc !== 'PERMISSION_DENIED') throw error;
    return denied(toErrorMessage(error.error, error.message));
  }
}

/** The words for a denial that a use case has given as a bare code. */
export function denialText(broker: UseCases, right: Right): string {
  const { acl } = broker.explainAccess({ principal: '', host: '', ...right });
  return denial(broker.describeCaller().principal, right, acl?.permission === 'deny').detail;
}

/** The outcome of a change of a group's offset in this topic. */
export function offsetError(
  broker: UseCases,
  topic: string,
  error: ProtocolError,
): ErrorMessage | undefined {
  if (error === Errors.NONE) return undefined;
  if (error !== Errors.TOPIC_AUTHORIZATION_FAILED) return toErrorMessage(error);
  return toErrorMessage(
    error,
    denialText(broker, { operation: 'Read', resource: 'topic', name: topic }),
  );
}
