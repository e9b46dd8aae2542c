import { crc32c } from '../../../base/codec/crc32c.ts';
import { assert } from '../../../base/model/assert.ts';
import { type ProducerId, producerId } from '../../../base/model/ids.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';

/**
 * Reserves `count` producer ids. The response is the first of them.
 *
 * They begin at a random number, which follows from the directory that formed the cluster. A
 * producer may outlive a cluster that is made anew under the same `cluster.id`, and its batches would
 * pass for repeats of another's with its id.
 */
export function allocateProducerIds(
  { cluster, nextProducerId }: MetadataImage,
  count: number,
): WriteResult<MetadataRecord, ProducerId> {
  assert(Number.isSafeInteger(count) && count > 0, 'a block of producer ids is not empty');
  // That keeps them small integers for V8, and well within the gap that a recovery skips.
  const lowest = (crc32c(Buffer.from(cluster?.directoryId ?? '')) % 500_000) * 1_000;
  const first = producerId(Math.max(nextProducerId, lowest));
  return {
    records: [{ type: 'producer-ids', nextProducerId: producerId(first + count) }],
    response: first,
  };
}
