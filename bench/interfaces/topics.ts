import type { RecordHeader } from '../../src/client/main.ts';
import type { Item } from './inputs.ts';
import type { InterfaceWork } from './scenarios.ts';
import { EVENTS_OF_A_KEY, inCalls, KEYS, manyAtATime, type Scene } from './work.ts';

const HEADERS: readonly RecordHeader[] = Array.from({ length: 20 }, (_, at) => ({
  key: `header-${at}`,
  value: Buffer.from(`value-${at}`),
}));
const PADDING = Buffer.from(HEADERS.map(({ key, value }) => `${key}=${value},`).join(''));

export const withHeaders = (items: readonly Item[]): Item[] =>
  items.map((item) => ({ ...item, headers: HEADERS }));

export const padded = (items: readonly Item[]): Item[] =>
  items.map((item) => ({ ...item, value: Buffer.concat([item.value, PADDING]) }));

export const RECORDS_OF_A_KEY = 70;
export const LISTED_EVENTS = 10_000;

/** Sends the items through the client. */
export function sender({ client, topic }: Scene): (items: readonly Item[]) => Promise<number> {
  const producer = client.producer({ key: 'string' });
  return (items) =>
    inCalls(items, (some) =>
      producer.sendBatch(
        some.map(({ key, value, headers }) =>
          headers ? { topic, key, value, headers } : { topic, key, value },
        ),
      ),
    );
}

/** Creates the topic of a work, with what the work reads. */
export async function createTopic(scene: Scene): Promise<void> {
  const { client, topic: name, work, items } = scene;
  const admin = client.admin();
  const isOneOf = (...works: InterfaceWork[]): boolean => works.includes(work);
  const layout = { partitionCount: 3 };
  const send = sender(scene);
  const hasCommands = isOneOf('handle', 'handle-list', 'handle-list-uncopied');

  if (hasCommands || isOneOf('append', 'load')) {
    await admin.createEventStore(name, layout);
    const append = (key: string, count: number): Promise<unknown> => {
      const events = items.slice(0, count).map(({ value }) => value);
      return client.eventStore(name).append(key, events, { expected: 'any' });
    };
    if (work === 'load') await manyAtATime(items, ({ key }) => append(key, EVENTS_OF_A_KEY));
    if (hasCommands)
      for (let at = 0; at < LISTED_EVENTS; at += 500) await append(items[0]!.key, 500);
  } else if (isOneOf('put', 'get', 'scan', 'view')) {
    await admin.createTable(name, layout);
    const table = client.table(name);
    for (let at = 0; work !== 'put' && at < TABLE_KEYS; at += KEYS)
      await manyAtATime(items.slice(at), ({ key, value }) => table.put(key, value));
  } else if (work === 'find') {
    await admin.createTopic({ name, partitionCount: 12, configs: { 'key.index': 'lookup' } });
    const keys = Math.floor(items.length / RECORDS_OF_A_KEY);
    const some = items.slice(0, keys * RECORDS_OF_A_KEY);
    await send(some.map((item, at) => ({ ...item, key: items[at % keys]!.key })));
  } else {
    await admin.createTopic({ name, ...layout });
    if (isOneOf('read', 'read-most', 'consume', 'consume-most', 'take')) await send(items);
    if (work === 'read-headers') await send(withHeaders(items));
    if (work === 'read-padded') await send(padded(items));
  }
}

export const TABLE_KEYS = 20_000;
