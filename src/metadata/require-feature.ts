import type { ErrorName } from '../model/errors.ts';
import { METADATA_VERSION } from '../model/features.ts';
import { orThrow, type Refusal, refuse } from '../model/refusal.ts';
import type { MetadataImage } from './image.ts';

/**
 * Refuses a feature while the cluster is below its level, with the command that upgrades.
 *
 * @param needs the subject and verb of the message, such as `queues need`
 */
export function checkFeature(
  { features }: MetadataImage,
  level: number,
  needs: string,
  error: ErrorName = 'INVALID_REQUEST',
): Refusal | null {
  if ((features.get(METADATA_VERSION) ?? 0) >= level) return null;
  const advice = 'update all nodes, then run "varve cluster upgrade"';
  return refuse(error, `${needs} ${METADATA_VERSION} ${level}; ${advice}`);
}

/** @throws ApiError with the refusal of `checkFeature` */
export const requireFeature = (...feature: Parameters<typeof checkFeature>): void =>
  orThrow(checkFeature(...feature));
