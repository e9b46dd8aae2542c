import type { ByteReader } from '../codec/reader.ts';
import type { ByteWriter } from '../codec/writer.ts';
import {
  readCount,
  readFlag,
  readList,
  readLong,
  readText,
  readTopicId,
  writeText,
} from './record-fields.ts';
import type { BucketClaim, TierPointer, TierRecord } from './tiers.ts';

export function writeTierRecord(out: ByteWriter, record: TierRecord): void {
  if (record.type === 'bucket-claim') {
    writeClaim(out, record.claim);
    return;
  }
  out.utf8(record.topicId);
  if (record.type === 'tier-purge') {
    out.int64(record.generation);
    return;
  }
  out.int32(record.partition);
  writePointer(out, record.pointer);
}

function writeClaim(out: ByteWriter, claim: BucketClaim): void {
  out.int64(claim.generation);
  writeText(out, claim.token);
  writeText(out, claim.previousToken);
  out.int64(claim.firstGeneration);
  writeText(out, claim.clusterId);
  out.int32(claim.places.length);
  for (const place of claim.places) writeText(out, place);
}

export const readBucketClaim = (reader: ByteReader): TierRecord => ({
  type: 'bucket-claim',
  claim: {
    generation: readLong(reader),
    token: readText(reader),
    previousToken: readText(reader),
    firstGeneration: readLong(reader),
    clusterId: readText(reader),
    places: readList(reader, 4, () => readText(reader)),
  },
});

function writePointer(out: ByteWriter, { sweep, ...pointer }: TierPointer): void {
  out.int64(pointer.revision);
  writeText(out, pointer.root);
  out.int64(pointer.startOffset);
  out.int64(pointer.endOffset);
  out.int32(pointer.lastEpoch);
  out.int64(pointer.bytes);
  out.int64(pointer.maxTimestampMs);
  out.int64(pointer.erasureSinceMs);
  out.int64(pointer.evictedTo);
  out.int64(pointer.evictedTimestampMs);
  out.int8(Number(sweep !== undefined));
  if (sweep === undefined) return;
  out.int64(sweep.revision);
  writeText(out, sweep.root);
  out.int64(sweep.generation);
}

export const readTierPointer = (reader: ByteReader): TierRecord => ({
  type: 'tier-pointer',
  topicId: readTopicId(reader),
  partition: readCount(reader),
  pointer: {
    revision: readLong(reader),
    root: readText(reader),
    startOffset: readLong(reader),
    endOffset: readLong(reader),
    lastEpoch: reader.int32(),
    bytes: readLong(reader),
    maxTimestampMs: reader.int64(),
    erasureSinceMs: readLong(reader),
    evictedTo: readLong(reader),
    evictedTimestampMs: reader.int64(),
    ...(readFlag(reader) && {
      sweep: { revision: readLong(reader), root: readText(reader), generation: readLong(reader) },
    }),
  },
});

export const readTierPurge = (reader: ByteReader): TierRecord => ({
  type: 'tier-purge',
  topicId: readTopicId(reader),
  generation: readLong(reader),
});
