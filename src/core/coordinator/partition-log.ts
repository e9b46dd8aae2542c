import { Compression } from '../../base/codec/compression.ts';
import type { Clock } from '../../base/env/ports.ts';
import { ApiError, type ProtocolError } from '../../base/model/errors.ts';
import type { Offset, ProducerId, TopicPartition } from '../../base/model/ids.ts';
import type { Refused } from '../../base/model/refusal.ts';
import { BatchBuilder } from '../records/batch-builder.ts';
import { BatchView } from '../records/batch-view.ts';
import {
  buildTransactionMarker,
  readMarker,
  type TransactionMarker,
} from '../records/control-batch.ts';
import { RecordCursor } from '../records/record-cursor.ts';
import type { ShardLog } from './shard-log.ts';

/** Key and value of a record in a partition; a null value deletes the key. */
export interface KeyedBytes {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  /**
   * Set for a record that counts only if a transaction commits. It is the same for all records of
   * an entry.
   */
  readonly producer?:
    | { readonly producerId: ProducerId; readonly producerEpoch: number }
    | undefined;
  /** Set for an entry that is the marker of a transaction. Key and value are then empty. */
  readonly marker?: TransactionMarker;
}

export const markerEntry = (marker: TransactionMarker): KeyedBytes => ({
  key: new Uint8Array(0),
  value: null,
  marker,
});

interface ReadBatches {
  readonly ok: true;
  /** Each has whole batches. */
  readonly batches: readonly Uint8Array[];
  readonly nextOffset: Offset;
  readonly release?: () => void;
}

/** Receives the events of a partition. */
export interface PartitionListener {
  appended(): void;
  /** The high watermark has moved. */
  offsetsMoved(): void;
  /** This broker leads the partition no more. */
  ended(error: ProtocolError): void;
}

/** A partition that this broker leads, and to which only the shard appends. */
export interface LedPartition {
  /** Everything before it is committed. */
  readonly highWatermark: Offset;
  /** Whether the high watermark covers all that was in the log when the leadership began. */
  readonly knowsSafeRecords: boolean;
  readonly log: {
    readonly topicPartition: TopicPartition;
    readonly logStartOffset: Offset;
    readonly logEndOffset: Offset;
    readonly sizeInBytes: number;
  };
  append(
    records: Uint8Array,
    origin: 'coordinator',
  ): { readonly ok: true; readonly lastOffset: Offset } | Refused;
  read(
    from: Offset,
    options: {
      readonly purpose: 'sequential';
      readonly maxBytes: number;
      readonly isolation: 'read_uncommitted';
    },
  ): ReadBatches | Refused | Promise<ReadBatches | Refused>;
  subscribe(listener: PartitionListener): void;
  unsubscribe(listener: PartitionListener): void;
}

/** A batch of a shard is far smaller, compressed or not. */
const MAX_BATCH_BYTES = 64 * 1024 * 1024;

/** The log of a shard in a partition: an entry is a batch, a position an offset. */
export class PartitionLog implements ShardLog<KeyedBytes> {
  readonly #partition: LedPartition;
  readonly #clock: Clock;

  constructor(partition: LedPartition, clock: Clock) {
    this.#partition = partition;
    this.#clock = clock;
  }

  get nextPosition(): number {
    return this.#partition.log.logEndOffset;
  }

  append(records: readonly KeyedBytes[]): number {
    const { marker } = records[0]!;
    const batch = marker === undefined ? this.#batchOf(records) : buildTransactionMarker(marker);
    const outcome = this.#partition.append(batch, 'coordinator');
    if (!outcome.ok) throw new ApiError(outcome.error, outcome.detail);
    return outcome.lastOffset + 1;
  }

  #batchOf(records: readonly KeyedBytes[]): Uint8Array {
    const { producer } = records[0]!;
    const ofTransaction = producer && {
      isTransactional: true,
      producer: { id: producer.producerId, epoch: producer.producerEpoch, baseSequence: 0 },
    };
    const builder = new BatchBuilder({ compression: Compression.none, ...ofTransaction });
    const timestampMs = this.#clock.wallMs();
    for (const { key, value } of records) builder.append({ key, value, timestampMs, headers: [] });
    return builder.build();
  }
}

/**
 * Calls `visit` for each record and marker of whole batches. `visit` gets a view, which later reads
 * may overwrite.
 */
export function visitRecords(
  batches: Uint8Array,
  visit: (record: KeyedBytes, offset: Offset) => void,
): void {
  for (let at = 0; at < batches.length;) {
    const batch = new BatchView(batches, at);
    at += batch.sizeInBytes;
    if (batch.recordCount === 0) continue;
    const { producerId, producerEpoch } = batch;
    const producer = batch.isTransactional ? { producerId, producerEpoch } : undefined;
    if (batch.isControl) {
      const record = readMarker(batch);
      if (record === undefined) continue;
      const marker = { ...record, producerId, producerEpoch, timestampMs: batch.maxTimestamp };
      visit(markerEntry(marker), batch.baseOffset);
      continue;
    }
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_BATCH_BYTES });
    while (cursor.advance()) {
      const { key, value, offset } = cursor;
      if (key !== null) visit({ key, value, producer }, offset);
    }
  }
}
