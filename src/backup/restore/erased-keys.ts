import { isDeepStrictEqual } from 'node:util';
import { VarveError } from '../../client/errors.ts';
import { mapLimited } from '../../env/concurrency.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { markersIn } from '../../records/erase-marker.ts';
import { bytesOf, textOf } from '../../schedule/stored-records.ts';
import type { Archive } from '../archive.ts';
import { type Cluster, StaleError } from '../cluster.ts';
import type { BackupDeps } from '../create.ts';
import { findErasures } from '../erasures.ts';
import { chunksOf, type Entry, type Manifest, type TopicBackup } from '../manifest.ts';
import { AT_A_TIME } from '../transfer.ts';
import { allChunksOf, type History, historiesOf } from './history.ts';
import { liveBatches, type Relative, relativesOf } from './live-topics.ts';
import type { SelectedTopic, Selection } from './selection.ts';
import type { UnreadFiles } from './unread-files.ts';

export interface ErasedKeys {
  /** The restore leaves out their events. */
  readonly applied: number;
  /** The keys that were erased after the time of `--until`. */
  readonly afterTime: readonly string[];
  /** Only a newer backup or the cluster has their markers. */
  readonly later: readonly string[];
  /** False if the cluster cannot tell what was erased after the newest backup. */
  readonly isCurrent: boolean;
}

const nameOf = (key: string): string => `${bytesOf(key)}`;

/** By the new name of each event store. */
export async function findErased(
  { archive, cluster }: BackupDeps,
  image: MetadataImage,
  { manifest, topics }: Selection,
  unread: UnreadFiles,
): Promise<Map<string, ErasedKeys>> {
  const stores = topics.filter(({ backup }) => backup.configs['key.index'] === 'events');
  if (stores.length === 0) return new Map();
  const newest = await lastStates(archive, manifest, unread);
  const find = async (store: SelectedTopic): Promise<[string, ErasedKeys]> => {
    const { backup, name, histories, limits } = store;
    const isHeir = ({ topicId, origins }: TopicBackup): boolean =>
      [{ topicId }, ...origins].some((each) => each.topicId === backup.topicId);
    const heirs = newest.filter(isHeir).map(historiesOf);
    const relatives = relativesOf(image, store);
    // A restored store lacks the last markers of its original.
    let isCurrent = image.topics.has(backup.topicId);
    let applied = 0;
    const afterTime: string[] = [];
    const later = new Set<string>();
    for (const [index, history] of histories.entries()) {
      const markersOf = (each: History) =>
        findErasures(archive, each.folder, allChunksOf(each), store.present?.ends[index]);
      const own = await markersOf(history);
      const add = (markers: Iterable<[string, number]> = []): void => {
        for (const [key, offset] of markers) if (own.get(key) !== offset) later.add(key);
      };
      for (const heir of heirs.flatMap((each) => each[index] ?? []))
        if (!isDeepStrictEqual(heir, history)) add(await markersOf(heir).catch(unread.note));
      for (const relative of relatives) {
        // A restored store has leader epochs of its own.
        const isOriginal = relative.topic.topicId === backup.topicId;
        const copied = isOriginal ? chunksOf(history).at(-1) : undefined;
        const markers = await liveMarkers(cluster, relative, index, copied);
        isCurrent &&= markers !== undefined;
        add(markers);
      }
      applied += own.size;
      for (const [key, offset] of own)
        if (offset >= limits[index]!.end) afterTime.push(nameOf(key));
    }
    return [name, { applied, afterTime, later: Array.from(later, nameOf), isCurrent }];
  };
  return new Map(await mapLimited(stores, AT_A_TIME, find));
}

/** Each topic as its last backup has it. The newest one lacks a store that was deleted before. */
async function lastStates(
  archive: Archive,
  chosen: Manifest,
  unread: UnreadFiles,
): Promise<TopicBackup[]> {
  const states = new Map(chosen.topics.map((topic) => [topic.topicId, topic]));
  const newer = (await archive.someIds()).filter((id) => id > chosen.id);
  for await (const { topics } of unread.readableManifests(newer))
    for (const topic of topics) states.set(topic.topicId, topic);
  return [...states.values()];
}

/** Undefined if the partition cannot be read, which may be the reason for the restore. */
export async function liveMarkers(
  cluster: Cluster,
  { topic, ends }: Relative,
  partition: number,
  copied: Entry | undefined,
): Promise<Map<string, number> | undefined> {
  const markers = new Map<string, number>();
  try {
    for await (const batch of liveBatches(cluster, topic, partition, ends[partition], copied))
      for (const { key, offset } of markersIn(batch)) markers.set(textOf(key), offset);
    return markers;
  } catch (error) {
    if (VarveError.is(error) || error instanceof StaleError) return undefined;
    throw error;
  }
}
