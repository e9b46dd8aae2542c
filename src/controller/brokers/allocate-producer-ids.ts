import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { assert } from '../../model/assert.ts';
import { type ProducerId, producerId } from '../../model/ids.ts';

/** Reserves `count` producer ids. The response is the first of them. */
export function allocateProducerIds(
  { nextProducerId }: MetadataImage,
  count: number,
): WriteResult<MetadataRecord, ProducerId> {
  assert(Number.isSafeInteger(count) && count > 0, 'a block of producer ids is not empty');
  return {
    records: [{ type: 'producer-ids', nextProducerId: producerId(nextProducerId + count) }],
    response: nextProducerId,
  };
}
