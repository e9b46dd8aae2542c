import { Compression } from '../../../base/codec/compression.ts';
import { BatchBuilder } from '../../../core/records/batch-builder.ts';
import { ERASE_HEADER } from '../../../core/records/erase-marker.ts';
import { bytesOf } from '../../schedules/rules/stored-records.ts';
import { appendPaced, type FillDeps, logEndOf, type Target } from './fill-partition.ts';
import type { ErasedSince } from './later-erasures.ts';

const BATCH_BYTES = 16 * 1024;

/**
 * Appends a marker for each key that was erased after the backup, so that brokers and readers
 * remove what they have built from its events. A repeat does no harm, as the topic is closed.
 * Returns false if the log has lost records meanwhile.
 */
export async function writeMarkers(
  deps: FillDeps,
  target: Target,
  index: number,
): Promise<boolean> {
  const erased = target.erasedSince?.[index];
  if (erased === undefined || erased.size === 0) return true;
  let end = await logEndOf(deps.cluster, target, index);
  if (end < target.limits[index]!.end) return false;
  for (const builder of buildersOf(erased)) {
    const request = { batches: builder.build(end), unchecked: false, startOffset: 0 };
    end += builder.recordCount;
    if ((await appendPaced(deps, target, index, request)) !== end) return false;
  }
  return (await logEndOf(deps.cluster, target, index)) === end;
}

function* buildersOf(erased: ErasedSince): Iterable<BatchBuilder> {
  const headers = [{ key: ERASE_HEADER, value: new Uint8Array(0) }];
  let builder: BatchBuilder | undefined;
  for (const [key, timestampMs] of erased) {
    builder ??= new BatchBuilder({ compression: Compression.none });
    builder.append({ key: bytesOf(key), value: null, headers, timestampMs });
    if (builder.estimatedBytes < BATCH_BYTES) continue;
    yield builder;
    builder = undefined;
  }
  if (builder !== undefined) yield builder;
}
