import type { Subject } from '../../access/decision.ts';
import { mapLimited } from '../../env/serial-lane.ts';
import {
  COORDINATOR_TOPICS,
  type MetadataImage,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import { decodeMetadataRecord } from '../../metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { jobTopicsOf } from '../../metadata/queues.ts';
import type { Archive } from '../archive.ts';
import type { Cluster, Snapshot } from '../cluster.ts';
import type { BackupParts } from '../create.ts';
import { findErasures } from '../erasures.ts';
import { chunksOf, filesOf, type TopicBackup } from '../manifest.ts';
import { DamageError } from '../store.ts';
import { AT_A_TIME } from '../transfer.ts';
import { type History, historiesOf } from './history.ts';
import { hasState, keepsName, type RestoreOptions } from './options.ts';
import { inBackup, inCluster, type Progress, readProgress } from './progress.ts';
import { topicsLeft } from './room.ts';
import { WaitingRecords } from './schedules.ts';
import { selectTime } from './select-time.ts';
import { readableIds, type SelectedTopic, type Selection, selectNewest } from './selection.ts';

export interface Login extends Subject {
  readonly isSuperUser: boolean;
}

export interface ScheduleCount {
  records: number;
  /** They arrive at once. */
  overdue: number;
  /** The backups cannot tell if these waited at that time, or with which content. */
  uncertain: number;
}

export interface ErasedKeys {
  /** The restore leaves out their events. */
  readonly applied: number;
  /** Only a newer backup has their markers. */
  readonly later: number;
}

/** All that the plan of a restore is decided from. */
export interface Facts {
  readonly options: RestoreOptions;
  readonly nowMs: number;
  readonly cluster: Snapshot;
  readonly login: Login;
  /** Without the topics that an earlier run has completed. */
  readonly selection: Selection;
  readonly metadata: readonly MetadataRecord[];
  /** Undefined if its files are damaged. */
  readonly saved: Progress | undefined;
  readonly live: Progress;
  /** By the new name of the topic, here and below. */
  readonly schedules: ReadonlyMap<string, ScheduleCount>;
  readonly erased: ReadonlyMap<string, ErasedKeys>;
}

/** Adds a loss, a repeat or a doubt to the plan. */
export type Warn = (text: string) => void;

/** A topic of the cluster that has the records of a selected one, up to these offsets. */
export interface Relative {
  readonly topic: TopicImage;
  readonly ends: readonly number[];
}

/** The original, deleted or not, and the topics that were restored from it. */
export const relativesOf = (image: MetadataImage, { backup, limits }: SelectedTopic): Relative[] =>
  [...image.topics.values()].flatMap((topic) => {
    const origin = topic.restore?.origins.find(({ topicId }) => topicId === backup.topicId);
    if (topic.restore?.isRunning || (topic.topicId !== backup.topicId && !origin)) return [];
    const ends = limits.map(({ end }, at) => (origin ? Math.min(end, origin.ends[at] ?? 0) : end));
    return { topic, ends };
  });

/** Reads the backups and the cluster, and changes nothing. */
export async function survey(parts: BackupParts, options: RestoreOptions): Promise<Facts> {
  const { cluster, archive } = parts;
  const { topic, as = topic, untilMs } = options;
  const { image } = await cluster.snapshot();
  const ids = await readableIds(archive, options, image);
  const all =
    topic === undefined || untilMs === undefined
      ? await selectNewest(archive, ids, options)
      : await selectTime(archive, ids, { ...options, topic, untilMs });
  const selection = { ...all, topics: topicsLeft(image, all, options) };
  const { manifest, topics } = selection;
  const state = manifest.topics.filter(
    ({ name }) => hasState(options) && COORDINATOR_TOPICS.has(name),
  );
  const data = topics.map(({ backup, histories }) => ({ ...backup, partitions: histories }));
  await archive.checkSizes(filesOf([...data, ...state]));

  const isQueued =
    as !== undefined && [...image.queues.values()].some((queue) => jobTopicsOf(queue).includes(as));
  // Damaged state must not stand between the operator and the records.
  const unlessNeeded = (error: unknown): undefined => {
    if (hasState(options) || !(error instanceof DamageError)) throw error;
    parts.warn(`${error.message}, so the plan lacks groups, queues or scheduled records`);
  };
  const saved = await readProgress(inBackup(archive, manifest), {
    groups: keepsName(options),
    queues: isQueued || (topic === undefined && hasState(options)),
  }).catch(unlessNeeded);
  const isResumed = topics.some(({ name }) => topicByName(image, name) !== undefined);
  const hasRelatives = topic !== undefined && relativesOf(image, topics[0]!).length > 0;
  const live = await readProgress(inCluster(cluster), {
    groups: (hasRelatives || (isResumed && topic !== undefined)) && keepsName(options),
    queues: isQueued || (isResumed && topic === undefined),
  });
  const nowMs = cluster.env.clock.wallMs();
  const schedules = keepsName(options)
    ? await countSchedules(parts, selection, untilMs, nowMs).catch(unlessNeeded)
    : undefined;
  return {
    options,
    nowMs,
    selection,
    saved,
    live,
    // A purge during the read may have taken a part of the progress. Then this lacks the topic.
    cluster: await cluster.snapshot(),
    login: await loginOf(cluster),
    metadata: manifest.metadata.map((text) => decodeMetadataRecord(Buffer.from(text, 'base64'))),
    schedules: schedules ?? new Map(),
    erased: await countErased(archive, topics),
  };
}

async function loginOf({ client }: Cluster): Promise<Login> {
  const admin = client.admin();
  const { principal, host } = await admin.describeCaller();
  const { allowed, acl } = await admin.explainAccess({ operation: 'Alter', cluster: true });
  return { principal, host, isSuperUser: allowed && acl === undefined };
}

async function countSchedules(
  parts: BackupParts,
  selection: Selection,
  untilMs: number | undefined,
  nowMs: number,
): Promise<Map<string, ScheduleCount>> {
  const counts = new Map(
    selection.topics.map(({ name }) => [name, { records: 0, overdue: 0, uncertain: 0 }]),
  );
  const uncertain = await new WaitingRecords(parts, selection, untilMs).visit(
    async ({ name }, entries) => {
      const count = counts.get(name)!;
      count.records += entries.length;
      count.overdue += entries.filter(({ atMs }) => atMs! <= nowMs).length;
    },
  );
  // Only a restore to a time has such records, and that has one topic.
  for (const count of counts.values()) count.uncertain = uncertain;
  return counts;
}

async function countErased(
  archive: Archive,
  topics: readonly SelectedTopic[],
): Promise<Map<string, ErasedKeys>> {
  const stores = topics.filter(({ backup }) => backup.configs['key.index'] === 'events');
  if (stores.length === 0) return new Map();
  const markersOf = (history: History) => findErasures(archive, history.folder, chunksOf(history));
  // A damaged newest backup may be the reason why an older one is restored.
  const unlessDamaged = (error: unknown): undefined => {
    if (!(error instanceof DamageError)) throw error;
  };
  const newest = await archive.manifest((await archive.someIds()).at(-1)!).catch(unlessDamaged);
  const count = async ({
    backup,
    name,
    histories,
  }: SelectedTopic): Promise<[string, ErasedKeys]> => {
    const isHeir = ({ topicId, origins }: TopicBackup): boolean =>
      [{ topicId }, ...origins].some((each) => each.topicId === backup.topicId);
    const heirs = newest?.topics.filter(isHeir).map(historiesOf) ?? [];
    let [applied, later] = [0, 0];
    for (const [index, history] of histories.entries()) {
      const own = await markersOf(history);
      const others = new Set<string>();
      for (const heir of heirs.flatMap((each) => each[index] ?? [])) {
        if (heir.folder === history.folder && heir.end === history.end) continue;
        for (const [key, offset] of (await markersOf(heir).catch(unlessDamaged)) ?? [])
          if (own.get(key) !== offset) others.add(key);
      }
      applied += own.size;
      later += others.size;
    }
    return [name, { applied, later }];
  };
  return new Map(await mapLimited(stores, AT_A_TIME, count));
}
