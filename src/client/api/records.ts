import type { RecordHeader } from '../../core/records/record.ts';

/** For headers whose order counts, or whose names repeat. */
export interface OutgoingHeader {
  /** The name of the header. */
  readonly key: string;
  /** A string is written as UTF-8. */
  readonly value: Uint8Array | string | null;
}

/** A record to send. Its bytes are copied once the buffer has space: do not change them before. */
export interface ProducerRecord<K, V> {
  /** The name of the topic. */
  readonly topic: string;
  /** Records with equal keys go to the same partition; `null` or not given is none. */
  readonly key?: K | null;
  /** `null` is a tombstone: in a compacted topic it deletes what has the same key. */
  readonly value: V | null;
  /** Named values beside the record's own; a string is written as UTF-8. */
  readonly headers?:
    | Readonly<Record<string, Uint8Array | string | null>>
    | Iterable<readonly [string, Uint8Array | string | null]>
    | readonly OutgoingHeader[];
  /**
   * Sends the record to this partition, bypassing the partitioner. A record that was read, which
   * has an `offset`, goes where its key belongs. To choose its partition, leave `offset` out.
   */
  readonly partition?: number | undefined;
  /** Ms since 1970; now, if not given. */
  readonly timestampMs?: number | null | undefined;
  /**
   * The record is dropped if one with the same key and id was stored within the topic's
   * `deduplication.window.ms`. 1 to 256 bytes. It needs a key, and no `partition` or `timestampMs`.
   * A record that was read may have those, and gets the time of its arrival.
   */
  readonly deduplicationId?: string;
}

/** Where a record was stored. */
export interface RecordMetadata {
  /** The name of the topic. */
  readonly topic: string;
  /** The index of the partition, from 0. */
  readonly partition: number;
  /** -1 if the record is stored at an offset that the broker no longer knows (a late retry). */
  readonly offset: number;
  /**
   * Time of the record in ms since 1970: its own, or that of the append if the topic keeps that.
   */
  readonly timestampMs: number;
  /**
   * Set for a record with a `deduplicationId`. If true, it was stored before, perhaps by an attempt
   * of this call whose response was lost. The other fields then describe that record.
   */
  readonly duplicate?: boolean;
}

/** A record that was read. */
export interface ConsumerRecord<K = Uint8Array, V = Uint8Array> {
  /** The name of the topic. */
  readonly topic: string;
  /** The index of the partition, from 0. */
  readonly partition: number;
  /** The position of the record in its partition. */
  readonly offset: number;
  /** Ms since 1970; -1 if the record has no time. */
  readonly timestampMs: number;
  /** `null` if the record has none. Bytes are a view that may keep the whole response in memory. */
  readonly key: K | null;
  /** `null` is a tombstone. Bytes are a view that may keep the whole response in memory. */
  readonly value: V | null;
  /** In the order in which they were sent. `headerText` reads one by its name. */
  readonly headers: readonly RecordHeader[];
}

/** The records of one batch that are wanted. */
export interface ConsumedBatch<K = Uint8Array, V = Uint8Array> {
  /** The name of the topic. */
  readonly topic: string;
  /** The index of the partition, from 0. */
  readonly partition: number;
  /** In the order of their offsets. */
  readonly records: readonly ConsumerRecord<K, V>[];
  /** The position of the partition after this batch. */
  readonly nextOffset: number;
}

/**
 * Where a record is: the result of a write, or a record that was read. An offset of -1 stands for
 * no record.
 */
export interface RecordPlace {
  /** The name of the topic. */
  readonly topic: string;
  /** The index of the partition, from 0. */
  readonly partition: number;
  /** The position of the record in its partition. */
  readonly offset: number;
}
