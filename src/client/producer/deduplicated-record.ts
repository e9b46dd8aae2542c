import { partitionForKey } from '../../codec/murmur2.ts';
import { DEDUPLICATION_WINDOW } from '../../model/deduplication.ts';
import { DEDUPLICATION_LEVEL } from '../../model/features.ts';
import { keyedKind } from '../../model/topic-kinds.ts';
import { MAX_ID_BYTES } from '../../records/append-id.ts';
import type { KeyRecord } from '../../rpc/generated/varve/v1/key.ts';
import type { RecordMetadata } from '../api/records.ts';
import type { TopicMetadata } from '../cluster/cluster-metadata.ts';
import type { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import type { KeyRouter } from '../keys/key-router.ts';
import {
  APPENDS,
  BROKER_TIMEOUT_MS,
  ITEM_BYTES,
  MAX_PARTS,
  PART_BYTES,
} from '../keys/key-stream.ts';
import { text } from '../options.ts';

/** A record as the producer or the gateway has it. */
interface GivenRecord {
  readonly key?: Uint8Array | null | undefined;
  readonly value?: Uint8Array | null | undefined;
  readonly headers?: readonly { key: string; value?: Uint8Array | null | undefined }[] | undefined;
}

/** Why a record with a deduplication id cannot choose these. */
export const NO_PARTITION =
  'a record with a deduplication id goes to the partition of its key, where its duplicates are found';
export const NO_TIMESTAMP = 'a record with a deduplication id gets the time of its arrival';

/**
 * A record with a deduplication id. It travels as an append without conditions, so brokers need not
 * look for ids in the batches of producers.
 */
export class DeduplicatedRecord {
  readonly key: Uint8Array;
  readonly #id: string;
  readonly #record: KeyRecord;
  readonly #bytes: number;

  /** Checks the record. Its bytes must stay unchanged until it is sent. */
  constructor(id: string, { key, value, headers = [] }: GivenRecord, maxBytes: number) {
    const idBytes = Buffer.byteLength(text('a deduplication id', id));
    // UTF-8 has one replacement for all lone surrogates, which would make different ids equal.
    if (idBytes === 0 || idBytes > MAX_ID_BYTES || !id.isWellFormed())
      throw argumentError(
        `a deduplication id is well-formed text of 1 to ${MAX_ID_BYTES} bytes, not ${JSON.stringify(id.slice(0, 300))}`,
      );
    if (!key)
      throw argumentError(
        'a record with a deduplication id needs a key; if it has none, use the id as its key',
      );
    if (headers.length > MAX_PARTS)
      throw argumentError(
        `a record with a deduplication id has at most ${MAX_PARTS} headers, not ${headers.length}`,
      );
    let bytes = ITEM_BYTES + 2 * PART_BYTES + idBytes + key.length + (value?.length ?? 0);
    for (const header of headers)
      bytes += PART_BYTES + Buffer.byteLength(header.key) + (header.value?.length ?? 0);
    if (bytes > maxBytes)
      throw new VarveError(
        'MESSAGE_TOO_LARGE',
        `the record with the deduplication id ${JSON.stringify(id)} takes ${bytes} bytes; at most ${maxBytes} can be sent (grpc.message.max.bytes of the broker)`,
      );
    this.key = key;
    this.#id = id;
    this.#bytes = bytes;
    this.#record = {
      key,
      value: value ?? undefined,
      headers: headers.map((header) => ({ key: header.key, value: header.value ?? undefined })),
      offset: 0,
      timestampMs: 0,
    };
  }

  /** Retries until the outcome is known, or the deadline has passed. */
  async send(router: KeyRouter, known: TopicMetadata, deadline: Deadline): Promise<RecordMetadata> {
    const { name: topic, topicId } = known;
    const partition = partitionForKey(this.key, known.partitions.length);
    const item = {
      correlationId: 0,
      topic,
      topicId,
      partition,
      id: this.#id,
      records: [this.#record],
      conditions: [],
      timeoutMs: BROKER_TIMEOUT_MS,
      ifFinished: false,
    };
    const call = { item, bytes: this.#bytes, isInDoubt: false };
    try {
      const { endOffset, timestampMs = -1, duplicate } = await router.call(APPENDS, call, deadline);
      return { topic, partition, offset: endOffset - 1, timestampMs, duplicate };
    } catch (cause) {
      if (!VarveError.is(cause)) throw cause;
      if (call.isInDoubt) {
        const message = `${cause.message}; the record may be stored: send it again with the deduplication id ${JSON.stringify(this.#id)}`;
        throw new VarveError('OUTCOME_UNKNOWN', message, { cause, retriable: cause.retriable });
      }
      // Brokers, the older ones too, word this refusal for the callers of an event store.
      if (cause.code !== 'INVALID_REQUEST' || keyedKind(known.keyIndex)) throw cause;
      throw argumentError(
        `topic ${topic} takes no deduplication ids; run \`varve topic alter ${topic} --config ${DEDUPLICATION_WINDOW}=1d\`, which needs metadata.version ${DEDUPLICATION_LEVEL}`,
      );
    }
  }
}
