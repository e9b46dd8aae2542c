import { ChangePlan } from '../controller/change-plan.ts';
import { type FeatureUpdate, updateFeatures } from '../controller/settings/feature-levels.ts';
import type { MetadataImage } from '../metadata/image.ts';
import type { Refusal } from '../model/refusal.ts';

/**
 * What an upgrade of the cluster has to do with levels that are asked for by number, as Kafka's UpdateFeatures does:
 * whether it is needed for them, or why they cannot be had.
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
