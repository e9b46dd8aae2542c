import {
  activeStandby,
  imageRecords,
  type MetadataImage,
  replayAll,
} from '../../metadata/image.ts';
import { encodeMetadataRecord, levelOf } from '../../metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { firstVersionOf, thirdVersionOf } from '../../metadata/queue-record-codec.ts';
import { standbyFilesRemoval } from '../../metadata/standby-files.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import {
  BACKUP_LEVEL,
  DEPLOYS_LEVEL,
  REPAIR_LEVEL,
  STANDBY_FILES_LEVEL,
  STANDBY_LEVEL,
  TOPIC_KINDS_LEVEL,
} from '../../model/features.ts';
import { kindDefaults } from '../../model/topic-kinds.ts';

/** The records of a snapshot that a command can read. Its backups must not stop at an upgrade. */
export function dumpMetadata(image: MetadataImage, maxLevel: number): Uint8Array[] {
  // An older command would make empty backups, or advise deleting the standby's topics.
  if (maxLevel < STANDBY_LEVEL && activeStandby(image) !== undefined)
    throw new ApiError(
      Errors.POLICY_VIOLATION,
      'this cluster is a standby, which needs version 0.4 or later of the varve command',
    );
  // An older command would take that topic for another restore.
  const hidden = maxLevel < STANDBY_FILES_LEVEL ? standbyFilesRemoval(image) : [];
  const shown = replayAll(image, hidden, image.position);
  const records = [...imageRecords({ ...shown, degradedBrokers: new Map() })].flatMap(forBackup);
  const level = Math.max(maxLevel, BACKUP_LEVEL);
  return records.flatMap((record) => atLevel(record, level)).map(encodeMetadataRecord);
}

/** No backup needs what concerns these very brokers, and released commands cannot read it. */
function forBackup(record: MetadataRecord): MetadataRecord | [] {
  if (record.type === 'partition') return { ...record, uncleanEpoch: undefined };
  if (record.type === 'register-broker') return { ...record, machine: undefined };
  if (record.type === 'broker-config' && record.key.startsWith('cluster.repair')) return [];
  return record.type === 'partition-marks' || record.type === 'repair-state' ? [] : record;
}

function atLevel(record: MetadataRecord, level: number): MetadataRecord | MetadataRecord[] {
  if (record.type === 'feature-level') return { ...record, level: Math.min(record.level, level) };
  if ('key' in record && record.key === 'witness.wait.ms' && level < REPAIR_LEVEL) return [];
  if (record.type === 'queue' && level < DEPLOYS_LEVEL)
    return level > BACKUP_LEVEL ? thirdVersionOf(record) : firstVersionOf(record);
  if (record.type === 'topic-kind' && level < TOPIC_KINDS_LEVEL) {
    // The topic's own settings follow, and override these.
    const { topicId, kind } = record;
    return [...kindDefaults(kind)].map(([key, value]) => ({
      type: 'topic-config',
      topicId,
      key,
      value,
    }));
  }
  const older = level > BACKUP_LEVEL ? record : atBackupLevel(record);
  return levelOf(older) > level ? [] : older;
}

const atBackupLevel = (record: MetadataRecord): MetadataRecord =>
  record.type === 'rename-topic' && record.deletion
    ? { ...record, deletion: { ...record.deletion, deletedBy: undefined } }
    : record;
