import { type Compression, canCompress, codecOfTopic } from '../../base/codec/compression.ts';
import { BatchBuilder } from '../../core/records/batch-builder.ts';
import { BATCH_HEADER_BYTES } from '../../core/records/batch-view.ts';
import type { ClusterMetadata } from '../cluster/cluster-metadata.ts';
import { VarveError } from '../errors.ts';
import type { EncodedRecord } from '../producer/outbox.ts';
import { ProducerBatch } from '../producer/producer-batch.ts';

interface Settings {
  readonly compression: Compression;
  readonly requestTimeoutMs: number;
}

/**
 * Checks the results of a pipeline against the limits of their topics. The leader would refuse one
 * only in the commit, when its record is finished and `onError` can no longer set it aside.
 */
export class ResultSizes {
  readonly #metadata: ClusterMetadata;
  readonly #settings: Settings;

  constructor(metadata: ClusterMetadata, settings: Settings) {
    this.#metadata = metadata;
    this.#settings = settings;
  }

  /** Hot path. False if only `check` can tell. */
  readonly surelyFits = ({ topic, record }: EncodedRecord): boolean => {
    const known = this.#metadata.topic(topic);
    if (known === undefined) return false;
    const { maxBatchBytes = Number.POSITIVE_INFINITY } = known;
    return BATCH_HEADER_BYTES + ProducerBatch.boundOf(record) <= maxBatchBytes;
  };

  /** Asks for the limit anew, as it may have been raised. */
  async check(results: readonly EncodedRecord[], signal: AbortSignal): Promise<void> {
    for (const result of results) {
      if (this.surelyFits(result)) continue;
      const { topic, record } = result;
      const options = { timeoutMs: this.#settings.requestTimeoutMs, signal };
      // A missing topic or an outage is not the fault of this record. The commit meets it, too.
      const known = await this.#metadata.load(topic, options).catch(() => undefined);
      if (known === undefined) return;
      if (known.maxBatchBytes === undefined || this.surelyFits(result)) continue;
      const codec = codecOfTopic(known.compressionType);
      const compression =
        codec !== undefined && canCompress(codec) ? codec : this.#settings.compression;
      const batch = new BatchBuilder({ compression });
      batch.append(record);
      const { length } = batch.build();
      if (length > known.maxBatchBytes)
        throw new VarveError(
          'MESSAGE_TOO_LARGE',
          `a result for ${topic} takes ${length} bytes; ${known.maxBatchBytes} are allowed (max.message.bytes of the topic)`,
        );
    }
  }
}
