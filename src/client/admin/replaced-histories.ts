import type { Warning } from '../../base/model/client-warnings.ts';
import type { Advice } from '../../base/model/problems.ts';
import { utcText } from '../../base/model/quantities.ts';
import { snapshotTableOf } from '../../base/model/snapshot-table.ts';
import { keyedKind } from '../../base/model/topic-kinds.ts';
import type { DeletedTopicListing } from '../../base/rpc/generated/varve/v1/admin.ts';

type HistoryAdvice = Advice<string> & { readonly cause: Warning };

/**
 * A warning for the last deleted event store or table of each name. Applications decide by the
 * topic that has its name now, so they may do again what they have done.
 *
 * @param replaced deleted topics whose names are taken
 */
export function historyAdvice(replaced: readonly DeletedTopicListing[]): HistoryAdvice[] {
  const stores = replaced.filter(({ keyIndex }) => keyIndex === 'events');
  const snapshots = new Set(stores.map(({ name }) => snapshotTableOf(name)));
  const keyed = replaced.filter(
    ({ name, keyIndex }) => keyedKind(keyIndex) !== undefined && !snapshots.has(name),
  );
  // One without any time was purged on request, and only waits for its dead letters.
  const kept = keyed.filter(({ deletedAtMs, purgeAtMs }) => purgeAtMs > deletedAtMs);
  return [...new Map(kept.map((topic) => [topic.name, topic])).values()].map(warningOf);
}

export const replacedHistories = (replaced: readonly DeletedTopicListing[]): Warning[] =>
  historyAdvice(replaced).map(
    ({ cause, nextStep }): Warning => `${cause}. ${nextStep[0]!.toUpperCase()}${nextStep.slice(1)}`,
  );

function warningOf(topic: DeletedTopicListing): HistoryAdvice {
  const { name, topicId, deletedAtMs, purgeAtMs } = topic;
  const deleted = `the ${name} that was deleted at ${utcText(deletedAtMs)}, which is kept until ${utcText(purgeAtMs)}`;
  const undelete = `varve topic undelete ${name} --id ${topicId}`;
  const purge = `varve topic purge ${name} --id ${topicId}`;
  return topic.isRestored
    ? {
        cause: `the ${name} in use was restored from a backup of ${deleted}. The deleted one may have later records`,
        nextStep: `to read them, run "${undelete} --as ${name}-old". If you need none, run "${purge}"`,
      }
    : {
        cause: `a history waits to be undeleted: the ${name} in use lacks the records of ${deleted}`,
        nextStep: `to get it back, stop its programs, and run "varve topic delete ${name}" and "${undelete}". If the deletion was meant, run "${purge}"`,
      };
}
