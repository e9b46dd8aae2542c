import { counted } from '../../../base/model/quantities.ts';
import { DEAD_LETTERS_SETTING } from '../../../base/model/topic-kinds.ts';
import { hasReservedPrefix } from '../../../core/metadata/image.ts';
import { type Promises, promisesOf } from '../../../tools/operations/impact.ts';
import type { Manifest, TopicBackup } from '../manifest.ts';
import type { UnreadFiles } from './unread-files.ts';

/** More than a continuous backup keeps of a month. */
export const MAX_BACKUPS = 300;

/** Records that a backup has, and that were gone at the next one. */
export interface Loss {
  readonly topic: string;
  readonly backup: string;
  /** Missing if compaction was switched on after that backup, which changes no offset. */
  readonly records?: number;
  /** With those that were lost between other backups. */
  readonly total?: number;
  /** Retention probably explains it. */
  readonly isUsual?: boolean;
}

/**
 * Backups go on after a mistake, so the newest may show its result. This finds the largest loss of
 * each topic between two older backups.
 *
 * @param topic undefined for a whole cluster. Then a loss is usual if its topic has always had its
 *   retention, and has kept most of its records.
 */
export async function findLosses(
  ids: readonly string[],
  chosen: Manifest,
  topic: string | undefined,
  unread: UnreadFiles,
): Promise<Loss[]> {
  const losses = new Map<string, Loss>();
  const totals = new Map<string, number>();
  const compactions = new Map<string, Loss>();
  const present = new Map(chosen.topics.map((each) => [each.topicId, each]));
  /** The topics that kept their records for ever, or have had another retention than now. */
  const keepers = new Set<string>();
  const large = new Map<string, Loss>();
  // The nearest later state of each topic. One that is missing in between was undeleted.
  const later = new Map<string, TopicBackup>();
  const note = ({ topics }: Manifest): void => {
    for (const each of topics) later.set(each.topicId, each).set(`/${each.name}`, each);
  };
  note(chosen);
  const earlier = ids.filter((id) => id < chosen.id).slice(-MAX_BACKUPS);
  for await (const manifest of unread.readableManifests(earlier.reverse())) {
    for (const older of manifest.topics) {
      const { name, topicId, configs } = older;
      const isRoutine = hasReservedPrefix(name) || configs[DEAD_LETTERS_SETTING] === 'true';
      if (topic === undefined ? isRoutine : name !== topic) continue;
      const records = lostRecords(older, later.get(topicId) ?? later.get(`/${name}`));
      const loss = { topic: name, backup: manifest.id, records };
      keepLargest(losses, loss);
      totals.set(name, (totals.get(name) ?? 0) + records);
      if (2 * records > lostRecords(older, undefined)) keepLargest(large, loss);
      const was = promisesIn(manifest, older);
      const now = present.get(topicId);
      const is = now === undefined ? was : promisesIn(chosen, now);
      const isEndless = !Number.isFinite(Math.min(was.keptMs, was.keptBytes));
      if (isEndless || was.keptMs !== is.keptMs || was.keptBytes !== is.keptBytes)
        keepers.add(name);
      if (
        (is.isCompacted || wasCompactedSince(older, now)) &&
        !was.isCompacted &&
        !compactions.has(name)
      )
        compactions.set(name, { topic: name, backup: manifest.id });
    }
    note(manifest);
  }
  const named = Array.from(losses, ([name, loss]) => {
    const unusual = topic !== undefined || keepers.has(name) ? loss : large.get(name);
    return { ...(unusual ?? loss), total: totals.get(name)!, isUsual: unusual === undefined };
  });
  return [...named, ...compactions.values()];
}

export const promisesIn = ({ topicDefaults }: Manifest, { configs }: TopicBackup): Promises =>
  promisesOf(new Map(Object.entries({ ...topicDefaults, ...configs })));

/** The settings no longer show a mistake that was taken back. */
const wasCompactedSince = (older: TopicBackup, newer: TopicBackup | undefined): boolean =>
  older.partitions.some(({ end, compactedTo }, at) => {
    const now = newer?.partitions[at];
    return (
      now !== undefined && now.start < end && now.compactedTo > Math.max(compactedTo, now.start)
    );
  });

function keepLargest(losses: Map<string, Loss>, loss: Loss & { records: number }): void {
  if (loss.records > (losses.get(loss.topic)?.records ?? 0)) losses.set(loss.topic, loss);
}

function lostRecords(older: TopicBackup, newer: TopicBackup | undefined): number {
  const ends =
    newer?.topicId === older.topicId
      ? newer.partitions.map(({ end }) => end)
      : newer?.origins.find(({ topicId }) => topicId === older.topicId)?.ends;
  return older.partitions.reduce((sum, { start, end }, at) => {
    const kept =
      Math.min(end, ends?.[at] ?? 0) - Math.max(start, newer?.partitions[at]?.start ?? 0);
    return sum + end - start - Math.max(0, kept);
  }, 0);
}

/** Each topic with a loss is named. The usual ones share a warning, so that they hide no other. */
export function* lossWarnings(losses: readonly Loss[]): Iterable<string> {
  for (const { topic, backup, records, total = 0, isUsual } of losses) {
    const flags = `--topic ${topic} --backup ${backup}`;
    const more = total > (records ?? 0) ? `, and other backups ${total - records!} more` : '';
    if (records === undefined)
      yield `${topic} was not compacted up to backup ${backup}, and from this one it may keep only the newest record of each key; ${flags} restores it as it was`;
    else if (!isUsual)
      yield `the older backup ${backup} has ${counted(records, 'record')} of ${topic} that this one lacks${more}; ${flags} restores those`;
  }
  const usual = losses
    .filter(({ isUsual }) => isUsual)
    .map(({ topic, total }) => `${topic} (${total})`);
  if (usual.length > 0)
    yield `older backups have records that were deleted before this one, probably by retention: ${usual.join(', ')}`;
}
