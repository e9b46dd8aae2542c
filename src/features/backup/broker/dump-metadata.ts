import { ApiError, Errors } from '../../../base/model/errors.ts';
import { LOWEST_LEVEL, METADATA_VERSION } from '../../../base/model/features.ts';
import { imageRecords, type MetadataImage } from '../../../core/metadata/image.ts';
import { encodeMetadataRecord, levelOf } from '../../../core/metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../../../core/metadata/metadata-records.ts';

/** A backup without these still has all records and rights. */
const OPTIONAL: readonly MetadataRecord['type'][] = ['access-file-content', 'topic-growth'];

/**
 * The records of a snapshot that a backup needs. A command that does not know the cluster's level
 * gets its own in place of it, so its backups go on until a record needs the higher level.
 *
 * @param maxLevel the highest level that the command can read
 * @throws ApiError UNSUPPORTED_VERSION
 */
export function dumpMetadata(image: MetadataImage, maxLevel: number): Uint8Array[] {
  const records = [...imageRecords({ ...image, degradedBrokers: new Map() })]
    .flatMap(forBackup)
    .filter((record) => !OPTIONAL.includes(record.type) || maxLevel >= levelOf(record));
  const needed = records.reduce((most, each) => Math.max(most, levelOf(each)), LOWEST_LEVEL);
  if (maxLevel < needed)
    throw new ApiError(
      Errors.UNSUPPORTED_VERSION,
      `this varve command is too old for the cluster, as it cannot read ${METADATA_VERSION} ${needed}; update the command to the version of the nodes`,
    );
  return records.map((record) =>
    encodeMetadataRecord(
      record.type === 'feature-level'
        ? { ...record, level: Math.min(record.level, maxLevel) }
        : record,
    ),
  );
}

/** No backup needs what concerns these very brokers. */
function forBackup(record: MetadataRecord): MetadataRecord | [] {
  if (record.type === 'partition')
    return { ...record, uncleanEpoch: undefined, createdMs: undefined };
  if (record.type === 'register-broker') return { ...record, machine: undefined };
  if (record.type === 'node-access-file' || record.type === 'backup-destination') return [];
  if (record.type === 'broker-config' && record.key.startsWith('cluster.repair')) return [];
  return record.type === 'partition-marks' || record.type === 'repair-state' ? [] : record;
}
