import { hash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { TopicId } from '../../base/model/ids.ts';
import { DamageError } from '../../base/object-store/store.ts';
import type { Arrivals } from '../../core/log/arrivals.ts';
import type { TopicOrigin } from '../../core/metadata/backups.ts';
import type { Growth } from '../../core/metadata/growths.ts';
import { MismatchError } from './errors.ts';

/**
 * The version of a file. A reader refuses a higher one. Releases up to 0.5.0 also stored format 2,
 * which names no pages, and format 1, which names no packs either and is not compressed.
 */
const FORMAT = 3;

export const CHUNK_BYTES: number = 8 * 1024 * 1024;
export const PACKS = 'data/packs/';

/** The ways to make a backup. They may run side by side. */
export const WRITERS = ['create', 'full', 'continuous'] as const;
export type Writer = (typeof WRITERS)[number];

/** Whole batches of one partition without a gap, in one file. */
export interface Chunk {
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
  readonly bytes: number;
  /** CRC-32C of its bytes. Those of the batches leave out offsets and epochs. */
  readonly crc: number;
  /** The leader epoch of its last batch. */
  readonly lastEpoch: number;
  /** The latest timestamp in it; -1 for none. */
  readonly latestMs: number;
  /** Set if it has an erase marker. */
  readonly erases?: true;
  /** The id of its file, if a continuous backup wrote it. */
  readonly pack?: string;
  /**
   * If that file has other chunks, too: where it begins, how often it was merged, and when next.
   */
  readonly shared?: { readonly at: number; readonly level: number; readonly dueMs: number };
}

export type ChunkFacts = Omit<Chunk, 'bytes' | 'crc' | 'pack' | 'shared'>;

/**
 * A file that lists older chunks of a partition, with their sums. A root page lists such pages.
 * Manifests share them, so a backup writes little of a long history.
 */
export interface Page extends ChunkFacts {
  /** The id of its file. No id is used twice. */
  readonly page: string;
  readonly bytes: number;
  /** The number of chunks. */
  readonly count: number;
  /** Where the first chunk ends. */
  readonly firstTo: number;
}

export type Entry = Chunk | Page;

export interface PageContent {
  /** So that a sound page in the place of another is not taken for that. */
  readonly page: string;
  readonly entries: readonly Entry[];
}

/** The entries of partitions, each with its `folderOf`. */
export type EntryLists = readonly (readonly [folder: string, entries: readonly Entry[]])[];

/** What later backups reuse of a partition. */
export interface PartitionCopy {
  /**
   * The chunks follow each other without a gap, and every transaction in them has ended. A root
   * page may stand for the older ones.
   */
  readonly chunks: readonly Entry[];
  /** The leader epoch in which the last chunk was read. */
  readonly leaderEpoch: number;
  /** The chunks need no tombstone before this offset that they lack. */
  readonly tombstonesSeenTo: number;
  /** The chunks have every tombstone from this offset on. Backups from before 0.4.0 lack it. */
  readonly tombstonesFrom?: number | undefined;
  /**
   * The chunks may lack records that compaction had removed in favour of records before this
   * offset.
   */
  readonly compactedTo: number;
  /** Batches before this offset may have other times in their headers than in their records. */
  readonly uncheckedBefore: number;
  /** When records were last copied anew. Copies that agree in it have the same at each offset. */
  readonly begunMs?: number | undefined;
}

export interface PartitionBackup extends PartitionCopy {
  readonly start: number;
  /** Where the first open transaction began, or else the end. */
  readonly stable: number;
  readonly end: number;
  /** From `stable` to `end`, with empty batches for the transactions that were open. */
  readonly tail: readonly Chunk[];
  /** Missing if there are none. */
  readonly arrivals?: Arrivals;
}

export interface TopicBackup {
  readonly name: string;
  readonly topicId: TopicId;
  /** The prefix of its scheduled records, if it is from before metadata.version 6. */
  readonly nameAtUpgrade?: string | undefined;
  readonly replicationFactor: number;
  /** The topic's own settings, over the defaults of its kind. */
  readonly configs: Readonly<Record<string, string>>;
  readonly origins: readonly TopicOrigin[];
  /** Missing if it has none. */
  readonly growths?: readonly Pick<Growth, 'ends'>[] | undefined;
  readonly partitions: readonly PartitionBackup[];
}

/** The access file that a cluster followed. */
export interface SavedAccessFile {
  readonly users: readonly string[];
  /** By `aclText`. */
  readonly acls: readonly string[];
  /** Of this file, and of the earlier ones with its revision. */
  readonly digests: readonly string[];
}

/** One complete backup. It and its pages name all its files, so it needs no other manifest. */
export interface Manifest {
  readonly id: string;
  readonly clusterId: string;
  /** The moment that it shows. */
  readonly timeMs: number;
  /** Fixing that moment took until this time, so it may show changes up to then. */
  readonly cutEndMs?: number;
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
  /** Missing without such a file, and below metadata.version 9. */
  readonly accessFile?: SavedAccessFile;
  /** With the internal topics of groups, queues and schedules. */
  readonly topics: readonly TopicBackup[];
  /** The topics that the cluster had, and that `--exclude` left out. */
  readonly excluded?: readonly Pick<TopicBackup, 'name' | 'topicId'>[];
  /** The encryption keys that its files may need. Backups from before 0.4.0 do not name them. */
  readonly keyIds?: readonly string[];
  /** Set if `--every` made it. Only such a backup is thinned out. */
  readonly isContinuous?: true;
  /** Where the next backup goes on to read old chunks again. */
  readonly rereadTo?: { readonly folder: string; readonly offset: number } | undefined;
  /** Each `--full` raises it. No backup follows one of a higher generation. */
  readonly generation?: number;
}

/** What a backup that has not ended has copied, or has taken over from the one before. */
export interface Unfinished {
  readonly clusterId: string;
  readonly isFull: boolean;
  /** The id of the backup that it builds on; empty for none. */
  readonly base?: string;
  /** See `Manifest`. */
  readonly keyIds?: readonly string[];
  /** By `folderOf`. */
  readonly copies: Readonly<Record<string, PartitionCopy>>;
}

/** Marks a destination as encrypted. */
export interface KeyNote {
  /**
   * The hashes of all keys that have written here, with commas, the latest last. So after a rotation
   * a version that knows only one key refuses the destination.
   */
  readonly keyHash: string;
}

export const packName = (id: string): string => `${PACKS}${id}.log`;

export const folderOf = (topicId: string, partition: number): string =>
  `data/${topicId}/${partition}/`;

export const chunkName = (folder: string, { from, to, crc, pack }: Chunk): string =>
  pack !== undefined
    ? packName(pack)
    : `${folder}${from}-${to}-${crc.toString(16).padStart(8, '0')}.log`;

export const isPage = (entry: Entry): entry is Page => 'page' in entry;

export const PAGE_SUFFIX = '.page';

export const fileName = (folder: string, entry: Entry): string =>
  isPage(entry) ? folder + entry.page + PAGE_SUFFIX : chunkName(folder, entry);

export const inlineChunks = (entries: readonly Entry[]): Chunk[] =>
  entries.filter((entry): entry is Chunk => !isPage(entry));

export const chunksOf = ({ chunks, tail }: PartitionBackup): Entry[] => [...chunks, ...tail];

export const countOf = (entries: readonly Entry[]): number =>
  entries.reduce((sum, entry) => sum + (isPage(entry) ? entry.count : 1), 0);

/** Of neighbours, taken together. */
export function factsOf(entries: readonly Entry[]): ChunkFacts {
  const { to, lastEpoch } = entries.at(-1)!;
  return {
    from: entries[0]!.from,
    to,
    lastEpoch,
    latestMs: entries.reduce((latest, { latestMs }) => Math.max(latest, latestMs), -1),
    ...(entries.some(({ erases }) => erases) && { erases: true }),
  };
}

export function pageOf({ page, entries }: PageContent): Page {
  const first = entries[0]!;
  return {
    ...factsOf(entries),
    page,
    bytes: bytesOf(entries),
    count: countOf(entries),
    firstTo: isPage(first) ? first.firstTo : first.to,
  };
}

export const bytesOf = (chunks: readonly Entry[]): number =>
  chunks.reduce((sum, { bytes }) => sum + bytes, 0);

/** By `folderOf`. */
export const partitionsOf = (topics: readonly TopicBackup[]): Map<string, PartitionBackup> =>
  new Map(
    topics.flatMap(({ topicId, partitions }) =>
      partitions.map((each, index) => [folderOf(topicId, index), each] as const),
    ),
  );

export const entriesOf = (topics: readonly TopicBackup[]): EntryLists =>
  Array.from(partitionsOf(topics), ([folder, partition]) => [folder, chunksOf(partition)]);

export const entriesIn = (copies: Iterable<[string, PartitionCopy]>): EntryLists =>
  Array.from(copies, ([folder, { chunks }]) => [folder, chunks]);

/** The checksum covers the format, too, so that damage does not pass for a newer version. */
const SEAL = /^\{"sha256":"([\da-f]{64})",(.*)\}\n$/s;

export function seal(content: Manifest | Unfinished | KeyNote | PageContent): Uint8Array {
  const gzip = gzipSync(JSON.stringify(content)).toString('base64');
  const fields = JSON.stringify({ format: FORMAT, gzip }).slice(1, -1);
  return Buffer.from(`{"sha256":"${hash('sha256', fields)}",${fields}}\n`);
}

/** @throws BackupError */
export function unseal<T>(name: string, bytes: Uint8Array): T {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  const [, sum, fields = ''] = SEAL.exec(text) ?? [];
  if (sum !== hash('sha256', fields)) throw new DamageError(name, 'fails its checksum');
  const { format, ...content } = JSON.parse(`{${fields}}`);
  if (format === 1) return content;
  if (format === 2 || format === FORMAT)
    return JSON.parse(gunzipSync(Buffer.from(content.gzip, 'base64')).toString());
  throw new MismatchError(`${name} has format ${format}, which takes a newer version of varve`);
}
