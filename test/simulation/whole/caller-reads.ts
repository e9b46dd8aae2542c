import type { Record } from '../../../src/base/rpc/generated/varve/records/v1/records.ts';
import { Caller, textOf } from './caller.ts';
import { type Company, violationsFor } from './company.ts';
import type { Topic } from './model.ts';

/** Reads until an answer has no records. */
async function readOn(company: Company, fields: object, from = '') {
  const caller = new Caller(company, 'shop');
  const records: Record[] = [];
  for (let cursor = from; ;) {
    const limit = company.callers.pick([1, 3, 0]);
    const response = await caller.ask('read', { ...fields, cursor, limit });
    ({ cursor } = response);
    records.push(...response.records);
    if (response.records.length === 0 || !checkOffsets(company, records))
      return { records, cursor };
  }
}

/** Whether the offsets of each partition rise. */
export function checkOffsets(company: Company, records: readonly Record[]): boolean {
  const partitions = Map.groupBy(records, ({ topic, partition }) => `${topic}-${partition}`);
  const found = [...partitions]
    .filter(([, own]) => own.some(({ offset }, at) => at > 0 && offset <= own[at - 1]!.offset))
    .map(([name, own]) => ({
      checker: 'a cursor gives each record once, in order',
      problem: `${name} gives the offsets ${own.map(({ offset }) => offset)}`,
    }));
  company.report(found);
  return found.length === 0;
}

/** The values of a key, joined. */
export async function readKey(company: Company, { name }: Topic, key: string): Promise<string> {
  const { records } = await readOn(company, { topic: name, key: Buffer.from(key) });
  return records.map(({ value }) => textOf(value)).join('');
}

/** Reads on from the topic's cursor, which outlives the steps. Returns all that it has given. */
export async function follow(company: Company, { id, name }: Topic) {
  const { model } = company;
  const known = model.cursors.get(id);
  if (known === undefined) await checkOlderCursor(company, name);
  const next = await readOn(company, { topic: name, skipDeleted: true }, known?.cursor);
  const records = [...(known?.records ?? []), ...next.records];
  model.cursors.set(id, { name, cursor: next.cursor, records });
  checkOffsets(company, records);
  for (const { value, partition, offset } of next.records) {
    const misplaced = model
      .entriesIn(textOf(value))
      .filter(
        ({ sentTo }) =>
          sentTo?.topicId === id && (sentTo.partition !== partition || sentTo.offset !== offset),
      );
    company.report(violationsFor('a record is where Send has said', misplaced));
  }
  return records.map(({ partition, value }) => ({ partition, value: textOf(value) }));
}

async function checkOlderCursor(company: Company, topic: string): Promise<void> {
  const older = [...company.model.cursors.values()].findLast(({ name }) => name === topic);
  if (older === undefined) return;
  const request = { topic, cursor: older.cursor };
  if (await new Caller(company, 'shop').ask('read', request, 'INCONSISTENT_TOPIC_ID'))
    company.report([{ checker: 'a cursor serves only its topic', problem: topic }]);
}
