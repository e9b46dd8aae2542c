import { mapLimited } from '../../../base/env/concurrency.ts';
import type { Snapshot } from '../cluster.ts';
import type { BackupDeps } from '../copies.ts';
import { logEndOf } from '../restore/fill-partition.ts';
import { epochBefore } from '../restore/history.ts';
import type { RestoreOptions } from '../restore/options.ts';
import type { SelectedTopic, Selection } from '../restore/selection.ts';
import { originalConfigs, withGivenConfigs } from '../restore/topic-configs.ts';
import { AT_A_TIME } from '../transfer.ts';
import { type Copy, copiesIn, extentOf } from './copy.ts';

/** A topic of a backup, with what it gets on the standby. */
export interface WantedTopic extends SelectedTopic {
  readonly configs: Readonly<Record<string, string>>;
  readonly replicationFactor: number;
}

export interface Match {
  readonly wanted: WantedTopic;
  /** The copy that the backup continues; missing if the topic is filled from its start. */
  readonly copy?: Copy;
  /** Why the backup does not continue another copy of the topic. */
  readonly conflict?: string | undefined;
}

export const wantedTopics = (
  { manifest, topics }: Selection,
  snapshot: Snapshot,
  options: RestoreOptions,
): WantedTopic[] =>
  topics.map((topic) => ({
    ...topic,
    configs: withGivenConfigs(originalConfigs(topic.backup, manifest, snapshot), options.configs),
    replicationFactor: options.replicationFactor ?? topic.backup.replicationFactor,
  }));

/** Finds the copy of each topic by the id of its original, as names can be reused or swapped. */
export function matchCopies(
  deps: BackupDeps,
  { image, topicDefaults }: Snapshot,
  topics: readonly WantedTopic[],
): Promise<Match[]> {
  const copies = copiesIn(image).sort((a, b) => Number(b.isCurrent) - Number(a.isCurrent));
  const byOriginal = Map.groupBy(copies, ({ originalId }) => originalId);
  return mapLimited(topics, AT_A_TIME, async (wanted): Promise<Match> => {
    let conflict: string | undefined;
    for (const copy of byOriginal.get(wanted.backup.topicId) ?? []) {
      let found = conflictOfSettings(copy, wanted, topicDefaults);
      for (const at of copy.extents.keys()) found ??= await conflictOfLog(deps, copy, wanted, at);
      if (found === undefined) return { wanted, copy, conflict };
      conflict ??= found;
    }
    return { wanted, conflict };
  });
}

/** The standby compacts and evicts at its own pace, so it may lack what the original has kept. */
function conflictOfSettings(
  { topic }: Copy,
  { configs }: WantedTopic,
  defaults: Snapshot['topicDefaults'],
): string | undefined {
  const isOff = (key: string, word: string): boolean | undefined =>
    (topic.configs.get(key) ?? defaults[key])?.includes(word) &&
    !(configs[key] ?? defaults[key])?.includes(word);
  if (isOff('cleanup.policy', 'compact')) return 'it is no longer compacted';
  return isOff('remote.storage.enable', 'true') ? 'it is no longer tiered' : undefined;
}

async function conflictOfLog(
  { archive, cluster }: BackupDeps,
  { topic, extents }: Copy,
  { histories, configs }: WantedTopic,
  partition: number,
): Promise<string | undefined> {
  const { start, end, lastEpoch, begunMs } = extents[partition]!;
  const history = histories[partition];
  const diverged = `the backup does not continue partition ${partition}, as after an unclean election`;
  if (history === undefined || history.start < start || extentOf(history).end < end)
    return diverged;
  if (
    lastEpoch !== undefined &&
    lastEpoch !== (await epochBefore(archive, history, end, lastEpoch))
  )
    return diverged;
  // Backups that build on each other have all tombstones. A store never drops its last markers.
  const isSameCopy = begunMs !== undefined && begunMs === history.begunMs;
  const completeFrom =
    history.tombstonesFrom ?? Math.max(history.compactedTo, history.tombstonesSeenTo);
  if (isSameCopy || configs['key.index'] === 'events' || completeFrom <= history.start)
    return undefined;
  if (completeFrom <= (await logEndOf(cluster, topic, partition))) return undefined;
  return `the standby may have missed tombstones of partition ${partition}`;
}
