import { METADATA_VERSION } from '../../base/model/features.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { decodeMetadataRecord, isRecordOf } from './metadata-record-codec.ts';
import type { RegisterBrokerRecord } from './metadata-records.ts';

/** The newest registration of each broker in encoded records. */
export function lastRegistrations(
  records: Iterable<Uint8Array>,
): Map<NodeId, RegisterBrokerRecord> {
  const last = new Map<NodeId, RegisterBrokerRecord>();
  for (const bytes of records) {
    if (!isRecordOf('register-broker', bytes)) continue;
    const record = decodeMetadataRecord(bytes);
    if (record.type === 'register-broker') last.set(record.nodeId, record);
  }
  return last;
}

/** The newest `metadata.version` that encoded records set, if any. */
export function lastLevel(records: Iterable<Uint8Array>): number | undefined {
  let level: number | undefined;
  for (const bytes of records) {
    const record = isRecordOf('feature-level', bytes) ? decodeMetadataRecord(bytes) : undefined;
    if (record?.type === 'feature-level' && record.name === METADATA_VERSION) level = record.level;
  }
  return level;
}
