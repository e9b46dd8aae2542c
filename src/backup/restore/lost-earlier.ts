import { isInternalTopic } from '../../metadata/image.ts';
import { DEAD_LETTERS_SETTING } from '../../metadata/queues.ts';
import type { Archive } from '../archive.ts';
import type { Manifest, TopicBackup } from '../manifest.ts';
import { unlessDamaged } from '../store.ts';

/** More than a continuous backup keeps of a month. */
const MAX_BACKUPS = 300;

/** Records that a backup has, and that were gone at the next one. */
export interface Loss {
  readonly topic: string;
  readonly backup: string;
  readonly records: number;
}

/**
 * Backups go on after a mistake, so the newest may show its result. This finds the largest loss of
 * each topic between two older backups.
 *
 * @param topic undefined for a whole cluster. Then only the loss of most records counts, as
 *   retention and redrives delete some all the time.
 */
export async function findLosses(
  archive: Archive,
  ids: readonly string[],
  chosen: Manifest,
  topic: string | undefined,
): Promise<Loss[]> {
  const losses = new Map<string, Loss>();
  // The nearest later state of each topic. One that is missing in between was undeleted.
  const later = new Map<string, TopicBackup>();
  const note = ({ topics }: Manifest): void => {
    for (const each of topics) later.set(each.topicId, each).set(`/${each.name}`, each);
  };
  note(chosen);
  for (const id of ids
    .filter((each) => each < chosen.id)
    .slice(-MAX_BACKUPS)
    .reverse()) {
    const manifest = await archive.manifest(id).catch(unlessDamaged);
    if (manifest === undefined) continue;
    for (const older of manifest.topics) {
      const { name, topicId, configs } = older;
      const isRoutine = isInternalTopic(name) || configs[DEAD_LETTERS_SETTING] === 'true';
      if (topic === undefined ? isRoutine : name !== topic) continue;
      const records = lostRecords(older, later.get(topicId) ?? later.get(`/${name}`));
      const counts = topic !== undefined || 2 * records > lostRecords(older, undefined);
      if (counts && records > (losses.get(name)?.records ?? 0))
        losses.set(name, { topic: name, backup: id, records });
    }
    note(manifest);
  }
  return [...losses.values()];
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
