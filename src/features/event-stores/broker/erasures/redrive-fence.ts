import { CorruptError } from '../../../../base/codec/reader.ts';
import type { Clock } from '../../../../base/env/ports.ts';
import type { TopicId } from '../../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../../base/model/refusal.ts';
import type { MetadataImage, TopicImage } from '../../../../core/metadata/image.ts';
import { DEAD_LETTER_HEADER, FENCE_HEADER } from '../../../../core/records/dead-letter-headers.ts';
import { RecordCursor } from '../../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../../core/records/record-times.ts';
import { refusalOfCorrupt, splitBatches } from '../../../../core/records/validate-batch.ts';
import { deadLetterHeadersAt, originAt } from '../../../queues/broker/record-walk.ts';
import { sourcesOf } from '../../../queues/rules/origin.ts';

/** After this broker's check a purge may wait 8 s for others, and then 30 s for the controller. */
const PURGE_MS = 60_000;

/**
 * A redrive has dead letters in its memory, where no pass finds them. This keeps it from returning
 * them when the markers that would erase them are gone, or about to go.
 */
export class RedriveFence {
  readonly #clock: Clock;
  /** Until when the purge of each store is expected. */
  readonly #closed = new Map<string, number>();
  readonly #start: { readonly wallMs: number; readonly monotonicMs: number };

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#start = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
  }

  /** This broker has agreed to the purge of a store. */
  close(topicId: string): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [other, untilMs] of this.#closed) if (untilMs < nowMs) this.#closed.delete(other);
    this.#closed.set(topicId, nowMs + PURGE_MS);
  }

  /** @param records the batches for a redrive topic */
  refusal(image: MetadataImage, records: Uint8Array, from: 'client' | 'broker'): Refusal | null {
    try {
      for (const batch of splitBatches(records)) {
        const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
        while (cursor.advance()) {
          // By that header a client could delete dead letters without the right to.
          if (
            from === 'client' &&
            deadLetterHeadersAt(cursor).some(({ key }) => key === DEAD_LETTER_HEADER)
          )
            return refuse('INVALID_RECORD', `only brokers write the header ${DEAD_LETTER_HEADER}`);
          const refusal = this.#refusalAt(image, cursor);
          if (refusal !== null) return refusal;
        }
      }
      return null;
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      return refusalOfCorrupt(error);
    }
  }

  #isClosed({ topicId, deletion }: TopicImage): boolean {
    if (deletion === undefined) return false;
    // The process before this one may have agreed to the purge.
    const isOlder = deletion.deletedAtMs < this.#start.wallMs;
    const untilMs = this.#closed.get(topicId) ?? (isOlder ? this.#start.monotonicMs + PURGE_MS : 0);
    return untilMs > this.#clock.monotonicMs();
  }

  #refusalAt(image: MetadataImage, cursor: RecordCursor): Refusal | null {
    const origin = originAt(cursor);
    const fence = origin && cursor.headers.findLast(({ key }) => key === FENCE_HEADER);
    // Only the records of a redrive have one.
    if (origin === undefined || fence === undefined) return null;
    const isClosed = sourcesOf(image, origin).some(({ store }) => this.#isClosed(store));
    // The producer repeats a batch after this error.
    if (isClosed)
      return refuse(
        'NOT_ENOUGH_REPLICAS',
        `the redrive waits, as ${origin.topic} may be about to be purged`,
      );
    const isCurrent = `${Buffer.from(fence.value ?? [])}` === image.removedTopics.last;
    const topic = image.topics.get(origin.topicId as TopicId);
    // While a topic was deleted, a restored one may have had its name, and the markers.
    const wasNeverDeleted = topic !== undefined && topic.formerNames === undefined;
    return isCurrent || wasNeverDeleted
      ? null
      : refuse(
          'POLICY_VIOLATION',
          'a topic was purged since these letters were read; redrive again',
        );
  }
}
