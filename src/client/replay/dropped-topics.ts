import type { Admin } from '../api/admin.ts';
import type { Checkpoint } from '../api/replay.ts';
import { isUnknownTopic } from '../cluster/cluster-metadata.ts';
import { VarveError } from '../errors.ts';
import { checkpointsOf } from './replay.ts';

/**
 * A state is built anew if it includes a topic that is no longer read, as after a rollback or a move
 * to the copy of a store. That must not discard what the log could not give again.
 *
 * @throws VarveError INCOMPLETE_REPLAY if such a topic has lost its first records
 */
export async function checkDroppedTopics(
  admin: Admin,
  saved: Checkpoint,
  topics: readonly string[],
): Promise<void> {
  for (const { topic, offsets } of checkpointsOf(saved)) {
    if (topics.includes(topic)) continue;
    const queries = offsets.map((_, partition) => ({ topic, partition, at: 'earliest' as const }));
    for (const { error, offset, onlyCompacted } of await admin.listOffsets(queries)) {
      if (error !== undefined && !isUnknownTopic(error)) throw error;
      if (error !== undefined || offset === 0 || onlyCompacted) continue;
      throw new VarveError(
        'INCOMPLETE_REPLAY',
        `the saved state includes ${topic}, which this projection does not read, and whose first records are deleted; read that topic, or change \`version\` to discard the state`,
      );
    }
  }
}
