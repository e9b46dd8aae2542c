import { Compression, compress } from '../../base/codec/compression.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { assert } from '../../base/model/assert.ts';
import { BATCH_HEADER_BYTES } from './batch-view.ts';
import { type NewRecord, type RecordPlace, writeRecord } from './record.ts';
import { type BatchProducer, sealBatch } from './seal-batch.ts';

export interface BatchBuilderOptions {
  readonly compression: Compression;
  /** Makes the batch idempotent. */
  readonly producer?: BatchProducer;
  /** Needs a producer. */
  readonly isTransactional?: boolean;
}

/**
 * Builds one batch. Uncompressed batches have exactly the bytes that Kafka's Java client would
 * write. Records carry the producer's time; only a log changes it to the append time
 * (`BatchView.setLogAppendTime`). The caller limits the size: it reads `estimatedBytes`.
 */
export class BatchBuilder {
  readonly #options: BatchBuilderOptions;
  readonly #writer: ByteWriter;
  #recordCount = 0;
  #baseTimestamp = -1;
  #maxTimestamp = -1;
  #isBuilt = false;

  /** @param expectedBytes spares a larger batch the steps in which its buffer would grow */
  constructor(options: BatchBuilderOptions, expectedBytes?: number) {
    assert(
      options.isTransactional !== true || options.producer !== undefined,
      'a transactional batch has a producer',
    );
    this.#options = options;
    this.#writer = new ByteWriter(expectedBytes);
    this.#writer.reserve(BATCH_HEADER_BYTES);
  }

  get recordCount(): number {
    return this.#recordCount;
  }

  /** The size of the batch so far without compression, including the header. */
  get estimatedBytes(): number {
    return this.#writer.length;
  }

  append(record: NewRecord): void {
    const { timestampMs } = record;
    assert(!this.#isBuilt, 'a batch that was built takes no more records');
    assert(
      Number.isSafeInteger(timestampMs) && timestampMs >= -1,
      'a timestamp is a safe integer from -1',
    );
    if (this.#recordCount === 0) this.#baseTimestamp = timestampMs;
    this.#maxTimestamp = Math.max(this.#maxTimestamp, timestampMs);
    writeRecord(this.#writer, record, this.#placeOf(record));
    this.#recordCount++;
  }

  /**
   * Compresses the records and writes the header. The builder cannot be used afterwards. The result
   * may be a view of a larger buffer. Brokers accept only batches from offset 0 and assign the real
   * offsets themselves.
   */
  build(baseOffset = 0): Uint8Array {
    assert(this.#recordCount > 0, 'a batch that is built has records');
    assert(!this.#isBuilt, 'a batch is built once');
    this.#isBuilt = true;
    const bytes = this.#compressed();
    sealBatch(bytes, {
      baseOffset,
      compression: this.#options.compression,
      isTransactional: this.#options.isTransactional ?? false,
      isControl: false,
      recordCount: this.#recordCount,
      baseTimestamp: this.#baseTimestamp,
      maxTimestamp: this.#maxTimestamp,
      producer: this.#options.producer,
    });
    return bytes;
  }

  #placeOf(record: NewRecord): RecordPlace {
    const timestampDelta = this.#recordCount === 0 ? 0 : record.timestampMs - this.#baseTimestamp;
    return { offsetDelta: this.#recordCount, timestampDelta };
  }

  #compressed(): Uint8Array {
    const plain = this.#writer.toBytes();
    const { compression } = this.#options;
    if (compression === Compression.none) return plain;
    const block = compress(compression, plain.subarray(BATCH_HEADER_BYTES));
    const bytes = new Uint8Array(BATCH_HEADER_BYTES + block.length);
    bytes.set(block, BATCH_HEADER_BYTES);
    return bytes;
  }
}
