import {
  Compression,
  codecOfTopic,
  compress,
  decompress,
} from '../../../base/codec/compression.ts';
import { hasLinkedBlocks } from '../../../base/codec/lz4-frame.ts';
import { CorruptError } from '../../../base/codec/reader.ts';
import { isOneZstdFrame } from '../../../base/codec/zstd-frame.ts';
import type { Env } from '../../../base/env/ports.ts';
import { TimeSlices } from '../../../base/env/time-slices.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { TopicLogConfig } from '../../log/topic-config.ts';
import {
  BATCH_HEADER_BYTES,
  BatchAttribute,
  BatchField,
  type BatchView,
  batchSizeAt,
} from '../../records/batch-view.ts';
import { withPayload } from '../../records/rebuild-batch.ts';
import { splitBatches } from '../../records/validate-batch.ts';
import type { Partition } from '../../replication/partition.ts';

/** These two bound the memory for decompressed records, and leave threads for the disk. */
const MAX_RUNNING = 4;
const MAX_CONTENT_BYTES = 16 * 1024 * 1024;

type Deps = Pick<Env, 'clock' | 'timers' | 'compressor'> & { readonly logger: Logger };

export interface Converted {
  readonly records: Uint8Array;
  /** The decompressed payload of the first batch, which saves the log's check that work. */
  readonly content?: Uint8Array | undefined;
}

/**
 * Converts produced batches to the `compression.type` of their topic, in order for each partition.
 * It refuses nothing: a batch that cannot be converted passes as it is, and the log judges it.
 */
export class CompressionQueue {
  readonly #deps: Deps;
  readonly #slices: TimeSlices;
  /** Resolves when the partition's last queued write is done. */
  readonly #tails = new Map<Partition, Promise<void>>();
  /** Resolves when a write that has left the queue, but still waits, is done. */
  readonly #holds = new Map<Partition, Promise<void>>();
  /** At most one for each partition, so partitions take turns. */
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#slices = new TimeSlices(deps.clock, deps.timers);
  }

  /** Whether the batches need converting, or would overtake some that do. */
  // Hot path: other topics pay a look at the first batch's headers.
  mustQueue(partition: Partition, records: Uint8Array): boolean {
    if (this.#tails.size > 0 && this.#tails.has(partition)) return true;
    if (this.#holds.size > 0 && this.#holds.has(partition)) return true;
    const codec = targetCodec(partition.log.config, records);
    if (codec === undefined) return false;
    return unlessCorrupt(() => splitBatches(records))?.some(isNot(codec)) ?? false;
  }

  /** Keeps the later writes of a partition behind one that waits. `done` must not reject. */
  hold(partition: Partition, done: Promise<void>): void {
    this.#holds.set(
      partition,
      done.finally(() => this.#holds.delete(partition)),
    );
  }

  /**
   * Calls `append` with the converted batches. Rejects only if that throws.
   *
   * @param beginByMs after this monotonic time they pass as they are, so that a backlog drains
   */
  async add(
    partition: Partition,
    records: Uint8Array,
    beginByMs: number,
    append: (converted: Converted) => void,
  ): Promise<void> {
    const previous = this.#tails.get(partition);
    const done = Promise.withResolvers<void>();
    this.#tails.set(partition, done.promise);
    await previous;
    if (this.#holds.has(partition)) await this.#holds.get(partition);
    if (this.#running < MAX_RUNNING) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      const { clock, logger } = this.#deps;
      let converted: Converted = { records };
      if (clock.monotonicMs() <= beginByMs)
        converted = await this.#convertAll(records, partition.log.config).catch((err: unknown) => {
          logger.warn({ err, ...partition.topicPartition }, 'could not compress a batch');
          return { records };
        });
      await this.#slices.run(() => append(converted));
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
      if (this.#tails.get(partition) === done.promise) this.#tails.delete(partition);
      done.resolve();
    }
  }

  async #convertAll(records: Uint8Array, config: TopicLogConfig): Promise<Converted> {
    const codec = targetCodec(config, records);
    const batches = unlessCorrupt(() => splitBatches(records));
    if (codec === undefined || !batches?.some(isNot(codec))) return { records };
    // As in Kafka, the limit also counts for a batch as it was sent.
    if (batches.some(({ sizeInBytes }) => sizeInBytes > config.maxMessageBytes)) return { records };
    // Growth must not cause a refusal: the batch may be the retry of one that is stored.
    let spareBytes = Math.min(config.maxMessageBytes, config.segmentBytes) - records.length;
    const parts: Uint8Array[] = [];
    let firstContent: Uint8Array | undefined;
    for (const batch of batches) {
      const { records: converted, content } = await this.#slices.run(() =>
        this.#convert(batch, codec),
      );
      if (batch === batches[0]) firstContent = content;
      const growth = Math.max(0, converted.length - batch.sizeInBytes);
      // Every reader understands a plain batch, so that changes only if it saves space.
      const fits = growth === 0 || (batch.compression !== Compression.none && growth <= spareBytes);
      if (fits) spareBytes -= growth;
      parts.push(fits ? converted : batch.bytes);
    }
    return {
      records: parts.length === 1 ? parts[0]! : Buffer.concat(parts),
      content: firstContent,
    };
  }

  async #convert(batch: BatchView, codec: Compression): Promise<Converted> {
    // A new checksum would hide the damage.
    if (!isNot(codec)(batch) || !batch.isCrcValid()) return { records: batch.bytes };
    const content = unlessCorrupt(() =>
      decompress(batch.compression, batch.payload, MAX_CONTENT_BYTES),
    );
    if (content === undefined) return { records: batch.bytes };
    return { records: withPayload(batch, codec, await this.#compress(codec, content)), content };
  }

  /** lz4 and snappy take about as long as the log's check of a batch, so they need no thread. */
  #compress(codec: Compression, content: Uint8Array): Uint8Array | Promise<Uint8Array> {
    if (codec === Compression.gzip) return this.#deps.compressor.compress('gzip', content);
    if (codec === Compression.zstd) return this.#deps.compressor.compress('zstd', content);
    return compress(codec, content);
  }
}

/** Undefined if the batches stay as they were sent. */
function targetCodec(
  { compressionType }: TopicLogConfig,
  records: Uint8Array,
): Compression | undefined {
  if (compressionType !== 'producer') return codecOfTopic(compressionType);
  return stopsReaders(records) ? codecOfFirst(records) : undefined;
}

const codecOfFirst = (records: Uint8Array) =>
  (records[BatchField.attributes + 1]! & BatchAttribute.codecMask) as Compression;

/**
 * Our decoders read more than some consumers do: Java stops at linked lz4 blocks, and librdkafka at
 * bytes after a zstd frame. This reads the first batch, as Kafka's clients send one.
 */
function stopsReaders(records: Uint8Array): boolean {
  const codec = codecOfFirst(records);
  if (codec === Compression.lz4) return hasLinkedBlocks(records, BATCH_HEADER_BYTES);
  if (codec !== Compression.zstd) return false;
  return !isOneZstdFrame(records.subarray(BATCH_HEADER_BYTES, batchSizeAt(records, 0)));
}

const isNot = (codec: Compression) => (batch: BatchView) =>
  batch.compression !== codec || stopsReaders(batch.bytes);

function unlessCorrupt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return undefined;
  }
}
