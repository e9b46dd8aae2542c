import { deepStrictEqual, ok, rejects } from 'node:assert/strict';
import { until } from '../../support/cluster-processes.ts';
import { untilEvicted } from '../../support/tier-progress.ts';
import { restartAll, type Site } from './site.ts';

export const WALLETS = 'wallets';
const KEYS = Array.from({ length: 12 }, (_, n) => `key-${n}`);
const [ERASED, ...KEPT] = KEYS as [string, ...string[]];
const EVENTS = 20;
const STRINGS = { key: 'string', value: 'string' } as const;
/** `min.compaction.lag.ms`, and half of the store's `max.compaction.lag.ms`. */
const ERASE_AFTER_MS = 600_000;

const secretOf = (key: string): string => `<secret of ${key}>`;
const eventsOf = (key: string): string[] =>
  Array.from({ length: EVENTS }, (_, n) => `${secretOf(key)} ${n}`.padEnd(1_000));

/** Makes an event store in which each key has events in several objects, and none on a disk. */
export async function fillWallets({ cluster, client }: Site): Promise<void> {
  const configs = {
    'remote.storage.enable': 'true',
    'local.retention.bytes': 0,
    'segment.bytes': 16_384,
    'segment.ms': 1_000,
    'max.compaction.lag.ms': 2 * ERASE_AFTER_MS,
  };
  await client.admin().createEventStore(WALLETS, { partitionCount: 3, configs });
  const wallets = client.eventStore(WALLETS, STRINGS);
  await Promise.all(
    KEYS.map(async (key) => {
      for (const event of eventsOf(key)) await wallets.append(key, [event], { expected: 'any' });
    }),
  );
  await untilEvicted(cluster, client, WALLETS);
}

export async function checkWallets({ client }: Site, keys = KEYS): Promise<void> {
  const wallets = client.eventStore(WALLETS, STRINGS);
  for (const key of keys) {
    deepStrictEqual(await Array.fromAsync(wallets.read(key), ({ value }) => value), eventsOf(key));
    await rejects(wallets.append(key, ['first'], { expected: 'none' }), {
      code: 'VERSION_CONFLICT',
    });
  }
}

export async function checkErasure(site: Site): Promise<void> {
  const { cluster, client } = site;
  await client.eventStore(WALLETS, STRINGS).erase(ERASED);
  await untilEvicted(cluster, client, WALLETS);
  const search = await searchFor(site);
  ok((await search(ERASED)) > 1, 'the search finds the events before their time');
  await restartAll(site, ERASE_AFTER_MS);
  await until('no object has the events', async () => (await search(ERASED)) === 0, 300_000);
  await checkWallets(site, KEPT);
  const consumer = client.consumer({
    topics: [WALLETS],
    from: 'earliest',
    until: 'end',
    ...STRINGS,
  });
  const values = await Array.fromAsync(consumer, ({ value }) => value);
  deepStrictEqual(values.sort(), [...KEPT.flatMap(eventsOf), null].sort());
}

/** Counts the objects with events of a key. It leaves out only those of other topics. */
async function searchFor({
  client,
  store,
  decrypted,
}: Site): Promise<(key: string) => Promise<number>> {
  const others = (await client.admin().listTopics()).filter(({ name }) => name !== WALLETS);
  return async (key) => {
    let count = 0;
    for await (const { name } of store.list('')) {
      if (others.some(({ topicId }) => name.includes(topicId))) continue;
      const stored = await store.get(name);
      if (stored && Buffer.from(await decrypted(stored)).includes(secretOf(key))) count++;
    }
    return count;
  };
}
