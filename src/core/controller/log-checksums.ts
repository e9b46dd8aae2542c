import { crc32c } from '../../base/codec/crc32c.ts';
import { CorruptError } from '../../base/codec/reader.ts';
import { LOG_CHECKSUMS_LEVEL } from '../../base/model/features.ts';
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
  isRecordOf,
  NewerFormatError,
} from '../metadata/metadata-record-codec.ts';
import { lastLevel } from '../metadata/stored-records.ts';
import type { LogChecksums } from '../quorum/quorum-driver.ts';
import { decodeRecords } from '../quorum/quorum-entry.ts';

const epochBytes = new Uint8Array(4);
const epochView = new DataView(epochBytes.buffer);

/**
 * The running checksum of the metadata log. It covers the epoch and the command of each entry. It
 * begins at the entry that brings the cluster to level 8, as all nodes must begin at the same one,
 * and older snapshots have none.
 */
export const logChecksums: LogChecksums = {
  after(previous, entry) {
    const command = entry.kind === 'command' ? entry.bytes : undefined;
    if (previous === undefined && !(command && beginsChecksums(command))) return undefined;
    epochView.setInt32(0, entry.epoch);
    const checksum = crc32c(epochBytes, (previous ?? 0) >>> 0);
    return (command ? crc32c(command, checksum) : checksum) | 0;
  },
  toRecord: (checksum) => encodeMetadataRecord({ type: 'log-checksum', checksum }),
  fromRecord(bytes) {
    const record = isRecordOf('log-checksum', bytes) ? decodeMetadataRecord(bytes) : undefined;
    return record?.type === 'log-checksum' ? record.checksum : undefined;
  },
};

function beginsChecksums(command: Uint8Array): boolean {
  try {
    return (lastLevel(decodeRecords(command)) ?? 0) >= LOG_CHECKSUMS_LEVEL;
  } catch (error) {
    // The entry fails in the same way when it is applied, and that error says why the node exits.
    if (error instanceof CorruptError || error instanceof NewerFormatError) return false;
    throw error;
  }
}
