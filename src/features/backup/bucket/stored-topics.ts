import { mapLimited } from '../../../base/env/concurrency.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { DamageError, ENCRYPTED, orDamage } from '../../../base/object-store/store.ts';
import { descriptionFolder, isKind, TOP } from '../../tiers/format/object-names.ts';
import {
  compareDescriptions,
  descriptionFormat,
  type TopicDescription,
} from '../../tiers/format/topic-description.ts';
import { BackupError, MismatchError } from '../errors.ts';
import type { Warn } from '../restore/inspect-target.ts';
import { AT_A_TIME } from '../transfer.ts';
import type { BucketArchive } from './bucket-archive.ts';

const PATH = /^([\w-]{22})\/(\d{1,6}|about)\/([^/]+)$/;

/** What a bucket has of a topic. */
export interface StoredTopic {
  readonly topicId: TopicId;
  /** The names of the roots, by partition. */
  readonly roots: ReadonlyMap<number, readonly string[]>;
  /** The size of all its objects, and when the last was written. */
  readonly bytes: number;
  readonly modifiedMs: number;
  readonly description?: TopicDescription | undefined;
}

interface Listed {
  readonly roots: Map<number, string[]>;
  bytes: number;
  modifiedMs: number;
  /** The name of the newest description. */
  newest?: string;
}

/** The topics of a bucket, the most recently described last. */
export async function readStoredTopics(
  archive: BucketArchive,
  signal: AbortSignal | undefined,
  warn: Warn,
): Promise<StoredTopic[]> {
  const listed = [...(await listTopics(archive, signal))]
    .filter(([, { roots, newest }]) => roots.size > 0 || newest !== undefined)
    .sort(([, a], [, b]) => compareDescriptions(a.newest ?? '', b.newest ?? ''));
  if (listed.length === 0)
    throw new BackupError(
      `${archive.store.location} has no tiered topic; give the old cluster's remote.storage.url, and --key-file only if it had remote.storage.key.file`,
    );
  return await mapLimited(listed, AT_A_TIME, async ([topicId, { newest, ...topic }]) => {
    if (newest === undefined) return { topicId, ...topic };
    const description = await orDamage(
      archive.bucket.read(descriptionFolder(topicId) + newest, (bytes) =>
        descriptionFormat.decode(newest, bytes),
      ),
    );
    if (!(description instanceof DamageError)) return { topicId, ...topic, description };
    warn(description.message);
    return { topicId, ...topic };
  });
}

/** It keeps no name of a chunk, as a bucket may have many millions. */
async function listTopics(
  { store }: BucketArchive,
  signal: AbortSignal | undefined,
): Promise<Map<TopicId, Listed>> {
  const topics = new Map<TopicId, Listed>();
  for await (const object of store.list(TOP, signal, { samplesArchives: true })) {
    if (object.name.endsWith(ENCRYPTED))
      throw new MismatchError(
        `${store.location} is encrypted; give the old cluster's remote.storage.key.file with --key-file`,
      );
    // A slice of a string would keep a whole page of the listing in memory.
    const [, id, part, name] = PATH.exec(`${Buffer.from(object.name.slice(TOP.length))}`) ?? [];
    if (name === undefined) continue;
    const topic: Listed = topics.get(id as TopicId) ?? {
      roots: new Map(),
      bytes: 0,
      modifiedMs: 0,
    };
    topics.set(id as TopicId, topic);
    topic.bytes += object.bytes;
    topic.modifiedMs = Math.max(topic.modifiedMs, object.modifiedMs);
    if (isKind(name, 'topic') && compareDescriptions(name, topic.newest ?? name) >= 0)
      topic.newest = name;
    if (part === 'about' || !isKind(name, 'root')) continue;
    const roots = topic.roots.get(Number(part)) ?? [];
    topic.roots.set(Number(part), roots);
    roots.push(name);
  }
  return topics;
}

/** Partitions without an upload leave no trace, unless a description has them. */
export const partitionCountOf = ({ roots, description }: StoredTopic): number =>
  roots
    .keys()
    .reduce((max, index) => Math.max(max, index + 1), description?.partitions.length ?? 0);
