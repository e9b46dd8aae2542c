import { expect, test } from 'vitest';
import { PartitionJobs } from '../../../../../src/features/queues/rules/partition-jobs.ts';
import { fail, IDLE, queueWorld, upTo } from '../../../../support/queue-world.ts';

const failDeeply = () =>
  Promise.reject(Object.assign(new Error('deep'), { stack: 'ü'.repeat(9_000) }));

test('a retrying job and its dead letter have the stack trace of the last attempt only', async () => {
  const { work, send, pass, run, admin } = await queueWorld({
    attempts: 2,
    backoff: { firstMs: 60_000 },
  });
  work((job) => (job.value === 'mixed' && job.attempt === 2 ? job.reject('no') : fail()));
  await send(['broken', 'mixed']);
  await pass(500);
  const stack = expect.stringMatching(/^Error: boom\n +at fail /);
  expect((await run(admin.listJobs('q'))).jobs).toMatchObject([{ stack }, { stack }]);
  await run(admin.retryJobs('q', { all: true }));
  await pass(500);
  const { letters } = await run(admin.listDeadLetters('q'));
  expect(Object.fromEntries(letters.map((each) => [each.error, each.stack]))).toEqual({
    'Error: boom': stack,
    no: undefined,
  });
});

test('a thousand jobs that fail at once keep their longest stack traces', async () => {
  const { work, send, pass, run, admin, counts } = await queueWorld({ attempts: 1 });
  await send(upTo(1_000));
  work(failDeeply, { concurrency: 1_000 });
  await pass(2_000);
  expect(await counts()).toEqual({ ...IDLE, dead: 1_000 });
  const { letters } = await run(admin.listDeadLetters('q', { limit: 1_000 }));
  expect(letters.length).toBeLessThan(260);
  expect(letters.every(({ stack }) => stack.length > 2_000)).toBe(true);
});

test('a dead letter that fits only without its stack trace is stored without it', async () => {
  const { work, send, pass, run, admin } = await queueWorld();
  await run(admin.createTopic({ name: 'small', configs: { 'max.message.bytes': 2_000 } }));
  await run(admin.alterQueue('q', { deadLetters: 'small', attempts: 1 }));
  work(failDeeply);
  await send([1]);
  await pass(5_000);
  const { letters } = await run(admin.listDeadLetters('q'));
  expect(letters.map(({ error, stack }) => [error, stack])).toEqual([['Error: deep', undefined]]);
});

test('equal stack traces are kept once, and those of dying jobs are dropped last', () => {
  const jobs = new PartitionJobs(0, []);
  const failed = (offset, attempts = 2) => {
    const job = jobs.begin(offset);
    jobs.retry(job, 'boom', attempts, 0, 0);
    jobs.setStack(job, `${attempts}`.repeat(4_096));
    return job;
  };
  const retrying = upTo(1_000).map((offset) => failed(offset));
  const dying = failed(1_000, 1);
  expect(jobs.stackBytes).toBeLessThan(9_000);
  jobs.dropStacks();
  expect([...retrying, dying].filter(({ stack }) => stack)).toEqual([dying]);
  for (const job of [...retrying, dying]) jobs.finish(job);
  expect([jobs.stackBytes, jobs.heapBytes]).toEqual([0, 0]);
});

test('a job that cannot be decoded has the stack trace of its decoder', async () => {
  const { client, send, pass, run, admin } = await queueWorld();
  void client.queue('q', { value: { serialize: fail, deserialize: () => fail() } }).run(() => {});
  await send([1]);
  await pass(500);
  const [{ error, stack }] = (await run(admin.listDeadLetters('q'))).letters;
  expect(error).toBe('the record cannot be read: boom');
  expect(stack).toContain('at fail ');
});
