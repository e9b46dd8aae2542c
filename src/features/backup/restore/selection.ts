import { VarveError } from '../../../client/errors.ts';
import {
  COORDINATOR_TOPICS,
  type MetadataImage,
  topicsByName,
} from '../../../core/metadata/image.ts';
import type { Archive } from '../archive.ts';
import type { Manifest, TopicBackup } from '../manifest.ts';
import { type History, historiesOf } from './history.ts';
import { type Limit, noLimit } from './limits.ts';
import { backupIn, type RestoreOptions } from './options.ts';

/** A topic of a backup, and what is restored of each of its partitions. */
export interface SelectedTopic {
  readonly backup: TopicBackup;
  /** The name that it gets. */
  readonly name: string;
  readonly histories: readonly History[];
  readonly limits: readonly Limit[];
  /** For a promotion: what the standby has of it. */
  readonly present?: { readonly ends: readonly number[]; readonly replicationFactor: number };
}

/** The last backup up to a time, and the first after it. */
export interface Around {
  readonly before?: Manifest | undefined;
  readonly after?: Manifest | undefined;
}

/** Which records a restore takes from which backups. */
export interface Selection {
  /** The manifest that gives the metadata, and the progress of groups and queues. */
  readonly manifest: Manifest;
  readonly topics: readonly SelectedTopic[];
  /** Only for a restore to a time. */
  readonly around?: Around;
  /** Likewise. How many of the restored records have a later timestamp. */
  readonly laterKept?: number;
  /** Only for a promotion: the excluded topics, whose copies open under other names. */
  readonly renamed?: readonly { readonly from: string; readonly to: string }[];
  readonly warnings: readonly string[];
}

export const topicNamed = (manifest: Manifest | undefined, name: string): TopicBackup | undefined =>
  manifest?.topics.find((each) => each.name === name);

export const topicWithId = (manifest: Manifest | undefined, id: string): TopicBackup | undefined =>
  manifest?.topics.find((each) => each.topicId === id);

/** The offsets that a partition gets. Compaction, transactions and erasures leave fewer records. */
export function offsetsIn({ start, hole }: History, end: number): number {
  const lost = hole === undefined ? 0 : Math.max(0, Math.min(hole.to, end) - hole.from);
  return Math.max(0, end - start - lost);
}

export const offsetsBetween = (history: History, from: number, to: number): number =>
  Math.max(0, offsetsIn(history, to) - offsetsIn(history, from));

export const recordsOf = ({ histories, limits }: SelectedTopic): number =>
  histories.reduce((sum, history, at) => sum + offsetsIn(history, limits[at]!.end), 0);

/** The backups that a restore may read. An interrupted one ignores those that were made since. */
export async function readableIds(
  archive: Archive,
  { backup, topic, as = topic }: RestoreOptions,
  image: MetadataImage,
): Promise<string[]> {
  const ids = await archive.someIds(backup);
  const begun = topicsByName(image)
    .filter(({ name, restore }) => restore?.isRunning && (as ?? name) === name)
    .map(({ restore }) => backupIn(restore!.source))
    .find((id) => ids.includes(id));
  return begun === undefined ? ids : ids.filter((id) => id <= begun);
}

export async function newestWith(
  archive: Archive,
  ids: readonly string[],
  find: (manifest: Manifest) => TopicBackup | undefined,
): Promise<Manifest | undefined> {
  for (const id of ids.toReversed()) {
    const manifest = await archive.manifest(id);
    if (find(manifest) !== undefined) return manifest;
  }
  return undefined;
}

/** The newest backup, or the newest that has the wanted topic. */
export async function selectNewest(
  archive: Archive,
  ids: readonly string[],
  { topic, as, backup }: RestoreOptions,
): Promise<Selection> {
  const wanted = ({ topics }: Manifest) =>
    topics.filter(({ name }) => !COORDINATOR_TOPICS.has(name) && name === (topic ?? name));
  const manifest =
    topic === undefined
      ? await archive.manifest(ids.at(-1)!)
      : await newestWith(archive, ids, (each) => wanted(each)[0]);
  if (manifest === undefined)
    throw new VarveError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      backup === undefined
        ? `${archive.store.location} has no topic ${topic} in any backup`
        : `backup ${backup} has no topic ${topic}; "varve backup list --topic ${topic}" shows which backups have it`,
    );
  const topics = wanted(manifest).map((backup) => {
    const histories = historiesOf(backup);
    return { backup, name: as ?? backup.name, histories, limits: histories.map(noLimit) };
  });
  const warnings =
    manifest.id === ids.at(-1) ? [] : [`backup ${manifest.id} is the last that has topic ${topic}`];
  return { manifest, topics, warnings };
}
