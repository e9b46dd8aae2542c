import { ByteReader } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import { readNullableString, readString, writeString } from '../coordinator/record-strings.ts';

/** The protocol type of consumer groups. Other types distribute other work by the same protocol. */
export const CONSUMER_PROTOCOL = 'consumer';

/**
 * The topics that a member of a `consumer` group subscribes to; null if its metadata cannot be
 * read.
 */
export const subscribedTopics = (metadata: Uint8Array): readonly string[] | null =>
  versioned(metadata, readTopics);

/**
 * The partitions that a member of a `consumer` group was given; null if its assignment cannot be
 * read.
 */
export const assignedPartitions = (assignment: Uint8Array): readonly TopicPartition[] | null =>
  versioned(assignment, readPartitions);

/** All that the coordinator needs to assign partitions to a classic member. */
export interface ConsumerSubscription {
  readonly topics: readonly string[];
  /**
   * The partitions that a cooperative member still reads. An eager one has given up everything
   * before it joins.
   */
  readonly owned: readonly TopicPartition[];
  readonly rackId: string | null;
}

/** Null if the metadata cannot be read. */
export const readSubscription = (metadata: Uint8Array): ConsumerSubscription | null =>
  versioned(metadata, (reader, version) => {
    const topics = readTopics(reader);
    readUserData(reader);
    // KafkaJS writes the version of its assignor here, and always the fields of version 0.
    if (version < 1 || reader.remaining === 0) return { topics, owned: [], rackId: null };
    const owned = readPartitions(reader);
    if (version < 3) return { topics, owned, rackId: null };
    // The generation.
    reader.int32();
    return { topics, owned, rackId: readNullableString(reader) || null };
  });

export interface ConsumerAssignment {
  readonly partitions: readonly TopicPartition[];
  /** The assignor tells the member more than its partitions, as that of Kafka Streams does. */
  readonly hasUserData: boolean;
}

/**
 * Null if the assignment cannot be read. A leader may leave it out for a member that gets nothing.
 */
export const readAssignment = (assignment: Uint8Array): ConsumerAssignment | null =>
  assignment.length === 0
    ? { partitions: [], hasUserData: false }
    : versioned(assignment, (reader) => ({
        partitions: readPartitions(reader),
        hasUserData: readUserData(reader).length > 0,
      }));

/** Writes version 0: all versions have the same fields. */
export function writeAssignment(
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
): Uint8Array {
  const out = new ByteWriter(64);
  out.int16(0);
  out.int32(topics.length);
  for (const { topic, partitions } of topics) {
    writeString(out, topic);
    out.int32(partitions.length);
    for (const partition of partitions) out.int32(partition);
  }
  // No user data.
  out.int32(0);
  return out.toBytes();
}

const readTopics = (reader: ByteReader): string[] => readList(reader, 2, () => readString(reader));

const readPartitions = (reader: ByteReader): TopicPartition[] =>
  readList(reader, 6, () => {
    const topic = readString(reader);
    return readList(reader, 4, () => ({ topic, partition: reader.int32() }));
  }).flat();

const readUserData = (reader: ByteReader): Uint8Array => reader.view(Math.max(0, reader.int32()));

/** Every version begins with the fields of version 0. */
function versioned<T>(
  bytes: Uint8Array,
  read: (reader: ByteReader, version: number) => T,
): T | null {
  try {
    const reader = new ByteReader(bytes);
    return read(reader, reader.int16());
  } catch {
    // Members may send arbitrary bytes.
    return null;
  }
}

function readList<T>(reader: ByteReader, minBytes: number, read: () => T): T[] {
  const length = reader.count(reader.int32(), minBytes);
  return Array.from({ length }, read);
}
