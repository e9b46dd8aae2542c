import type { CommandContext } from '../command-context.ts';
import { type AdminOptions, withAdmin } from '../with-admin.ts';

export interface TopicPurgeOptions extends AdminOptions {
  readonly id?: string;
}

export const purgeTopic = (
  name: string,
  { id, ...options }: TopicPurgeOptions,
  context: CommandContext,
): Promise<void> =>
  withAdmin(context, options, async (admin, call) => {
    const ids = await admin.purgeTopic(name, { ...call, ...(id && { topicId: id }) });
    return {
      json: ids.map((topicId) => ({ name, topicId })),
      text: ids.map((topicId) => `purged ${name} (${topicId})\n`).join(''),
    };
  });
