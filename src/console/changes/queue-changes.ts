import * as v from 'valibot';
import { counted } from '../../model/quantities.ts';
import type { QueueChange } from '../api.ts';
import { queue, whole } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change } from './change.ts';

export const queueChanges: Readonly<Record<QueueChange, Change>> = {
  redrive: change({ queue, limit: v.optional(whole(1)) }, async ({ queue, limit }, { admin }) => {
    const { dead, deadLetters, obstacles, deniedTopics } = await admin.describeQueue(queue);
    if (dead === 0) {
      const denial = deniedTopics.find(({ topic }) => topic === deadLetters);
      if (denial !== undefined) throw new Refusal(403, denial.message);
      const reason = [`queue ${queue} has no dead letters to redrive`, ...obstacles.slice(-1)];
      throw new Refusal(409, reason.join('; '));
    }
    // The number of the preview, although more jobs may die until the confirmation.
    const shown = Math.min(dead, limit ?? dead);
    return {
      summary: `Gives ${shown.toLocaleString('en')} of ${counted(dead, 'dead letter')} back to ${queue}, and deletes them from ${deadLetters}. They get all attempts again.`,
      async apply() {
        const count = await admin.redrive(queue, { limit: shown });
        return `Gave ${counted(count, 'dead letter')} back to ${queue}.`;
      },
    };
  }),
};
