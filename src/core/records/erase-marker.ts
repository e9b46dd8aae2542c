import { ByteReader } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { ID_HEADER } from './append-id.ts';
import type { BatchView } from './batch-view.ts';
import { RecordCursor } from './record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from './record-times.ts';

/**
 * A record with this header and no value erases the older records of its key, in a topic with
 * key.index=events.
 */
export const ERASE_HEADER = 'varve-erase';

export const isEraseMarker = (record: RecordCursor): boolean =>
  !record.hasValue && record.header(ERASE_HEADER) !== undefined;

/** The erase markers of a batch. Throws `CorruptError`. */
export function markersIn(batch: BatchView): { key: Uint8Array; offset: number; timeMs: number }[] {
  const { buffer, byteOffset, length } = batch.bytes;
  if (batch.compression === 0 && !Buffer.from(buffer, byteOffset, length).includes(ERASE_HEADER))
    return [];
  const markers = [];
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
  while (cursor.advance())
    if (cursor.hasKey && isEraseMarker(cursor))
      markers.push({ key: cursor.key!, offset: cursor.offset, timeMs: cursor.timestamp });
  return markers;
}

/**
 * Turns some records of a batch into erase markers that keep only their key, offset, time and id.
 *
 * @param records decompressed
 * @param ids the append id of each such record, by its index in the batch
 */
export function withMarkers(records: Uint8Array, ids: ReadonlyMap<number, Uint8Array>): Uint8Array {
  const reader = new ByteReader(records);
  const out = new ByteWriter(records.length);
  for (let index = 0; reader.position < records.length; index++) {
    const length = reader.varint();
    const own = records.subarray(reader.position, reader.position + length);
    const body = ids.has(index) ? markerBody(own, ids.get(index)!) : own;
    reader.skip(length);
    out.varint(body.length);
    out.bytes(body);
  }
  return out.toBytes();
}

function markerBody(record: Uint8Array, id: Uint8Array): Uint8Array {
  // Attributes, timestamp, offset and key stay.
  const reader = new ByteReader(record);
  reader.int8();
  reader.varlong();
  reader.varint();
  reader.skip(reader.varint());
  const out = new ByteWriter(reader.position + id.length + 32);
  out.bytes(record.subarray(0, reader.position));
  // No value, and two headers.
  out.varint(-1);
  out.varint(2);
  for (const field of [Buffer.from(ERASE_HEADER), new Uint8Array(0), Buffer.from(ID_HEADER), id]) {
    out.varint(field.length);
    out.bytes(field);
  }
  return out.toBytes();
}
