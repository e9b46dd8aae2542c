import { COPY_SOURCE } from '../../base/model/cutover.ts';
import type { Admin } from '../api/admin.ts';
import type { Checkpoint } from '../api/replay.ts';
import { isUnknownTopic } from '../cluster/cluster-metadata.ts';
import { VarveError } from '../errors.ts';
import { checkpointsOf } from './checkpoints.ts';

/**
 * A state is built anew if it includes a topic that is no longer read, as after a rollback or a move
 * to the copy of a store. That must not discard what the log could not give again.
 *
 * @throws VarveError INCOMPLETE_REPLAY if such a topic is deleted, or has lost its first records
 */
export async function checkDroppedTopics(
  admin: Admin,
  saved: Checkpoint,
  topics: readonly string[],
): Promise<void> {
  for (const dropped of checkpointsOf(saved)) {
    const { topic, offsets } = dropped;
    if (topics.includes(topic) || offsets.every((offset) => offset === 0)) continue;
    const loss = await lossOf(admin, dropped, topics);
    if (loss === undefined) continue;
    throw new VarveError(
      'INCOMPLETE_REPLAY',
      `the saved state includes ${topic}, which this projection does not read, and ${loss} that topic, or change \`version\` to discard the state`,
    );
  }
}

async function lossOf(
  admin: Admin,
  { topic, topicId, offsets }: Checkpoint,
  topics: readonly string[],
): Promise<string | undefined> {
  if (!(await hasRecordsOf(admin, topic, topicId))) {
    for (const name of topics)
      if ((await hasRecordsOf(admin, name, topicId)) || (await isCopyOf(admin, name, topicId)))
        return undefined;
    return 'which was deleted; undelete and read';
  }
  const queries = offsets.map((_, partition) => ({ topic, partition, at: 'earliest' as const }));
  for (const { error, offset, onlyCompacted } of await admin.listOffsets(queries)) {
    if (error !== undefined) throw error;
    if (offset === 0 || onlyCompacted) continue;
    return 'whose first records are deleted; read';
  }
  return undefined;
}

/** Whether the topic has this id, or was restored from the one that had it. */
async function hasRecordsOf(admin: Admin, name: string, topicId: string): Promise<boolean> {
  try {
    const topic = await admin.describeTopic(name);
    return [topic, ...(topic.restore?.origins ?? [])].some((each) => each.topicId === topicId);
  } catch (error) {
    if (VarveError.is(error) && isUnknownTopic(error)) return false;
    throw error;
  }
}

/** False also if the caller may not see the settings. */
async function isCopyOf(admin: Admin, name: string, topicId: string): Promise<boolean> {
  const [found] = await admin.describeConfigs([name], { keys: [COPY_SOURCE] });
  return found?.error === undefined && found!.entries.some(({ value }) => value === topicId);
}
