import { hash } from 'node:crypto';
import type { TopicOrigin } from '../metadata/backups.ts';
import type { TopicId } from '../model/ids.ts';
import { BackupError, DamageError } from './store.ts';

/** The version of the files. A reader refuses a higher one. */
export const FORMAT = 1;

/** Whole batches of one partition without a gap, in one file. */
export interface Chunk {
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
  readonly bytes: number;
  /** CRC-32C of the file. Those of the batches leave out offsets and epochs. */
  readonly crc: number;
  /** The leader epoch of its last batch. */
  readonly lastEpoch: number;
  /** The latest timestamp in it; -1 for none. */
  readonly latestMs: number;
  /** Set if it has an erase marker. */
  readonly erases?: true;
}

/** What later backups reuse of a partition. */
export interface PartitionCopy {
  /** They follow each other without a gap, and every transaction in them has ended. */
  readonly chunks: readonly Chunk[];
  /** The leader epoch in which the last chunk was read. */
  readonly leaderEpoch: number;
  /** The chunks need no tombstone before this offset that they lack. */
  readonly tombstonesSeenTo: number;
  /** The chunks may lack records that compaction had removed in favour of records before this offset. */
  readonly compactedTo: number;
  /** Batches before this offset may have other times in their headers than in their records. */
  readonly uncheckedBefore: number;
}

export interface PartitionBackup extends PartitionCopy {
  readonly start: number;
  /** Where the first open transaction began, or else the end. */
  readonly stable: number;
  readonly end: number;
  /** From `stable` to `end`, with empty batches for the transactions that were open. */
  readonly tail: readonly Chunk[];
}

export interface TopicBackup {
  readonly name: string;
  readonly topicId: TopicId;
  /** The prefix of its scheduled records, if it is from before metadata.version 6. */
  readonly nameAtUpgrade?: string | undefined;
  readonly replicationFactor: number;
  /** Its own settings. */
  readonly configs: Readonly<Record<string, string>>;
  readonly origins: readonly TopicOrigin[];
  readonly partitions: readonly PartitionBackup[];
}

/** One complete backup. It names all its files, so it needs no other manifest. */
export interface Manifest {
  readonly id: string;
  readonly clusterId: string;
  /** The moment that it shows. */
  readonly timeMs: number;
  /** Set if its partitions end at different moments, so it may have an effect without its cause. */
  readonly isLoose?: true;
  /** The `access.mode` that held. */
  readonly accessMode: string;
  /** The dynamic settings for all brokers. */
  readonly settings: Readonly<Record<string, string>>;
  /** The defaults that decided which records a topic kept. */
  readonly topicDefaults: Readonly<Record<string, string>>;
  readonly nextProducerId: number;
  /** Users, ACLs, quotas, settings of groups and queues: records of the metadata log, in base64. */
  readonly metadata: readonly string[];
  /** With the internal topics of groups, queues and schedules. */
  readonly topics: readonly TopicBackup[];
}

/** What a backup that has not ended has copied, or has taken over from the one before. */
export interface Unfinished {
  readonly clusterId: string;
  readonly isFull: boolean;
  /** By `folderOf`. */
  readonly copies: Readonly<Record<string, PartitionCopy>>;
}

export const folderOf = (topicId: string, partition: number): string =>
  `data/${topicId}/${partition}/`;

export const chunkName = (folder: string, { from, to, crc }: Chunk): string =>
  `${folder}${from}-${to}-${crc.toString(16).padStart(8, '0')}.log`;

export const chunksOf = ({ chunks, tail }: PartitionBackup): Chunk[] => [...chunks, ...tail];

export const bytesOf = (chunks: readonly Chunk[]): number =>
  chunks.reduce((sum, { bytes }) => sum + bytes, 0);

export interface ChunkFile {
  readonly folder: string;
  readonly chunk: Chunk;
  /** For messages: `orders-0`. */
  readonly partition: string;
}

/** All files of these topics, by name. */
export function filesOf(topics: readonly TopicBackup[]): Map<string, ChunkFile> {
  const files = new Map<string, ChunkFile>();
  for (const { name, topicId, partitions } of topics) {
    for (const [index, partition] of partitions.entries()) {
      const folder = folderOf(topicId, index);
      for (const chunk of chunksOf(partition))
        files.set(chunkName(folder, chunk), { folder, chunk, partition: `${name}-${index}` });
    }
  }
  return files;
}

/** The checksum covers the format, too, so that damage does not pass for a newer version. */
const SEAL = /^\{"sha256":"([\da-f]{64})",(.*)\}\n$/s;

export function seal(content: Manifest | Unfinished): Uint8Array {
  const fields = JSON.stringify({ format: FORMAT, ...content }).slice(1, -1);
  return Buffer.from(`{"sha256":"${hash('sha256', fields)}",${fields}}\n`);
}

/** @throws BackupError */
export function unseal<T extends Manifest | Unfinished>(name: string, bytes: Uint8Array): T {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  const [, sum, fields = ''] = SEAL.exec(text) ?? [];
  if (sum !== hash('sha256', fields)) throw new DamageError(name, 'fails its checksum');
  const { format, ...content } = JSON.parse(`{${fields}}`);
  if (format === FORMAT) return content;
  throw new BackupError(`${name} has format ${format}, which takes a newer version of varve`);
}
