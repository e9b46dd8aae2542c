import { delay } from '../../../src/base/env/abortable.ts';
import type { Timers } from '../../../src/base/env/ports.ts';
import type { Client } from '../../../src/client/api/client.ts';
import type { DatabaseStore } from '../../../src/client/api/projection.ts';
import { json } from '../../../src/client/serializer.ts';
import type { MemoryTransaction } from '../../support/memory-database.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { type Company, passing } from '../whole/company.ts';
import type { Order, OrderHistory } from './order-history.ts';

const SESSION_MS = 1_500;
const value = json<Order>();

/** What differs between two versions of the service. */
export interface Version {
  /** The last one is in use, and each is a copy of the one before. */
  readonly stores: readonly string[];
  /** The kinds of orders that it writes, and that its worker knows. */
  readonly kinds: readonly string[];
  readonly concurrency?: number;
  readonly projectionVersion: number;
}

export interface ServiceDeps {
  readonly company: Company;
  readonly history: OrderHistory;
  readonly timers: Timers;
  readonly random: SimulatedRandom;
  readonly database: DatabaseStore<MemoryTransaction<number>>;
  isWriting(): boolean;
  onReady(): void;
}

/** One instance of a service that declares what it needs at each start, as the manual advises. */
export async function serve(client: Client, version: Version, deps: ServiceDeps): Promise<void> {
  const { company, history, random } = deps;
  const { stores, kinds, concurrency } = version;
  const store = stores.at(-1)!;
  const pause = (maxMs: number) => delay(1 + random.below(maxMs), deps.timers);
  await client.admin().createEventStore(store);
  await client.admin().createQueue('payouts', {
    topics: [store],
    filter: { headers: { kind: kinds } },
    order: 'key',
    attempts: 1_000,
    lockMs: 2_000,
    concurrency: concurrency ?? null,
  });
  const working = client.queue('payouts', { value }).run(async (job) => {
    await pause(150);
    if (kinds.includes(job.value!.kind)) return history.handle('queue', job.value!, job.topic);
    company.count('jobs left to a newer version');
    await job.postpone({ delayMs: 500 });
  });
  const consume = async (topics: readonly string[]): Promise<void> => {
    const options = { group: 'mailers', topics, value, sessionTimeoutMs: SESSION_MS };
    await using consumer = client.consumer(options);
    for await (const record of consumer) {
      await pause(100);
      history.handle('group', record.value!, record.topic);
    }
  };
  const hasMoved = (error: unknown): boolean => `${error}`.includes(`${store} has moved`);
  const consuming = consume([store])
    .catch((error) => {
      if (error.code !== 'POLICY_VIOLATION' || hasMoved(error)) throw error;
      company.count('groups refused on a copy');
      return consume(stores.slice(-2));
    })
    .catch((error) => {
      if (!hasMoved(error)) throw error;
    });
  const projection = client.databaseProjection(store, {
    name: 'books',
    version: version.projectionVersion,
    store: deps.database,
    value,
    sessionTimeoutMs: SESSION_MS,
    write: (records, tx) => tx.rows.push(...records.map((record) => record.value!.id)),
    clear: (tx) => tx.rows.splice(0),
  });
  const write = async (): Promise<void> => {
    const orders = client.eventStore(store, { value });
    for (; deps.isWriting(); await pause(500)) {
      const kind = random.pick([...kinds, kinds.at(-1)!]);
      const order = history.newOrder(`customer-${random.below(8)}`, kind);
      await orders.append(order.key, [order], { expected: 'any', headers: { kind } }).then(
        () => history.written.set(order, store),
        // A store is closed to writers before and after its time.
        passing('POLICY_VIOLATION', 'OUTCOME_UNKNOWN'),
      );
    }
  };
  const projecting = projection.done.catch((error) => {
    if (!hasMoved(error)) throw error;
    company.count('projections refused on a moved store');
  });
  deps.onReady();
  await Promise.all([working, consuming, projecting, write()]);
}
