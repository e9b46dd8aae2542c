import { isTooOld, LOWEST_LEVEL, METADATA_VERSION } from '../../base/model/features.ts';
import { type MetadataImage, metadataLevel } from '../metadata/image.ts';
import { fenceBrokers } from './brokers/fence-brokers.ts';
import type { ChangePlan, ControllerFeatures } from './change-plan.ts';
import type { ControllerConfig } from './controller-config.ts';

export const needsRaise = (image: MetadataImage): boolean => metadataLevel(image) < LOWEST_LEVEL;

/**
 * Brings the metadata of an older release to the lowest level at which a cluster runs. It is one
 * entry of the log, so a crash leaves the old level or the new one. Replaying the level's record
 * does the steps that need no decision (`withFeatureLevel`).
 *
 * It does not wait for brokers that cannot read that level. They are fenced, until they register
 * again with a newer version.
 *
 * @param policy missing for a stopped node. A super user then counts as an ordinary one
 */
export function raise(
  plan: ChangePlan,
  features: ControllerFeatures,
  policy?: ControllerConfig['access'],
): void {
  const from = metadataLevel(plan.image);
  if (from >= LOWEST_LEVEL) return;
  plan.addWithoutLimit([{ type: 'feature-level', name: METADATA_VERSION, level: LOWEST_LEVEL }]);
  features.migrate(plan, from, policy);
  const tooOld = [...plan.image.brokers.values()].filter(isTooOld).map(({ nodeId }) => nodeId);
  plan.addWithoutLimit(fenceBrokers(plan.image, tooOld).records);
}
