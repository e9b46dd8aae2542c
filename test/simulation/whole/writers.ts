import type { Client } from '../../../src/client/api/client.ts';
import { append, send, sendSoon } from './caller-writes.ts';
import { type Company, STRINGS, WRITE_MS } from './company.ts';
import { hasWindow, sendWithId } from './deduplicated-orders.ts';
import {
  CUSTOMERS,
  DAY_MS,
  describeEntry,
  type Entry,
  KEYS,
  LIMITS,
  type Name,
  ORDERS,
  PRICES,
  type Topic,
  valueFor,
} from './model.ts';
import { drawStrings } from './serializers.ts';

type Writer = (company: Company, client: Client, topic: Topic, key: string) => Promise<void>;

const TROUBLES = [undefined, undefined, 'retry', 'reject', 'reject'] as const;

/** A state is all events of its key, so a snapshot has their bytes. */
export const customersOf = (client: Client) =>
  client.eventStore(CUSTOMERS, STRINGS).entity({
    initial: '',
    apply: (state, event) => state + event,
    snapshots: { every: 1, schema: 1 },
  });

/** A second entity of the store. Its snapshots have a name, and it changes its state in place. */
export const historiesOf = (client: Client) =>
  client.eventStore(CUSTOMERS, STRINGS).entity({
    initial: [] as { event: string; version: number }[],
    apply: (list, event, { version }) => void list.push({ event, version }),
    withContext: true,
    copyState: false,
    snapshots: { name: 'history', every: 1, schema: 1 },
  });

const appendEvent: Writer = async (company, client, topic, key) => {
  const { model, random } = company;
  const entry = model.add(topic, key, {
    isUrgent: random.chance(0.6),
    trouble: random.pick(TROUBLES),
  });
  if (company.drawsCaller()) return await append(company, entry);
  const headers = { urgent: `${entry.isUrgent}` };
  const events = [valueFor(entry)];
  const options = { id: `event ${entry.serial}`, timeoutMs: WRITE_MS };
  await company.insist(async () => {
    const { stored } = await (entry.serial % 2 === 0
      ? customersOf(client).handle(key, () => events, { ...options, headers })
      : historiesOf(client).handle(key, () => events, { ...options, eventHeaders: () => headers }));
    const problem = `${describeEntry(entry)} was told as ${stored}`;
    if (`${stored}` !== `${events}`)
      company.report([{ checker: 'a command tells its events', problem }]);
  });
};

const sendOrder: Writer = async (company, client, topic, key) => {
  const { model, random } = company;
  if (random.chance(0.35)) return await scheduleOrder(company, client, topic, key);
  await using producer = client.producer({ ...drawStrings(company), deliveryTimeoutMs: WRITE_MS });
  if (random.chance(0.2)) {
    // A new producer first loads the topic, so this record still waits when it is aborted.
    const [abort, value] = [
      new AbortController(),
      valueFor(model.add(topic, key, { state: 'aborted' })),
    ];
    producer.send({ topic: ORDERS, key, value }, { signal: abort.signal }).catch(() => {});
    abort.abort();
  }
  const entry = model.add(topic, key, { trouble: random.pick(TROUBLES) });
  if (hasWindow(company, topic) && random.chance(0.7)) await sendWithId(company, client, entry);
  else if (company.drawsCaller(0.15)) await sendSoon(company, entry);
  else if (company.drawsCaller()) await send(company, [entry, model.add(topic, random.pick(KEYS))]);
  else await producer.send({ topic: ORDERS, key, value: valueFor(entry) });
};

/** The key is the id. So a record replaces another of its topic, but none of an older topic. */
export const scheduleOrder: Writer = async (company, client, topic, key) => {
  const { model, random } = company;
  await using producer = client.producer({ ...drawStrings(company), deliveryTimeoutMs: WRITE_MS });
  for (const old of topic.entries)
    if (old.key === key && old.state === 'scheduled') old.state = 'cancelled';
  const at = model.nowMs() + random.pick([0.5, 10.5, 10.5, 300.5]) * DAY_MS;
  const entry = model.add(topic, key, { state: 'scheduled', timeMs: at, wasScheduled: true });
  if (company.drawsCaller()) await send(company, [entry], { scheduleId: key, atMs: at });
  else await producer.schedule({ topic: ORDERS, id: key, key, value: valueFor(entry), at });
};

function replace({ model }: Company, topic: Topic, key: string): Entry {
  for (const old of model.valuesOf(topic, key)) old.state = 'replaced';
  return model.add(topic, key);
}

const putPrice: Writer = async (company, client, topic, key) => {
  const entry = replace(company, topic, key);
  if (company.drawsCaller()) return await append(company, entry);
  const options = { id: `price ${entry.serial}`, timeoutMs: WRITE_MS };
  await company.insist(() =>
    client.table(PRICES, drawStrings(company)).put(key, valueFor(entry), options),
  );
};

const setLimit: Writer = async (company, client, topic, key) => {
  const abort = company.random.chance(0.4) ? new Error('the shop aborts') : undefined;
  const entry = abort
    ? company.model.add(topic, key, { state: 'aborted' })
    : replace(company, topic, key);
  await using producer = client.producer({
    ...drawStrings(company),
    transactionalId: LIMITS,
    deliveryTimeoutMs: WRITE_MS,
  });
  await producer
    .transaction(async (transaction) => {
      await transaction.send({ topic: LIMITS, key, value: valueFor(entry) });
      if (abort) throw abort;
    })
    .catch((error) => {
      if (error !== abort) throw error;
    });
};

const WRITERS: Record<Name, Writer> = {
  [CUSTOMERS]: appendEvent,
  [ORDERS]: sendOrder,
  [PRICES]: putPrice,
  [LIMITS]: setLimit,
};

/** The shop writes a few records to each of these topics. */
export async function write(company: Company, topics: readonly Topic[]): Promise<void> {
  const { random } = company;
  const writeTo = async (client: Client, topic: Topic): Promise<void> => {
    for (let left = random.between(2, 4); left > 0; left--) {
      await WRITERS[topic.name](company, client, topic, random.pick(KEYS));
      company.note(`written: ${describeEntry(topic.entries.at(-1)!)}`);
    }
  };
  await company.as('shop', (client) => Promise.all(topics.map((one) => writeTo(client, one))));
}
