import * as v from 'valibot';
import { counted } from '../../../base/model/quantities.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { QueueDescription } from '../../../client/api/admin-queues.ts';
import { impactsOfDiscard } from '../../operations/queue-impact.ts';
import type { DeadLetterChange } from '../api.ts';
import { list, queue, type Schema, text, whole } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change, requireController, warningsOf } from './change.ts';
import { pauseWarnings } from './queue-changes.ts';

const ids: Schema<string[]> = v.pipe(
  list(text(1, 64), 1_000),
  v.minLength(1, 'must name a dead letter'),
  v.transform((all) => [...new Set(all)]),
);

export const deadLetterChanges: Readonly<Record<DeadLetterChange, Change>> = {
  redrive: change({ queue, limit: v.optional(whole(1)) }, async ({ queue, limit }, session) => {
    const { admin } = session;
    await requireController(session);
    const described = await withDeadLetters(admin, queue, 'redrive');
    const { dead, deadLetters } = described;
    // The number of the preview, although more jobs may die until the confirmation.
    const shown = Math.min(dead, limit ?? dead);
    return {
      summary: `Gives ${shown.toLocaleString('en')} of ${counted(dead, 'dead letter')} back to ${queue}, and deletes them from ${deadLetters}. They get all attempts again.`,
      warnings: pauseWarnings(described),
      async apply() {
        const count = await admin.redrive(queue, { limit: shown });
        return `Gave ${counted(count, 'dead letter')} back to ${queue}.`;
      },
    };
  }),

  redriveChosen: change({ queue, ids }, async ({ queue, ids }, { admin }) => ({
    summary: `Gives ${counted(ids.length, 'chosen dead letter')} back to ${queue}. A redriven job gets all attempts again.`,
    warnings: pauseWarnings(await withDeadLetters(admin, queue, 'redrive')),
    async apply() {
      const count = await admin.redrive(queue, { ids });
      return `Gave ${counted(count, 'dead letter')} back to ${queue}.${goneText(ids, count)}`;
    },
  })),

  discardChosen: change({ queue, ids }, async ({ queue, ids }, { admin }) => {
    await withDeadLetters(admin, queue, 'discard');
    return {
      summary: `Gives up ${counted(ids.length, 'chosen dead letter')} of ${queue}.`,
      ...warningsOf(impactsOfDiscard(queue, ids.length), 'discard'),
      async apply() {
        const count = await admin.discardDeadLetters(queue, { ids });
        return `Discarded ${counted(count, 'dead letter')}.${goneText(ids, count)}`;
      },
    };
  }),

  discardAll: change({ queue }, async ({ queue }, { admin }) => {
    await withDeadLetters(admin, queue, 'discard');
    const readIds = async (limit: number, cursor?: string) => {
      const page = await admin.listDeadLetters(queue, { limit, cursor });
      return { ids: page.letters.map(({ id }) => id), cursor: page.cursor };
    };
    // The pages end with the dead letters that there were at the first. So a job that dies until
    // the confirmation keeps its dead letter, and the count below has all that will go.
    const first = await readIds(1);
    const { dead } = await admin.describeQueue(queue);
    return {
      summary: `Gives up all dead letters that ${queue} has now. Later ones stay.`,
      ...warningsOf(impactsOfDiscard(queue, dead), 'discard'),
      async apply() {
        let count = 0;
        for (let page = first; ; page = await readIds(1_000, page.cursor)) {
          count += await admin.discardDeadLetters(queue, { ids: page.ids });
          if (page.cursor === undefined) return `Discarded ${counted(count, 'dead letter')}.`;
        }
      },
    };
  }),
};

async function withDeadLetters(
  admin: Admin,
  queue: string,
  verb: string,
): Promise<QueueDescription> {
  const described = await admin.describeQueue(queue);
  const { dead, deadLetters, obstacles, deniedTopics } = described;
  if (dead > 0) return described;
  const denial = deniedTopics.find(({ topic }) => topic === deadLetters);
  if (denial !== undefined) throw new Refusal(403, denial.message);
  const reason = [`queue ${queue} has no dead letters to ${verb}`, ...obstacles.slice(-1)];
  throw new Refusal(409, reason.join('; '));
}

const goneText = ({ length }: readonly string[], count: number): string =>
  count < length ? ` ${length - count} of the chosen had gone already.` : '';
