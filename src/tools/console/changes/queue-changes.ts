import * as v from 'valibot';
import type { JobFilter, QueueChanges, QueueSettings } from '../../../client/api/admin-queues.ts';
import { planQueueChange } from '../../operations/queue-plan.ts';
import { type QueueSettingName, settingTexts } from '../../operations/queue-settings.ts';
import type { QueueChange } from '../api.ts';
import { list, oneOf, queue, type Schema, topic, whole } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change, DRY_RUN, warningsOf } from './change.ts';

const ms = whole(0, Number.MAX_SAFE_INTEGER);
/** Null gives a setting its default. */
const setting = <T>(schema: Schema<T>) => v.exactOptional(v.nullable(schema));
const fields = <Entries extends v.ObjectEntries>(entries: Entries) =>
  v.strictObject(entries, `must be an object with ${Object.keys(entries).join(', ')}`);

/**
 * The admin client checks the fields. `v.record` would drop a topic or header named `constructor`.
 */
const anyObject = <T>(): Schema<T> =>
  v.custom<T>((value) => typeof value === 'object', 'must be an object');

const rate = fields({ jobs: whole(1), perMs: whole(1), burst: v.exactOptional(whole(1)) });

/** The controller checks the ranges. */
const changes: Schema<QueueChanges> = fields({
  addTopics: v.exactOptional(list(topic, 100)),
  from: v.exactOptional(oneOf(['earliest', 'latest'])),
  removeTopics: v.exactOptional(list(topic, 100)),
  order: setting(oneOf(['key', 'none'])),
  filter: setting(anyObject<JobFilter>()),
  attempts: setting(whole(1)),
  backoff: setting(fields({ firstMs: ms, maxMs: ms })),
  deadLetters: setting(topic),
  lockMs: setting(ms),
  holdRetention: setting(v.boolean('must be true or false')),
  rate: setting(rate),
  perKey: setting(fields({ rate: setting(rate), concurrency: setting(whole(1)) })),
  concurrency: setting(whole(1)),
  priorities: setting(anyObject<Record<string, number | null>>()),
});

export const queueChanges: Readonly<Record<QueueChange, Change>> = {
  pauseQueue: change({ queue }, async ({ queue }, { admin }) => {
    await admin.alterQueue(queue, { paused: true }, DRY_RUN);
    return {
      summary: `Pauses ${queue}: no job begins until you resume it. Workers finish the jobs that they have, and producers can send more.`,
      apply: () => admin.pauseQueue(queue).then(() => `Paused ${queue}.`),
    };
  }),

  resumeQueue: change({ queue }, async ({ queue }, { admin }) => {
    await admin.alterQueue(queue, { paused: false }, DRY_RUN);
    return {
      summary: `Resumes ${queue}: its workers get the jobs that are due.`,
      apply: () => admin.resumeQueue(queue).then(() => `Resumed ${queue}.`),
    };
  }),

  alterQueue: change({ queue, changes }, async ({ queue, changes }, { admin }) => {
    if (Object.keys(changes).length === 0) throw new Refusal(400, 'changes must name a setting');
    const { before, after, impacts, run } = await planQueueChange(admin, queue, changes);
    // That call says which right is missing.
    const now = settingTexts(before ?? (await admin.describeQueue(queue)));
    const then = settingTexts(after);
    const names = (Object.keys(now) as QueueSettingName[]).filter(
      (name) => name in changes || now[name] !== then[name],
    );
    return {
      summary: `Changes ${names.join(', ') || 'nothing'} of ${queue}. ${overrideNotice(changes)}`,
      ...warningsOf(impacts, queue),
      table: [['Setting', 'Now', 'After'], ...names.map((name) => [name, now[name], then[name]])],
      apply: () => run().then(() => `Changed ${queue}.`),
    };
  }),
};

/** For a change that makes jobs due. */
export const pauseWarnings = ({ name, paused }: QueueSettings): string[] =>
  paused ? [`${name} is paused, so no job begins until you resume it.`] : [];

/** Tells the user whether a service's next `createQueue` can undo the change. */
function overrideNotice(changes: QueueChanges): string {
  if (changes.removeTopics) return 'A service that names a topic in createQueue brings it back.';
  return Object.values(changes).includes(null)
    ? 'The next createQueue of a service may set it again.'
    : 'The change holds against the createQueue of a service.';
}
