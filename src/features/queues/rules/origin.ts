import type { TopicId } from '../../../base/model/ids.ts';
import { snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import {
  isEventStore,
  isTable,
  type MetadataImage,
  type TopicImage,
} from '../../../core/metadata/image.ts';
import { DeadLetterHeader } from '../../../core/records/dead-letter-headers.ts';

/** Where a producer has put the record of which a dead letter is a copy, or a copy of a copy. */
export interface Origin {
  readonly topic: string;
  /** Empty for a dead letter from below metadata.version 6. */
  readonly topicId: string;
  readonly partition: number;
  readonly offset: number;
  /**
   * The leader epoch of the record. After an unclean election, later records may have lower
   * offsets.
   */
  readonly leaderEpoch?: number | undefined;
}

type Headers = readonly { readonly key: string; readonly value?: Uint8Array | null | undefined }[];

export const originText = ({ topic, topicId, partition, offset, leaderEpoch }: Origin): string =>
  `${topic}/${topicId}/${partition}/${offset}${leaderEpoch === undefined ? '' : `/${leaderEpoch}`}`;

/** Undefined for a record that is not a dead letter. */
export const originOf = (headers: Headers): Origin | undefined =>
  parseOrigin(textOf(headers, DeadLetterHeader.origin)) ?? jobPlaceOf(headers);

/** Where the queue has read the job. It differs from the origin if that job was a dead letter. */
export function jobPlaceOf(headers: Headers): Origin | undefined {
  const { topic, partition, offset } = DeadLetterHeader;
  return parseOrigin(
    `${textOf(headers, topic)}//${textOf(headers, partition)}/${textOf(headers, offset)}`,
  );
}

export function parseOrigin(text: string): Origin | undefined {
  const [, topic, topicId = '', partition, offset, epoch] =
    /^([^/]+)\/([\w-]{22})?\/(\d{1,9})\/(\d{1,15})(?:\/(\d{1,10}))?$/.exec(text) ?? [];
  if (topic === undefined) return undefined;
  const leaderEpoch = epoch === undefined ? undefined : Number(epoch);
  return { topic, topicId, partition: Number(partition), offset: Number(offset), leaderEpoch };
}

export const textOf = (headers: Headers, name: string): string =>
  `${Buffer.from(headers.findLast(({ key }) => key === name)?.value ?? [])}`;

/**
 * The topic id for the origin of a record. A restored record names the topic of its backup, because
 * an operator may go back to that one. The erasures of both topics then reach its dead letter.
 */
export function originIdOf(
  { topics }: MetadataImage,
  topicId: TopicId,
  partition: number,
  offset: number,
): string {
  const [original] = topics.get(topicId)?.restore?.origins ?? [];
  return original !== undefined && offset < (original.ends[partition] ?? 0)
    ? original.topicId
    : topicId;
}

/** A marker of the copy's key erases the copy if it lies after this offset or leader epoch. */
export interface Source {
  readonly store: TopicImage;
  readonly offset: number;
  readonly leaderEpoch?: number | undefined;
}

/**
 * Whether the topic's records take copies of older ones out of the dead letters: the markers of an
 * event store, and all records of a table, where only the newest value counts.
 */
export const erasesCopies = (topic: TopicImage): boolean =>
  isEventStore(topic) || (isTable(topic) && !isOfSnapshots(topic));

/** Such a table is purged with its store, so it must not have to wait by itself. */
const isOfSnapshots = ({ name, deletion }: TopicImage): boolean =>
  (deletion?.name ?? name).endsWith(snapshotTableOf(''));

/** The stores whose erasures reach a copy: its own, and those restored from it in its name. */
export function sourcesOf(image: MetadataImage, origin: Origin): Source[] {
  const { topic, topicId, partition, offset } = origin;
  const named = (storesByName(image).get(topic) ?? []).filter(
    ({ partitions }) => partition < partitions.length,
  );
  // A store that was created from level 6 on is younger than such a dead letter.
  if (topicId === '') {
    return named
      .filter((store) => store.nameAtUpgrade === topic || store.restore !== undefined)
      .map((store) => ({ store, offset }));
  }
  return named.flatMap((store): Source | [] => {
    if (store.topicId === topicId) return { store, offset, leaderEpoch: origin.leaderEpoch };
    const end = store.restore?.origins.find((each) => each.topicId === topicId)?.ends[partition];
    // An event that the backup lacks is older than all that was appended after the restore.
    return end === undefined ? [] : { store, offset: Math.min(offset, end - 1) };
  });
}

const indexes = new WeakMap<MetadataImage['topics'], Map<string, TopicImage[]>>();

/** The event stores and tables, deleted ones too, under each name that they have had. */
export function storesByName({ topics }: MetadataImage): ReadonlyMap<string, TopicImage[]> {
  if (!indexes.has(topics)) {
    const index = new Map<string, TopicImage[]>();
    for (const store of [...topics.values()].filter(erasesCopies))
      for (const name of [store.name, ...(store.formerNames ?? [])])
        index.set(name, [...(index.get(name) ?? []), store]);
    indexes.set(topics, index);
  }
  return indexes.get(topics)!;
}
