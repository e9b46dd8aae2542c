import { counted, utcText } from '../../model/quantities.ts';
import type { CommandContext } from '../command-context.ts';
import { isMeant } from '../kept-topics.ts';
import { type HarmOptions, warnOfHarm } from '../warn-of-harm.ts';
import { type AdminOptions, withAdmin } from '../with-admin.ts';

export interface TopicPurgeOptions extends AdminOptions, HarmOptions {
  readonly id?: string;
}

export const purgeTopic = (
  name: string,
  { id, ...options }: TopicPurgeOptions,
  context: CommandContext,
): Promise<void> =>
  withAdmin(context, options, async (admin, call) => {
    const harms = (await admin.listDeletedTopics(call))
      .filter(isMeant(name, id))
      .map(({ partitionCount, deletedAtMs, snapshots }) => ({
        text: `the ${name} that was deleted at ${utcText(deletedAtMs)} loses all records of its ${counted(partitionCount, 'partition')} for good${snapshots ? `, and ${snapshots} goes with it` : ''}`,
        deletes: true,
      }));
    await warnOfHarm(harms, options, context);
    const ids = await admin.purgeTopic(name, { ...call, ...(id && { topicId: id }) });
    return {
      json: ids.map((topicId) => ({ name, topicId })),
      text: ids.map((topicId) => `purged ${name} (${topicId})\n`).join(''),
    };
  });
