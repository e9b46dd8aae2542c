import type { Subject } from '../../../core/access/decision.ts';
import {
  COORDINATOR_TOPICS,
  type MetadataImage,
  topicByName,
} from '../../../core/metadata/image.ts';
import type { MetadataRecord } from '../../../core/metadata/metadata-records.ts';
import { jobTopicsOf } from '../../../core/metadata/queues.ts';
import { isSuperUser } from '../../../tools/operations/super-users.ts';
import type { Archive } from '../archive.ts';
import type { Cluster, Snapshot } from '../cluster.ts';
import type { BackupDeps } from '../create.ts';
import { checkFiles } from '../file-check.ts';
import type { Manifest } from '../manifest.ts';
import { checkLevel, metadataOf } from './backup-metadata.ts';
import { topicsLeft } from './capacity.ts';
import { checkChoices } from './choices.ts';
import { type ErasedKeys, findErased } from './erased-keys.ts';
import { compareOriginal, topicsOnceNamed } from './live-topics.ts';
import { findLosses, type Loss } from './lost-earlier.ts';
import { hasState, keepsName, type RestoreOptions } from './options.ts';
import { inBackup, inCluster, type Progress, readProgress } from './progress.ts';
import { findDivergences, staleProgressWarnings } from './reused-offsets.ts';
import { type SavedAccess, savedAccessOf } from './saved-access.ts';
import { WaitingRecords } from './schedules.ts';
import { selectTime } from './select-time.ts';
import { readableIds, type Selection, selectNewest } from './selection.ts';
import { deadLetterWarnings } from './unerased-dead-letters.ts';
import { UnreadFiles } from './unread-files.ts';

export interface Login extends Subject {
  readonly isSuperUser: boolean;
}

export interface ScheduleCount {
  records: number;
  /** How many of the records are overdue, and so are delivered at once. */
  overdue: number;
  /** The backups cannot tell if these waited at that time, or with which content. */
  uncertain: number;
}

/** All that the plan of a restore is decided from. */
export interface Facts {
  readonly options: RestoreOptions;
  readonly nowMs: number;
  readonly cluster: Snapshot;
  /** The metadata before anything else was read. */
  readonly basis: MetadataImage;
  readonly login: Login;
  /** Without the topics that an earlier run has completed. */
  readonly selection: Selection;
  /** The newest backup, if that is another one and its changes count. */
  readonly newest?: Manifest | undefined;
  readonly metadata: readonly MetadataRecord[];
  readonly original: SavedAccess;
  /** Set if no group or queue can have passed over a deleted or lost record of the topic. */
  readonly isIntact?: boolean;
  /** Undefined if its files cannot be read. */
  readonly saved: Progress | undefined;
  readonly live: Progress;
  /** By the new name of the topic, here and below. */
  readonly schedules: ReadonlyMap<string, ScheduleCount>;
  readonly erased: ReadonlyMap<string, ErasedKeys>;
  readonly lostEarlier: readonly Loss[];
  /** The warnings of offsets that have meant more than one record. */
  readonly reusedOffsets: readonly string[];
  /** The warning of files that the plan had to do without. */
  readonly unreadFiles: readonly string[];
}

/** Adds a loss, a repeat or a doubt to the plan. */
export type Warn = (text: string) => void;

/** The promotion of a standby. Its follower has checked the files, and compared the backups. */
export interface Promotion {
  readonly selection: Selection;
  withoutCopies(image: MetadataImage): MetadataImage;
}

/** Reads the backups and the cluster, and changes nothing. */
export async function inspect(
  deps: BackupDeps,
  options: RestoreOptions,
  promotion?: Promotion,
): Promise<Facts> {
  const { cluster, archive } = deps;
  const { topic, as = topic, untilMs } = options;
  const readsHistory = promotion === undefined;
  const snapshot = async (): Promise<Snapshot> => {
    const { image, ...rest } = await cluster.snapshot();
    return { ...rest, image: promotion?.withoutCopies(image) ?? image };
  };
  const { image } = await snapshot();
  const ids = await readableIds(archive, options, image);
  const all = promotion?.selection ?? (await select(archive, ids, options));
  const selection = { ...all, topics: topicsLeft(image, all, options) };
  const { manifest, topics } = selection;
  if (readsHistory) await checkChoices(archive, ids, selection, options, image);
  // Only the restore of a whole cluster writes the backup's metadata.
  if (topic === undefined) checkLevel(image, manifest);
  const state = manifest.topics.filter(
    ({ name }) => hasState(options) && COORDINATOR_TOPICS.has(name),
  );
  const data = topics.map(({ backup, histories }) => ({ ...backup, partitions: histories }));
  if (readsHistory) await checkFiles(archive, [...data, ...state]);

  // Any queue may have progress from a time when it read the topic.
  const isQueued =
    as !== undefined &&
    [...image.queues.values()].some(
      (queue) => hasState(options) || jobTopicsOf(queue).includes(as),
    );
  const unread = new UnreadFiles(archive, manifest.id);
  // Unreadable state must not stand between the operator and the records.
  const unlessNeeded = async (error: unknown): Promise<undefined> => {
    if (hasState(options)) throw error;
    const reason = await unread.reasonOf(error);
    deps.warn(`${reason}, so the plan lacks groups, queues or scheduled records`);
  };
  const saved = await readProgress(inBackup(archive, manifest), {
    groups: keepsName(options),
    queues: isQueued || (topic === undefined && hasState(options)),
  }).catch(unlessNeeded);
  const isResumed = topics.some(({ name }) => topicByName(image, name) !== undefined);
  const live = await readProgress(inCluster(cluster), {
    groups: topicsOnceNamed(image, as).length > 0,
    queues: isQueued || (isResumed && topic === undefined),
  });
  const isNewest = options.backup === undefined && untilMs === undefined;
  const nowMs = cluster.env.clock.wallMs();
  const schedules = keepsName(options)
    ? await countSchedules(deps, selection, untilMs, nowMs).catch(unlessNeeded)
    : undefined;
  const metadata = metadataOf(manifest);
  const newest = options.revives ? undefined : await newestAfter(archive, manifest, unread);
  const diverged = readsHistory
    ? await findDivergences(archive, selection, options, unread)
    : undefined;
  const deleted =
    topic !== undefined && hasState(options)
      ? await compareOriginal(cluster, image, topics[0]!)
      : undefined;
  // Progress in the records that took the offsets of lost ones would skip those.
  const hasLost = deleted?.hasLost || diverged?.hasLostSince;
  const keepsProgress = options.keepsProgress ?? (deleted !== undefined && !hasLost);
  return {
    basis: image,
    options: { ...options, keepsProgress },
    nowMs,
    selection,
    newest,
    saved,
    live,
    // A purge during the read may have taken a part of the progress. Then this lacks the topic.
    cluster: await snapshot(),
    login: await loginOf(cluster),
    metadata,
    isIntact: deleted?.isIntact === true && diverged?.warnings.length === 0,
    original: savedAccessOf(manifest, newest, image.access),
    schedules: schedules ?? new Map(),
    erased: await findErased(deps, image, selection, unread),
    lostEarlier: isNewest && readsHistory ? await findLosses(ids, manifest, topic, unread) : [],
    reusedOffsets: [
      ...(diverged?.warnings ?? []),
      ...((readsHistory && (await deadLetterWarnings(archive, selection).catch(unread.note))) ||
        []),
      ...(saved ? await staleProgressWarnings(archive, selection, saved, metadata, unread) : []),
    ],
    unreadFiles: unread.warnings(),
  };
}

function select(
  archive: Archive,
  ids: readonly string[],
  options: RestoreOptions,
): Promise<Selection> {
  const { topic, untilMs } = options;
  return topic === undefined || untilMs === undefined
    ? selectNewest(archive, ids, options)
    : selectTime(archive, ids, { ...options, topic, untilMs });
}

async function newestAfter(
  archive: Archive,
  chosen: Manifest,
  unread: UnreadFiles,
): Promise<Manifest | undefined> {
  const newer = (await archive.someIds()).filter((id) => id > chosen.id);
  for await (const newest of unread.readableManifests(newer.reverse())) return newest;
  return undefined;
}

export async function loginOf({ client }: Cluster): Promise<Login> {
  const admin = client.admin();
  const { principal, host } = await admin.describeCaller();
  return { principal, host, isSuperUser: await isSuperUser(admin, principal) };
}

async function countSchedules(
  deps: BackupDeps,
  selection: Selection,
  untilMs: number | undefined,
  nowMs: number,
): Promise<Map<string, ScheduleCount>> {
  const counts = new Map(
    selection.topics.map(({ name }) => [name, { records: 0, overdue: 0, uncertain: 0 }]),
  );
  const uncertain = await new WaitingRecords(deps, selection, untilMs).visit(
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
