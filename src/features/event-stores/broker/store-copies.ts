import { CorruptError } from '../../../base/codec/reader.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { type Offset, offset, offsetAfter } from '../../../base/model/ids.ts';
import { errorOf } from '../../../base/model/refusal.ts';
import type {
  FillStoreRequest,
  FillStoreResponse,
  FindStoreEndResponse,
  ReadStoreRequest,
  ReadStoreResponse,
  StorePartition,
} from '../../../base/rpc/generated/varve/v1/copy.ts';
import { ITEM_OVERHEAD_BYTES } from '../../../core/broker/produce/produce.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { emptyBatch } from '../../../core/records/rebuild-batch.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { refusalOfCorrupt, splitBatches } from '../../../core/records/validate-batch.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { FeatureServices } from '../../feature-services.ts';
import type { KeyedRecord } from './erasures/erasures.ts';
import { KeyedPartition } from './keyed-partition.ts';
import { findMisplacedKey } from './misplaced-keys.ts';

const TIMEOUT_MS = 10_000;
const READ_BYTES = 1024 * 1024;
const MAX_FIRST_OFFSET = 2 ** 46;
/** A batch counts its offsets in 31 bits. */
const MAX_GAP = 2 ** 31 - 1;

/** @throws ApiError here and in all functions below */
function storeAt(services: FeatureServices, place: StorePartition | undefined): KeyedPartition {
  if (place === undefined)
    throw new ApiError(Errors.INVALID_REQUEST, 'the request names no partition');
  const keyed = new KeyedPartition(services, { ...place, mayBeIncomplete: true }, [], TIMEOUT_MS);
  if (keyed.isTable || keyed.isLookup)
    throw new ApiError(Errors.INVALID_REQUEST, `topic ${place.topic} is not an event store`);
  return keyed;
}

/**
 * A closed store ends here for good. This leader appends no more. No earlier one can commit, as
 * this one is confirmed. A later one is elected after the closing, so it knows of it.
 */
export async function findStoreEnd(
  services: FeatureServices,
  place: StorePartition | undefined,
  signal: AbortSignal,
): Promise<FindStoreEndResponse> {
  const { metadata, controller } = services;
  await metadata.reached(await controller.currentPosition(signal), signal);
  const keyed = storeAt(services, place);
  const { leader, log } = keyed.partition;
  const isClosed = log.config.allowedWrites === 'none';
  const endOffset = await committedEnd(keyed);
  await keyed.confirm();
  // Another broker may have led meanwhile, and the log may have other records.
  if (keyed.partition.leader !== leader) throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
  return { endOffset, isClosed };
}

async function committedEnd(keyed: KeyedPartition): Promise<Offset> {
  const end = keyed.partition.log.logEndOffset;
  if (end > 0) await keyed.committed(offsetAfter(end, -1));
  return end;
}

export async function readStore(
  services: FeatureServices,
  { place, fromOffset }: ReadStoreRequest,
): Promise<ReadStoreResponse> {
  if (fromOffset < 0) throw new ApiError(Errors.INVALID_REQUEST, `${fromOffset} is not an offset`);
  const keyed = storeAt(services, place);
  const options = {
    purpose: 'sequential',
    maxBytes: READ_BYTES,
    isolation: 'read_uncommitted',
  } as const;
  const read = await keyed.partition.read(offset(fromOffset), options);
  if (!read.ok) throw new ApiError(read.error, read.detail);
  const batches = Buffer.concat(read.batches);
  read.release?.();
  const tables = await keyed.tables();
  const suspects: KeyedRecord[] = [];
  for (const batch of tables.markersEnd > fromOffset ? splitBatches(batches) : []) {
    if (batch.isControl) continue;
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (cursor.advance()) {
      const { key } = cursor;
      if (key !== null && tables.mayHaveMarker(key)) suspects.push({ key, offset: cursor.offset });
    }
  }
  const erasedOffsets = await services.erasures.ofEvents(keyed.partition, suspects);
  return { batches, nextOffset: read.nextOffset, erasedOffsets };
}

export async function fillStore(
  services: FeatureServices,
  request: FillStoreRequest,
): Promise<FillStoreResponse> {
  const keyed = storeAt(services, request.place);
  const { memory } = services;
  const bytes = request.batches.length + ITEM_OVERHEAD_BYTES;
  if (!memory.tryTake(bytes)) throw new ApiError(Errors.BROKER_OVERLOADED);
  try {
    const isStored = keyed.partition.log.logEndOffset === request.endOffset;
    if (isStored) append(services, keyed.partition, request);
    return { isStored, endOffset: await committedEnd(keyed) };
  } finally {
    memory.give(bytes);
  }
}

function append(
  { replicas, partitionMeters }: FeatureServices,
  partition: Partition,
  { source, firstOffset, batches: bytes }: FillStoreRequest,
): void {
  const { log, topicId, topicPartition, leaderEpoch } = partition;
  if (log.config.isIncompleteCopy !== true || log.config.copySource !== source) {
    const detail = `${topicPartition.topic} is not being filled from this source; that needs copy.incomplete and copy.source`;
    throw new ApiError(Errors.POLICY_VIOLATION, detail);
  }
  if (firstOffset > MAX_FIRST_OFFSET)
    throw new ApiError(Errors.INVALID_REQUEST, `a store begins at 2^46 or before`);
  // The log keeps the bytes, and wants no `Buffer`.
  const records = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  const { length: partitionCount } = replicas.image.topics.get(topicId)!.partitions;
  const misplaced = findMisplacedKey(records, topicPartition.partition, partitionCount);
  if (misplaced !== null) throw errorOf(misplaced);
  const batches = batchesIn(records);
  while (log.logEndOffset < firstOffset) {
    const baseOffset = log.logEndOffset;
    const lastOffset = offset(Math.min(firstOffset, baseOffset + MAX_GAP) - 1);
    const gap = partition.append(emptyBatch({ baseOffset, lastOffset, leaderEpoch }), 'leader');
    if (!gap.ok) throw errorOf(gap);
  }
  const { producedRecords, producedBytes } = partitionMeters.of(topicPartition);
  // One at a time, so that a segment may end between any two.
  for (const batch of batches) {
    const outcome = partition.append(batch.bytes, 'copy');
    if (!outcome.ok) throw errorOf(outcome);
    producedRecords.add(batch.recordCount);
    producedBytes.add(batch.sizeInBytes);
  }
}

function batchesIn(records: Uint8Array): BatchView[] {
  try {
    const batches = splitBatches(records);
    if (!batches.some(({ hasProducer }) => hasProducer)) return batches;
  } catch (error) {
    throw error instanceof CorruptError ? errorOf(refusalOfCorrupt(error)) : error;
  }
  throw new ApiError(Errors.INVALID_RECORD, 'a copied batch must name no producer');
}
