import { supportedFeatures } from '../../base/model/features.ts';
import { METADATA_FORMAT, type MetadataRecord } from './metadata-records.ts';

/**
 * The first records of a new cluster, written as one log entry. It starts with the newest level of
 * every feature.
 */
export const bootstrapRecords = (clusterId: string, directoryId: string): MetadataRecord[] => [
  { type: 'cluster', format: METADATA_FORMAT, clusterId, directoryId },
  ...supportedFeatures.map(
    ({ name, max }): MetadataRecord => ({ type: 'feature-level', name, level: max }),
  ),
];
