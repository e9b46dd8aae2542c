import { deduplicationWindowOf } from '../../../src/base/model/deduplication.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { type Company, violationsFor, WRITE_MS } from './company.ts';
import { DAY_MS, type Entry, ORDERS, type Topic, valueFor } from './model.ts';
import { drawStrings } from './serializers.ts';

export const WINDOW_MS = 3 * DAY_MS;

export const hasWindow = ({ image }: Company, { id }: Topic): boolean =>
  deduplicationWindowOf(image.topics.get(id)!.configs) > 0;

/** Sends an order with an id. That may be the id of an order of another topic, or an expired one. */
export async function sendWithId(company: Company, client: Client, entry: Entry): Promise<void> {
  const { key, topic } = entry;
  const taken = youngerThan(company, topic, WINDOW_MS + DAY_MS / 2).filter(
    (one) => one.key === key,
  );
  let id = 0;
  while (taken.some(({ deduplicationId }) => deduplicationId === `${id}`)) id++;
  entry.deduplicationId = `${id}`;
  await send(company, client, [entry]);
}

/** Ids must outlast all that a step does to their topic. */
export async function repeatOrders(company: Company, topic: Topic | undefined): Promise<void> {
  const entries = topic ? youngerThan(company, topic, WINDOW_MS - DAY_MS / 2) : [];
  if (entries.length === 0) return;
  const results = await company.as('shop', (client) => send(company, client, entries));
  company.count('repeated orders');
  company.report(
    violationsFor(
      'a repeat is a duplicate',
      entries.filter((_, at) => !results[at]!.duplicate),
    ),
  );
}

const youngerThan = ({ model }: Company, { entries }: Topic, ms: number): Entry[] =>
  entries.filter(({ deduplicationId, timeMs }) => deduplicationId && model.nowMs() - timeMs < ms);

async function send(company: Company, client: Client, entries: readonly Entry[]) {
  await using producer = client.producer({ ...drawStrings(company), deliveryTimeoutMs: WRITE_MS });
  const records = entries.map((one) => ({
    topic: ORDERS,
    key: one.key,
    value: valueFor(one),
    deduplicationId: one.deduplicationId,
  }));
  // The ids let a caller give up at any moment, and send again.
  while (company.random.chance(0.4)) {
    const abort = new AbortController();
    company.world.scene.env.timers.after(company.random.below(12), () => abort.abort('impatient'));
    await producer.sendBatch(records, { signal: abort.signal }).catch((error) => {
      if (error !== 'impatient') throw error;
    });
  }
  return await producer.sendBatch(records);
}
