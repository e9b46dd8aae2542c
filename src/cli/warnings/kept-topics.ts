import { utcText } from '../../base/model/quantities.ts';
import { VarveError } from '../../client/errors.ts';
import type { Admin } from '../../client/main.ts';
import type { CommandContext } from '../command-context.ts';

/** Chooses among the deleted topics by a name, and by `--id` if it is given. */
export const isMeant =
  (name: string, id: string | undefined) =>
  (topic: { readonly name: string; readonly topicId: string }): boolean =>
    topic.name === name && topic.topicId === (id ?? topic.topicId);

/**
 * Says that the cluster still keeps deleted topics of these names. The user may have meant one of
 * those.
 */
export async function noteKept(
  admin: Admin,
  names: readonly string[],
  { errors, signal }: CommandContext,
): Promise<void> {
  const kept = await admin.listDeletedTopics({ signal }).catch((error: unknown) => {
    // The command has done its work.
    if (!VarveError.is(error)) throw error;
    return [];
  });
  for (const { name, topicId, deletedAtMs } of kept.filter((each) => names.includes(each.name))) {
    errors.tell(
      `varve: the ${name} that was deleted at ${utcText(deletedAtMs)} is still kept; "varve topic purge ${name} --id ${topicId}" removes it for good\n`,
    );
  }
}
