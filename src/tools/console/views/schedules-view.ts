import type { Admin } from '../../../client/api/admin.ts';
import type { ListSchedulesOptions } from '../../../client/api/admin-schedules.ts';
import { ruleText } from '../../operations/schedules.ts';
import type { Paged, Payload, ScheduleRow } from '../api.ts';

const PAGE_ROWS = 50;

export async function schedulesView(
  admin: Admin,
  topic: string,
  options: ListSchedulesOptions,
): Promise<Paged<ScheduleRow>> {
  const page = await admin.listSchedules(topic, { ...options, limit: PAGE_ROWS });
  const rows = page.schedules.map(({ id, dueMs, repeat, partition, ...record }) => ({
    id,
    dueMs,
    rule: repeat && ruleText(repeat),
    partition,
    key: payloadOf(record.key, record.keyBytes),
    value: payloadOf(record.value, record.valueBytes),
  }));
  return { rows, cursor: page.cursor ?? null };
}

const payloadOf = (start: Uint8Array | null, size: number): Payload | null =>
  start && { base64: Buffer.from(start).toString('base64'), size };
