import { crc32c } from '../../../../src/base/codec/crc32c.ts';
import { BatchField } from '../../../../src/core/records/batch-view.ts';

/** The batch with the checksum of what is in it, so that what is wrong with it is looked at. */
export function sealed(batch: Uint8Array): Uint8Array {
  const view = new DataView(batch.buffer, batch.byteOffset, batch.byteLength);
  view.setUint32(BatchField.crc, crc32c(batch.subarray(BatchField.attributes)));
  return batch;
}
