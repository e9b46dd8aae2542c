import { deepStrictEqual } from 'node:assert';
import type { Client, QueueDescription } from '../../src/client/main.ts';
import { until } from './cluster-processes.ts';

/** Few partitions keep the fixtures small, and their tests quick. */
export const FEW_SHARDS = ['--set', 'offsets.topic.num.partitions=2'];
export const ANN = { username: 'ann', password: 'password-of-ann' };
export const REMINDER_DELAY_MS = 3_600_000;

const strings = { key: 'string', value: 'string' } as const;

/** The committed values of a topic. */
export async function valuesOf(client: Client, topic: string): Promise<(string | null)[]> {
  await using consumer = client.consumer({
    topics: [topic],
    from: 'earliest',
    until: 'end',
    ...strings,
  });
  return (await Array.fromAsync(consumer)).map(({ value }) => value);
}

/** Describes a queue when all its leaders have loaded it, which takes a while after a start. */
export async function loadedQueue(client: Client, name: string): Promise<QueueDescription> {
  let queue!: QueueDescription;
  await until(`queue ${name} is loaded`, async () => {
    queue = await client.admin().describeQueue(name);
    return queue.obstacles.length === 0;
  });
  return queue;
}

const add = (sum: number, amount: unknown): number => sum + Number(amount);

const wallets = (client: Client) =>
  client.eventStore('wallets', { value: 'json' }).entity({
    initial: 0,
    apply: add,
    snapshots: { every: 1, schema: 1 },
  });

export const snapshotOf = async (client: Client, key: string): Promise<number> =>
  Object((await client.table('wallets.snapshots', { value: 'json' }).get(key)).value).state ?? 0;

/** Runs the pipeline until it has billed this order. */
async function bill(client: Client, order: string): Promise<void> {
  await client.producer().send({ topic: 'orders', value: order });
  const pipeline = client.pipeline(
    { group: 'billing', topics: ['orders'], ...strings },
    ({ value }, out) => {
      out.send({ topic: 'invoices', value });
      if (value === order) pipeline.stop();
    },
  );
  await pipeline;
}

/** Works until no job is left, and returns the jobs. */
async function drain(client: Client, rejects: readonly string[] = []): Promise<string[]> {
  const queue = client.queue('mailers', strings);
  const seen = new Set<string>();
  const ended = queue.run(async (job) => {
    seen.add(`${job.topic}: ${job.value}`);
    if (rejects.includes(job.value!)) await job.reject('no such address');
  });
  await until('the queue is empty', async () => {
    const { waiting, running, retrying } = await client.admin().describeQueue('mailers');
    return seen.size > 0 && waiting + running + retrying === 0;
  });
  await queue.close();
  await ended;
  return [...seen].sort();
}

/** Leaves state of each feature of metadata.version 5 in a cluster. */
export async function useEveryFeature(client: Client): Promise<void> {
  const admin = client.admin();
  const producer = client.producer(strings);
  const names = ['orders', 'invoices', 'mail', 'reminders', 'deleted'];
  await admin.createTopics(names.map((name) => ({ name, partitionCount: 1 })));
  await admin.createUser(ANN.username, ANN.password);
  await admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } });
  await admin.grant({ user: 'ann', consumer: 'orders' });
  await admin.alterBrokerConfigs({ set: { 'access.mode': 'off' } });

  await admin.createEventStore('wallets', { snapshots: true });
  for (const key of ['erased', 'ann']) {
    await wallets(client).handle(key, () => [100, -30], { id: 'opening' });
    await until('there is a snapshot', async () => (await snapshotOf(client, key)) === 70);
  }
  await client.eventStore('wallets').erase('erased');
  await admin.createTable('limits');
  for (const key of ['ann', 'deleted']) await client.table('limits').put(key, '500');
  await client.table('limits').delete('deleted');

  await admin.createQueue('mailers', { topics: ['mail'] });
  const mail = (value: string) => producer.send({ topic: 'mail', key: value, value });
  await mail('done');
  for (const [at, value] of ['redriven', 'dead'].entries()) {
    await mail(value);
    await drain(client, [value]);
    await until(
      'it is a dead letter',
      async () => (await admin.describeQueue('mailers')).dead > at,
    );
  }
  await admin.redrive('mailers', { limit: 1 });
  await mail('waiting');

  for (const id of ['kept', 'cancelled', 'replaced', 'cancelled early', 'replaced early'])
    await producer.schedule({ topic: 'reminders', id, value: id, delayMs: REMINDER_DELAY_MS });

  const abort = new Error('abort');
  const aborted = client.producer({ transactionalId: 'shop' }).transaction(async (tx) => {
    await tx.send({ topic: 'orders', value: 'aborted' });
    throw abort;
  });
  deepStrictEqual(await aborted.catch((error: unknown) => error), abort);
  await bill(client, 'first');

  await producer.send({ topic: 'deleted', value: 'comes back' });
  await admin.deleteTopic('deleted');
}

/** Checks what `useEveryFeature` has left, and changes nothing. */
export async function checkEveryFeature(client: Client): Promise<void> {
  const admin = client.admin();
  const store = client.eventStore('wallets', { value: 'json' });
  const events = async (key: string) =>
    (await Array.fromAsync(store.read(key))).map(({ value }) => value);
  const limit = async (key: string) => (await client.table('limits', strings).get(key)).value;
  const { waiting, dead } = await loadedQueue(client, 'mailers');
  deepStrictEqual(
    {
      users: (await admin.listUsers()).map(({ name }) => name),
      rights: (await admin.listAcls()).map(({ operation, name }) => `${operation} ${name}`).sort(),
      events: [await events('ann'), await events('erased')],
      isRepeat: (await store.append('ann', [100, -30], { expected: 'none', id: 'opening' }))
        .duplicate,
      limits: [await limit('ann'), await limit('deleted')],
      jobs: { waiting, dead },
      orders: await valuesOf(client, 'orders'),
      invoices: await valuesOf(client, 'invoices'),
      lags: (await admin.describeGroup('billing')).partitions.map(({ lag }) => lag),
    },
    {
      users: ['ann'],
      rights: ['Describe orders', 'Read orders'],
      events: [[100, -30], []],
      isRepeat: true,
      limits: ['500', undefined],
      jobs: { waiting: 2, dead: 1 },
      orders: ['first'],
      invoices: ['first'],
      lags: [0],
    },
  );
}

/** Cancels one of the scheduled records, and replaces another by one that is due. */
export async function changeReminders(client: Client, suffix: '' | ' early'): Promise<void> {
  const producer = client.producer(strings);
  const [topic, value] = ['reminders', `new${suffix}`];
  await producer.cancel({ topic, id: `cancelled${suffix}` });
  await producer.schedule({ topic, id: `replaced${suffix}`, value, delayMs: 1 });
  await until('it has arrived', async () => (await valuesOf(client, topic)).includes(value));
}

/** Finishes the work that `useEveryFeature` has left, and checks that none is lost or repeated. */
export async function finishEveryFeature(client: Client): Promise<void> {
  // Its own count may be too low when a leader changes.
  await client.admin().redrive('mailers');
  deepStrictEqual((await loadedQueue(client, 'mailers')).dead, 0);
  deepStrictEqual(await drain(client), ['mail: dead', 'mail: redriven', 'mail: waiting']);
  await bill(client, 'second');
  deepStrictEqual(await valuesOf(client, 'invoices'), ['first', 'second']);
  deepStrictEqual((await wallets(client).handle('ann', () => [5])).state, 75);
  await changeReminders(client, '');
}
