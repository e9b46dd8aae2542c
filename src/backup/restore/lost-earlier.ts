import { isInternalTopic } from '../../metadata/image.ts';
import { DEAD_LETTERS_SETTING } from '../../metadata/queues.ts';
import { promisesOf } from '../../operations/harm.ts';
import type { Archive } from '../archive.ts';
import type { Manifest, TopicBackup } from '../manifest.ts';
import { unlessDamaged } from '../store.ts';

/** More than a continuous backup keeps of a month. */
const MAX_BACKUPS = 300;

/** Records that a backup has, and that were gone at the next one. */
export interface Loss {
  readonly topic: string;
  readonly backup: string;
  /** Missing if compaction was switched on after that backup, which changes no offset. */
  readonly records?: number;
}

/**
 * Backups go on after a mistake, so the newest may show its result. This finds the largest loss of
 * each topic between two older backups.
 *
 * @param topic undefined for a whole cluster. Then a topic that has always had its retention must
 *   lose most of its records, as it deletes some all the time.
 */
export async function findLosses(
  archive: Archive,
  ids: readonly string[],
  chosen: Manifest,
  topic: string | undefined,
): Promise<Loss[]> {
  const losses = new Map<string, Loss>();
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
      const loss = { topic: name, backup: id, records };
      keepLargest(losses, loss);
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
        compactions.set(name, { topic: name, backup: id });
    }
    note(manifest);
  }
  const named = [...losses].flatMap(([name, loss]) =>
    topic !== undefined || keepers.has(name) ? loss : (large.get(name) ?? []),
  );
  return [...named, ...compactions.values()];
}

const promisesIn = ({ topicDefaults }: Manifest, { configs }: TopicBackup) =>
  promisesOf(new Map(Object.entries({ ...topicDefaults, ...configs })));

/** The settings no longer show a mistake that was taken back. */
const wasCompactedSince = (older: TopicBackup, newer: TopicBackup | undefined): boolean =>
  older.partitions.some(({ end, compactedTo }, at) => {
    const now = newer?.partitions[at];
    return (
      now !== undefined && now.start < end && now.compactedTo > Math.max(compactedTo, now.start)
    );
  });

function keepLargest(losses: Map<string, Loss>, loss: Required<Loss>): void {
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
