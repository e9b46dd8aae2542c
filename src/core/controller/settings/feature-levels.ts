import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { FeatureRange } from '../../../base/model/features.ts';
import {
  includesLevel,
  METADATA_VERSION,
  NEWEST_LEVEL,
  rangeOf,
  supportedFeatures,
} from '../../../base/model/features.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { type Refusal, refuse, repeatedNames } from '../../../base/model/refusal.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { ChangePlan } from '../change-plan.ts';
import { type NodeFiles, ownsSettings, takeFilesAtUpgrade } from './node-files.ts';

/** The level that the cluster should use for a feature. */
export interface FeatureUpdate {
  readonly name: string;
  readonly level: number;
}

export interface UpdatedFeature {
  readonly name: string;
  readonly error?: Refusal;
}

/**
 * Raises levels of features (KIP-584). This controller and every registered broker must know the
 * new level. That includes stopped brokers, which could not register again otherwise. Levels are
 * never lowered, as the metadata may contain records that a lower level does not have.
 */
export function updateFeatures(
  plan: ChangePlan,
  updates: readonly FeatureUpdate[],
): UpdatedFeature[] {
  const repeated = repeatedNames(updates);
  return updates.map(({ name, level }) => {
    const error = repeated.has(name)
      ? refuse('INVALID_REQUEST', `feature ${JSON.stringify(name)} stands twice in the request`)
      : updateFeature(plan, name, level);
    return error === null ? { name } : { name, error };
  });
}

function updateFeature(plan: ChangePlan, name: string, level: number): Refusal | null {
  const { image } = plan;
  const range = rangeOf(supportedFeatures, name);
  if (range === undefined) {
    const known = supportedFeatures.map((each) => each.name).join(', ');
    const detail = `there is no feature ${JSON.stringify(name.slice(0, 100))}; there is ${known}`;
    return refuse('INVALID_UPDATE_VERSION', detail);
  }
  if (!Number.isSafeInteger(level) || !includesLevel(range, level)) {
    const detail = `${name} cannot be at level ${level}, give from ${range.min} to ${range.max}`;
    return refuse('INVALID_UPDATE_VERSION', detail);
  }
  const current = image.features.get(name) ?? 0;
  if (level < current) {
    const detail = `${name} is at level ${current} and cannot go back to ${level}`;
    return refuse('INVALID_UPDATE_VERSION', detail);
  }
  if (level === current) return null;
  for (const { nodeId, features } of image.brokers.values()) {
    const supported = rangeOf(features, name);
    if (includesLevel(supported, level)) continue;
    const detail = `${shownSupport(nodeId, name, supported)}, so the cluster cannot go to level ${level}; update it, or unregister it`;
    return refuse('INVALID_UPDATE_VERSION', detail);
  }
  return plan.add([{ type: 'feature-level', name, level }]);
}

/** The metadata version before and after an upgrade. */
export interface UpgradedCluster {
  readonly previousVersion: number;
  readonly metadataVersion: number;
}

/**
 * Raises the metadata version, by default to the newest that this program knows.
 *
 * @throws ApiError INVALID_UPDATE_VERSION while a broker is registered that does not know it
 */
export function upgradeCluster(
  plan: ChangePlan,
  level: number = NEWEST_LEVEL,
  files?: NodeFiles,
): UpgradedCluster {
  const before = plan.image;
  const previousVersion = plan.image.features.get(METADATA_VERSION) ?? 0;
  const [updated] = updateFeatures(plan, [{ name: METADATA_VERSION, level }]);
  if (updated?.error !== undefined) throw new ApiError(updated.error.error, updated.error.detail);
  if (files !== undefined && !ownsSettings(before) && ownsSettings(plan.image))
    takeFilesAtUpgrade(plan, files);
  return { previousVersion, metadataVersion: level };
}

/**
 * @throws ApiError UNSUPPORTED_VERSION if the broker does not support a level that the cluster uses
 */
export function checkFeatures(
  nodeId: NodeId,
  features: readonly FeatureRange[],
  levels: MetadataImage['features'],
): void {
  for (const [name, level] of levels) {
    const supported = rangeOf(features, name);
    if (includesLevel(supported, level)) continue;
    throw new ApiError(
      Errors.UNSUPPORTED_VERSION,
      `${shownSupport(nodeId, name, supported)}, the cluster uses level ${level}; start it with a version of varve that knows that`,
    );
  }
}

function shownSupport(nodeId: NodeId, name: string, range: FeatureRange | undefined): string {
  if (range === undefined) return `broker ${nodeId} does not know feature ${name}`;
  return `broker ${nodeId} supports levels ${range.min} to ${range.max} of ${name}`;
}
