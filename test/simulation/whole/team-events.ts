import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { deletedTopics } from '../../../src/core/metadata/image.ts';
import { allDone, type Company, passwordOf, readTopic, STRINGS, WRITE_MS } from './company.ts';
import {
  DAY_MS,
  INVOICES,
  KEYS,
  NAMES,
  type QueueProgress,
  REMINDERS,
  SHARED,
  type Topic,
} from './model.ts';
import { GROUP, readDeadLetters } from './programs.ts';
import { create, EXISTS, UNKNOWN } from './topic-events.ts';
import { scheduleOrder } from './writers.ts';

/** More than twice what the deleted topics of the shop have. */
export const DELETED_PARTITIONS_MAX = 17;
const TO_READ = { user: 'bank', consumer: SHARED };

async function admit(company: Company, user: 'shop' | 'bank'): Promise<void> {
  const own = `${user}.*`;
  const all = { user, operation: 'All', topic: own, group: own, transactionalId: own } as const;
  await company.change(
    'operator',
    (client) => client.admin().createUser(user, passwordOf(user)),
    'DUPLICATE_RESOURCE',
  );
  await company.change('operator', (client) =>
    client.admin().grant(user === 'bank' ? [all, TO_READ] : all),
  );
}

function createQueue(company: Company, { team, name, topics }: QueueProgress): Promise<void> {
  const limits = company.random.fork(`limits of ${name}`);
  const spec = {
    topics,
    order: company.random.fork(name).pick(['none', 'key'] as const),
    attempts: 100,
    lockMs: 3_000,
    backoff: { firstMs: 50, maxMs: 200 },
    ...(limits.chance(0.15) && { concurrency: 3 }),
    ...(limits.chance(0.1) && { rate: { jobs: 100 } }),
    ...(limits.chance(0.3) && { priorities: { [limits.pick(topics)]: 1 } }),
    ...(limits.chance(0.4) && {
      perKey: limits.pick([{}, { concurrency: 2 }, { rate: { jobs: 50, burst: 2 } }]),
    }),
    ...(team === 'shop' && { filter: { headers: { urgent: 'true' } } }),
  };
  if (spec.perKey) company.count('queues with limits per key');
  return company.change(team, (client) => client.admin().createQueue(name, spec));
}

/** Makes the users, topics and queues of both teams. */
export async function setUp(company: Company): Promise<void> {
  await Promise.all([admit(company, 'shop'), admit(company, 'bank')]);
  const configs = { 'retention.ms': -1 };
  await Promise.all([
    ...NAMES.map((name) => create(company, name)),
    ...[INVOICES, REMINDERS].map((name) =>
      company.change('bank', (client) => client.admin().createTopic({ name, configs }), EXISTS),
    ),
  ]);
  await Promise.all(company.model.queues.map((queue) => createQueue(company, queue)));
}

/** The bank loses its right to the topics of the shop, or its user. */
export async function revoke(company: Company): Promise<void> {
  const { model, random } = company;
  company.reach(
    'revoke',
    model.owed(SHARED).filter((entry) => model.bankQueue.delivered.has(entry)),
  );
  model.bank = random.pick(['revoked', 'deleted'] as const);
  const take = (client: Client) =>
    model.bank === 'revoked'
      ? client.admin().revoke(TO_READ, { force: true })
      : client.admin().deleteUser('bank', { force: true });
  await company.change('operator', take, 'RESOURCE_NOT_FOUND');
  const read = async (client: Client): Promise<void> => {
    const topic = random.pick(SHARED);
    await readTopic(client, topic);
    company.report([{ checker: 'a reader needs its right', problem: `the bank reads ${topic}` }]);
  };
  await company.insist(
    () => company.as('bank', read),
    'TOPIC_AUTHORIZATION_FAILED',
    'SASL_AUTHENTICATION_FAILED',
  );
  const list = async (client: Client): Promise<void> => {
    const { jobs } = await client.admin().listJobs(model.bankQueue.name);
    company.report(jobs.map(({ id }) => ({ checker: 'a list needs its right', problem: id })));
  };
  if (model.bank === 'revoked')
    await company.insist(() => company.as('bank', list), 'TOPIC_AUTHORIZATION_FAILED');
}

/** The bank gets its rights back, and its service starts again. */
export async function grant(company: Company): Promise<void> {
  const { model } = company;
  await admit(company, 'bank');
  // A node takes logins before its start is over. If its disk hangs then, it lacks the new user.
  const { nodes } = company.world.cluster;
  await company.until('nodes start', () => ![...nodes.values()].some((node) => node.isStarting));
  await company.spread();
  await createQueue(company, model.bankQueue);
  model.age();
  model.bank = 'reader';
}

export async function redrive(company: Company, queue: QueueProgress): Promise<void> {
  await company.as('operator', (client) =>
    company.eventually(() => readDeadLetters(company, client, queue)),
  );
  company.reach('redrive', [...queue.deadLetters]);
  for (const entry of queue.deadLetters) {
    queue.cured.add(entry);
    queue.redriven.add(entry);
  }
  queue.deadLetters.clear();
  await company.change('operator', (client) =>
    client.admin().redrive(queue.name, { timeoutMs: WRITE_MS }),
  );
}

/** Moves a queue, or else the group, to one end of a topic. */
export async function reset(company: Company, topic: Topic, queue?: QueueProgress): Promise<void> {
  const { model, random } = company;
  const to = random.pick(['earliest', 'earliest', 'latest'] as const);
  const entries = topic.entries.filter(({ state }) => state !== 'scheduled');
  company.note(`${queue?.name ?? GROUP} goes to the ${to} record`);
  if (queue === undefined) {
    company.reach('reset of a group', entries);
    await company.change('operator', (client) =>
      client
        .admin()
        .resetGroupOffsets(GROUP, [{ topic: topic.name, to }])
        .then(allDone),
    );
  } else {
    company.reach(
      'reset of a queue',
      entries.filter((entry) => queue.delivered.has(entry)),
    );
    await company.change('operator', (client) =>
      client.admin().resetQueue(queue.name, { to, topics: [topic.name] }, { force: true }),
    );
  }
  model.age();
  (queue ?? model.group).reset(entries, to);
}

/** The bank schedules until it is refused. The shop must still find room. */
export async function crowdSchedules(company: Company, orders: Topic): Promise<void> {
  const isFull = (error: unknown): true => {
    if (VarveError.is(error) && error.code === 'SCHEDULES_FULL') return true;
    throw error;
  };
  await company.as('bank', async (bank) => {
    const producer = bank.producer({ ...STRINGS, deliveryTimeoutMs: WRITE_MS });
    const ids: string[] = [];
    const isRefused = (): Promise<boolean> => {
      const id = `${ids.length}`;
      ids.push(id);
      return producer.schedule({ topic: REMINDERS, id, value: id, delayMs: DAY_MS }).then(
        () => false,
        (error) => error.code === 'OUTCOME_UNKNOWN' || isFull(error),
      );
    };
    await company.eventually(async () => {
      const refusals = await Promise.all(Array.from({ length: 16 }, isRefused));
      return refusals.includes(false)
        ? [{ checker: 'schedules have a limit', problem: `${ids.length} were sent` }]
        : [];
    });
    await company
      .as('shop', (shop) => scheduleOrder(company, shop, orders, company.random.pick(KEYS)))
      .catch((error) => {
        if (isFull(error))
          company.report([{ checker: "one team's schedules leave room", problem: `${error}` }]);
      });
    company.reach('too many schedules', orders.entries);
    await Promise.all(ids.map((id) => producer.cancel({ topic: REMINDERS, id })));
  });
}

/** The bank deletes more empty partitions than the cluster keeps. Those of the shop must stay. */
export async function crowdDeleted(company: Company): Promise<void> {
  const large = ['bank.trial-1', 'bank.trial-2'];
  // The topics of the latest request may exceed the limit.
  const names = [...large, 'bank.trial-3'];
  company.reach(
    'too many deleted topics',
    company.model.deleted.flatMap(({ entries }) => entries),
  );
  for (const name of names) {
    const partitionCount = large.includes(name) ? (DELETED_PARTITIONS_MAX + 1) / 2 : 1;
    await company.change(
      'bank',
      (client) => client.admin().createTopic({ name, partitionCount }),
      EXISTS,
    );
    await company.change('bank', (client) => client.admin().deleteTopic(name), ...UNKNOWN);
  }
  await company.until(
    'deleted topics have a limit',
    () =>
      deletedTopics(company.image).filter(({ deletion }) => large.includes(deletion.name)).length <
      2,
  );
  for (const name of names)
    await company.change('bank', (client) => client.admin().purgeTopic(name), ...UNKNOWN);
}
