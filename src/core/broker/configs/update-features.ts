import type { Refusal } from '../../../base/model/refusal.ts';
import { ChangePlan } from '../../controller/change-plan.ts';
import { type FeatureUpdate, updateFeatures } from '../../controller/settings/feature-levels.ts';
import type { MetadataImage } from '../../metadata/image.ts';

/**
 * Says whether the levels that Kafka's UpdateFeatures asks for need an upgrade of the cluster, or
 * why they are refused.
 */
export function checkFeatureUpdates(
  image: MetadataImage,
  updates: readonly FeatureUpdate[],
): Refusal | 'is needed' | 'is done' {
  const plan = new ChangePlan(image, image.position);
  const refused = updateFeatures(plan, updates).find(({ error }) => error !== undefined);
  if (refused !== undefined) return refused.error!;
  return plan.records.length > 0 ? 'is needed' : 'is done';
}
