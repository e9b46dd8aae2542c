import { isDeepStrictEqual } from 'node:util';
import { mapLimited } from '../../../base/env/concurrency.ts';
import { Retry } from '../../../client/retry.ts';
import type { MetadataImage } from '../../../core/metadata/image.ts';
import { markersIn } from '../../../core/records/erase-marker.ts';
import { bytesOf, textOf } from '../../schedules/rules/stored-records.ts';
import type { Archive } from '../archive.ts';
import type { Cluster } from '../cluster.ts';
import type { BackupDeps } from '../create.ts';
import { findMarkers, type Marker } from '../erasures.ts';
import { chunksOf, type Manifest, type TopicBackup } from '../manifest.ts';
import { AT_A_TIME } from '../transfer.ts';
import { allChunksOf, type History, historyOf } from './history.ts';
import { type ErasedSince, LaterErasures } from './later-erasures.ts';
import { liveBatches, mayHaveHadCopies, relativesOf, tryReading } from './live-topics.ts';
import type { SelectedTopic, Selection } from './selection.ts';
import type { UnreadFiles } from './unread-files.ts';

export interface ErasedKeys {
  /** How many keys have a marker in the backup. The restore leaves out their events. */
  readonly applied: number;
  /** The keys that were erased after the time of `--until`. */
  readonly afterTime: readonly string[];
  /** By partition. Only a newer backup or the cluster has their markers. */
  readonly since: readonly ErasedSince[];
  /** False if the cluster cannot tell what was erased after the newest backup. */
  readonly isCurrent: boolean;
}

const nameOf = (key: string): string => `${bytesOf(key)}`;

export const keysIn = (since: readonly ErasedSince[] = []): string[] =>
  since.flatMap((each) => Array.from(each.keys(), nameOf));

/** By the new name of each event store. */
export async function findErased(
  { archive, cluster }: BackupDeps,
  image: MetadataImage,
  { manifest, topics, around }: Selection,
  unread: UnreadFiles,
): Promise<Map<string, ErasedKeys>> {
  const stores = topics.filter(({ backup }) => backup.configs['key.index'] === 'events');
  if (stores.length === 0) return new Map();
  const newest = await lastStates(archive, manifest, unread);
  const find = async (store: SelectedTopic): Promise<[string, ErasedKeys]> => {
    const { backup, name, histories, limits, present } = store;
    const heirs = newest.filter(({ topicId, origins }) =>
      [{ topicId }, ...origins].some((each) => each.topicId === backup.topicId),
    );
    // A restored store lacks the last markers of its original, and a purged one may have had more.
    const original = image.topics.get(backup.topicId);
    let isCurrent = original !== undefined && !(original.deletion && mayHaveHadCopies(image));
    let applied = 0;
    const afterTime: string[] = [];
    const since: ErasedSince[] = [];
    const retry = new Retry(cluster.env, { signal: cluster.signal });
    for (const [index, history] of histories.entries()) {
      const from = Math.min(present?.ends[index] ?? 0, history.stable);
      const markersOf = (each: History) =>
        findMarkers(archive, each.folder, allChunksOf(each), from);
      const own = await markersOf(history);
      const later = new LaterErasures(store, index, (around?.after ?? manifest).timeMs, own);
      for (const heir of heirs) {
        const other = historyOf(heir, index);
        if (other !== undefined && !isDeepStrictEqual(other, history))
          later.add(heir, await markersOf(other).catch(unread.note));
      }
      if (!(await addLiveMarkers(cluster, image, later, retry))) isCurrent = false;
      since.push(later.keys);
      applied += own.size;
      for (const [key, { offset }] of own)
        if (offset >= limits[index]!.end) afterTime.push(nameOf(key));
    }
    return [name, { applied, afterTime, since, isCurrent }];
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

/** False if a copy cannot be read, which may be the reason for the restore. */
export async function addLiveMarkers(
  cluster: Cluster,
  image: MetadataImage,
  later: LaterErasures,
  retry: Retry,
): Promise<boolean> {
  const { store, partition } = later;
  let isComplete = true;
  for (const { topic, ends } of relativesOf(image, store)) {
    const { topicId, restore } = topic;
    // A restored store has leader epochs of its own.
    const isOriginal = topicId === store.backup.topicId;
    const copied = isOriginal ? chunksOf(store.histories[partition]!).at(-1) : undefined;
    const markers = new Map<string, Marker>();
    const read = async (): Promise<void> => {
      for await (const batch of liveBatches(cluster, topic, partition, ends[partition], copied))
        for (const { key, ...marker } of markersIn(batch))
          markers.set(textOf(key), { ...marker, leaderEpoch: batch.leaderEpoch });
    };
    if (!(await tryReading(retry, read))) isComplete = false;
    later.add({ topicId, origins: restore?.origins ?? [] }, markers);
  }
  return isComplete;
}
