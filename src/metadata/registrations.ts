import type { NodeId } from '../model/ids.ts';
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
