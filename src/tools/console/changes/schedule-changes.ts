import { utcText } from '../../../base/model/quantities.ts';
import { findSchedule, noSchedule, ruleText } from '../../operations/schedules.ts';
import type { ScheduleChange } from '../api.ts';
import { scheduleId, topic } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change } from './change.ts';

export const scheduleChanges: Readonly<Record<ScheduleChange, Change>> = {
  cancelSchedule: change({ topic, id: scheduleId }, async ({ topic, id }, { admin, client }) => {
    const find = async () => {
      const found = await findSchedule(admin, topic, id);
      if (found === undefined) throw new Refusal(404, noSchedule(topic, id));
      return found;
    };
    const { repeat, dueMs } = await find();
    const subject = `the scheduled record ${JSON.stringify(id)} for ${topic}`;
    return {
      summary:
        repeat === null
          ? `Cancels ${subject}, which is due at ${utcText(dueMs)}.`
          : `Cancels ${subject}, which repeats: ${ruleText(repeat)}. A program that schedules it at its start will bring it back.`,
      async apply() {
        // The record may have been delivered since the preview.
        await find();
        await using producer = client.producer();
        await producer.cancel({ topic, id });
        return `Cancelled ${subject}.`;
      },
    };
  }),
};
