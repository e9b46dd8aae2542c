import type { Client } from '../../../src/client/api/client.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { textOf } from '../queues/queue-history.ts';
import { type Company, passing, STRINGS, violationsFor } from './company.ts';
import type { Entry, QueueProgress } from './model.ts';

/** Without these, green seeds say little of what teams do with their jobs. */
export const JOB_COUNTS = [
  'listed jobs',
  'lists beside erased jobs',
  'dropped jobs',
  'postponed jobs',
  'pauses with waiting jobs',
  'jobs of share consumers',
  'jobs that were left with an error',
  'results of requests',
];

/** Holds the unfinished jobs against the model, and returns those that were never redriven. */
async function listJobs(company: Company, client: Client, queue: QueueProgress) {
  const { model } = company;
  const { jobs } = await client.admin().listJobs(queue.name, { limit: 1_000 });
  const listed = jobs.flatMap(({ id, value, lastError }) =>
    model.entriesIn(textOf(value)).map((entry) => ({ id, entry, lastError })),
  );
  const report = (checker: string, isWrong: (entry: Entry, error: string | null) => boolean) =>
    company.report(
      violationsFor(
        checker,
        listed.flatMap(({ entry, lastError }) => (isWrong(entry, lastError) ? entry : [])),
      ),
    );
  const isOwn = (entry: Entry): boolean => !queue.cured.has(entry);
  report('a list has no erased event', ({ state }) => state === 'erased');
  report('a list has only jobs', (one) => !queue.takes(one) || one.state === 'aborted');
  report('a list has no deleted topic', (one) => isOwn(one) && one.topic.state !== 'live');
  // Like a fetch, a list may come from a leader that is cut off, and does not know its successor.
  const { ids, cluster } = company.world;
  const mayBeStale = ids.some((a) => ids.some((b) => cluster.wires.isCut(hostOf(a), hostOf(b))));
  report(
    'a list has no finished job',
    (one) => !mayBeStale && isOwn(one) && (queue.finished.has(one) || queue.dropped.has(one)),
  );
  report('a job has its own error', (one, error) =>
    model.entriesIn(error).some((quoted) => quoted !== one),
  );
  if (listed.length > 0) company.count('listed jobs');
  if (model.entries.some((one) => one.erasedBy && queue.takes(one) && !queue.handled.has(one)))
    company.count('lists beside erased jobs');
  return listed.filter(({ entry }) => isOwn(entry));
}

export const checkJobs = (company: Company, queue: QueueProgress): Promise<void> =>
  company.as(queue.team, (client) => company.insist(() => listJobs(company, client, queue)));

/** A team drops one of its jobs. */
export function dropJob(company: Company, queue: QueueProgress): Promise<void> {
  return company.as(queue.team, (client) =>
    company.insist(async () => {
      const listed = await listJobs(company, client, queue);
      if (listed.length === 0) return;
      const { id, entry } = company.random.pick(listed);
      company.note(`${queue.name} drops ${id}`);
      queue.handled.add(entry);
      const { count } = await client.admin().dropJobs(queue.name, { ids: [id] });
      if (count === 0) return;
      queue.dropped.add(entry);
      company.count('dropped jobs');
    }),
  );
}

/**
 * A faulty worker leaves jobs waiting for a retry, with errors that quote their records. The next
 * steps meet them there.
 */
export function failJobs(company: Company, queue: QueueProgress): Promise<void> {
  return company.as(queue.team, async (client) => {
    const jobs = client.queue(queue.name, STRINGS);
    const done = jobs.run(async (job) => {
      await job
        .retry({ delayMs: 500, reason: `${job.value} is wrong` })
        .then(() => company.count('jobs that were left with an error'), passing('JOB_LOST'));
    });
    await company.pause(300);
    await jobs.close();
    await done;
  });
}

/** A worker gets nothing during a pause. The change of a setting does not end it. */
export async function pause(company: Company, queue: QueueProgress): Promise<void> {
  const { name, team } = queue;
  const lockMs = company.random.pick([2_000, 4_000]);
  await company.change(team, (client) => client.admin().pauseQueue(name));
  await company.change(team, (client) => client.admin().alterQueue(name, { lockMs }));
  await company.as(team, async (client) => {
    const jobs = client.queue(name, STRINGS);
    const done = jobs.run(({ value }) =>
      company.report([{ checker: 'a paused queue hands out no job', problem: `${value}` }]),
    );
    await company.pause(300);
    await jobs.close();
    await done;
  });
  if (company.model.owed(queue.topics).some((one) => queue.takes(one) && !queue.handled.has(one)))
    company.count('pauses with waiting jobs');
  await company.change(team, (client) => client.admin().resumeQueue(name));
}

/** The shop awaits results from a queue of its own, with only the rights on its own names. */
export async function request(company: Company): Promise<void> {
  const name = 'shop.quotes';
  await company.change(
    'shop',
    (shop) => shop.admin().createTopic({ name }),
    'TOPIC_ALREADY_EXISTS',
  );
  await company.change('shop', (shop) => shop.admin().createQueue(name, { topics: [name] }));
  await company.as('shop', async (client) => {
    const types = { ...STRINGS, result: 'string' } as const;
    const jobs = client.queue(name, types);
    const done = jobs.run(({ value }) => `price of ${value}`);
    const quotes = client.requester(name, types);
    const ask = async (value: string): Promise<void> => {
      const result = await quotes.request({ value }, { timeoutMs: 5_000 });
      company.count('results of requests');
      if (result !== `price of ${value}`)
        company.report([{ checker: 'a result belongs to its request', problem: `${result}` }]);
    };
    const values = ['a', 'b', 'c'].map((item) => `${item} at ${company.world.nowMs}`);
    await Promise.all(
      values.map((value) => company.insist(() => ask(value), 'REQUEST_TIMED_OUT', 'JOB_FAILED')),
    );
    await jobs.close();
    await done;
  });
}
