import type { ProduceRequest } from '../../src/base/rpc/generated/varve/v1/log.codec.ts';
import type { BatchView } from '../../src/core/records/batch-view.ts';
import { splitBatches } from '../../src/core/records/validate-batch.ts';

/** Values `from` to below `to` as texts, which tests send to see order and completeness. */
export const numbers = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, i) => String(from + i));

/** The batches in a request, for what their headers say. */
export const batchesOf = (request: ProduceRequest): BatchView[] =>
  request.partitions.flatMap(({ records }) => splitBatches(records));
