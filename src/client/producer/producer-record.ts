/** A record to send. Its bytes are copied once the buffer has space: do not change them before. */
export interface ProducerRecord<K, V> {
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
  /** Sends the record to this partition, bypassing the partitioner. */
  readonly partition?: number;
  /** Ms since 1970; now, if not given. */
  readonly timestampMs?: number;
}

/** For headers whose order counts, or whose names repeat. */
export interface OutgoingHeader {
  readonly key: string;
  readonly value: Uint8Array | string | null;
}
