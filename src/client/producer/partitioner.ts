import zlib from 'node:zlib';
import { legacyMurmur2, partitionForKey as partitionForBytes } from '../../base/codec/murmur2.ts';
import type { Random } from '../../base/env/ports.ts';
import type { Partitioner, PartitionerName } from '../api/producer.ts';
import type { TopicMetadata } from '../cluster/cluster-metadata.ts';
import { argumentError, type VarveError } from '../errors.ts';
import { oneOf, partitionIndex, wholeNumber } from '../options.ts';

/**
 * The partition to which a producer sends a key by default, as Kafka's Java client does. A text
 * counts as UTF-8.
 */
export function partitionForKey(key: Uint8Array | string, partitionCount: number): number {
  if (typeof key !== 'string' && !(key instanceof Uint8Array)) {
    throw argumentError(`a key is a Uint8Array or a string as it is stored, not ${String(key)}`);
  }
  const bytes = typeof key === 'string' ? Buffer.from(key) : key;
  return partitionForBytes(bytes, wholeNumber('partitionCount', partitionCount, { min: 1 }));
}

export const noPartition = ({ name, partitions }: TopicMetadata, partition: number): VarveError =>
  argumentError(`topic ${name} has partitions 0 to ${partitions.length - 1}, not ${partition}`);

/** Undefined leaves the choice to the built-in way. */
export type PartitionChoice = (...args: Parameters<Partitioner>) => number | undefined;

const KEY_HASHES: Record<PartitionerName, (key: Uint8Array) => number> = {
  librdkafka: (key) => zlib.crc32(key),
  'kafkajs-legacy': (key) => legacyMurmur2(key) & 0x7fff_ffff,
};

/** Checks option `partitioner`, and the results of a function. */
export function partitionChoice(option: Partitioner | PartitionerName): PartitionChoice {
  if (typeof option === 'function')
    return (topic, key, count) => partitionIndex(option(topic, key, count), topic);
  const names = Object.keys(KEY_HASHES) as PartitionerName[];
  const hashOf = KEY_HASHES[oneOf('partitioner, unless it is a function,', option, names)];
  return (_topic, key, count) => (key === null ? undefined : hashOf(key) % count);
}

/**
 * Where the records of one topic go. With a key: the partition that every Kafka client picks for it
 * (murmur2). Without: all to one partition until its batch has left, then to another at random
 * (KIP-480), so that batches are as few and as full as they can be.
 */
export class StickyPartitioner {
  readonly #random: Random;
  /** -1 while the next record picks one. */
  #current = -1;
  #previous = -1;
  /** Of the records that were given the current partition before they got into a batch. */
  #aheadBytes = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** @param hasLeader whether a partition has a known leader */
  pick(
    key: Uint8Array | null,
    partitionCount: number,
    hasLeader: (partition: number) => boolean,
  ): number {
    if (key !== null) return partitionForBytes(key, partitionCount);
    if (this.#current < 0 || this.#current >= partitionCount) {
      this.#current = this.#another(partitionCount, hasLeader);
    }
    return this.#current;
  }

  /** A batch for `partition` takes no more records. */
  batchClosed(partition: number): void {
    if (this.#current !== partition) return;
    this.#previous = partition;
    this.#current = -1;
    this.#aheadBytes = 0;
  }

  /** A record that waits was given the current partition. A batch of them counts as closed. */
  pickedAhead(bytes: number, batchBytes: number): void {
    this.#aheadBytes += bytes;
    if (this.#aheadBytes >= batchBytes) this.batchClosed(this.#current);
  }

  /** A random partition. Prefers one that has a leader and differs from the previous one. */
  #another(partitionCount: number, hasLeader: (partition: number) => boolean): number {
    const before = this.#previous;
    const choices: number[] = [];
    for (let partition = 0; partition < partitionCount; partition++) {
      if (partition !== before && hasLeader(partition)) choices.push(partition);
    }
    if (choices.length > 0) return choices[this.#random.uint32() % choices.length]!;
    const isAlone = before >= 0 && before < partitionCount && hasLeader(before);
    return isAlone ? before : this.#random.uint32() % partitionCount;
  }
}
