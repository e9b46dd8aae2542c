import { describeQuantity, timeUnits } from '../../base/model/units.ts';
import type { Admin } from '../../client/api/admin.ts';
import type { ScheduleListing } from '../../client/api/admin-schedules.ts';
import type { CallOptions } from '../../client/api/calls.ts';
import type { RepeatRule } from '../../client/api/producer.ts';

/** `every 5m`, or `30 2 * * * (Europe/Berlin)`. */
export const ruleText = ({ cron, timeZone = 'UTC', everyMs, missed }: RepeatRule): string =>
  (everyMs === undefined
    ? `${cron} (${timeZone})`
    : `every ${describeQuantity(everyMs, timeUnits)}`) +
  (missed === 'latest' ? ', latest only' : '');

/** The record that waits under this id, however long the search takes. */
export async function findSchedule(
  admin: Admin,
  topic: string,
  id: string,
  call: CallOptions = {},
): Promise<ScheduleListing | undefined> {
  for (let cursor: string | undefined; ;) {
    const page = await admin.listSchedules(topic, { ...call, id, cursor });
    cursor = page.cursor;
    if (page.schedules.length > 0 || cursor === undefined) return page.schedules[0];
  }
}

export const noSchedule = (topic: string, id: string): string =>
  `no scheduled record ${JSON.stringify(id)} waits for ${topic}`;
