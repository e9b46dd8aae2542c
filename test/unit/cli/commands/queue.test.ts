import { afterAll, expect, test } from 'vitest';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import { Interrupted } from '../../../../src/cli/exit-code.ts';
import { HeldTimers } from '../../../support/held-timers.ts';
import { varveAtBroker } from '../at-broker.ts';
import { Captured, type RunOptions } from '../run-varve.ts';

const { broker, run } = await varveAtBroker();
const client = await broker.connect();
afterAll(() => client.close());
for (const name of ['mail', 'post']) await run(['topic', 'create', name, '--partitions', '1']);
await run(['produce', 'mail'], { input: 'a\nb\nc\nd\ne\nf\n' });

const queue = (args: string, options?: RunOptions) => run(['queue', ...args.split(' ')], options);
const json = async (args: string) => JSON.parse((await queue(`${args} --json`)).stdout);

test('each option reaches the queue, and a second create keeps what it omits', async () => {
  const options = '--attempts 2 --backoff 0 --max-backoff 1h --lock 5s --dead-letters morgue';
  const routing = '--order key --key a* --key b --header h=1 --header h=2= --header toString=x';
  const made = await json(
    `create all --topic post --topic mail ${options} ${routing} --no-hold-retention`,
  );
  expect(made).toEqual({
    name: 'all',
    rate: null,
    concurrency: null,
    priorities: {},
    paused: false,
    topics: ['mail', 'post'],
    attempts: 2,
    lockMs: 5_000,
    backoff: { firstMs: 0, maxMs: 3_600_000 },
    deadLetters: 'morgue',
    holdRetention: false,
    order: 'key',
    filter: { key: ['a*', 'b'], headers: { h: ['1', '2='], toString: ['x'] } },
  });
  expect(await json('list')).toEqual([made]);
  expect((await queue('list')).stdout.split('\n')).toEqual([
    'QUEUE  TOPICS     ATTEMPTS  BACK-OFF  LOCK  DEAD-LETTERS  HOLDS-RETENTION  PAUSED  RATE  CONCURRENCY  PRIORITIES',
    'all    mail,post         2  0-1h      5s    morgue        no               no      -     -            -',
    '',
  ]);
  expect((await queue('create all --topic mail --topic post')).stdout).toMatch(
    /topics: mail,post, order: key, filter: .*attempts: 2, .*holds retention: no/,
  );
  expect(await json('delete all --yes')).toEqual({
    name: 'all',
    warnings: [expect.stringContaining('6 unfinished jobs')],
  });
  expect(await json('list')).toEqual([]);
});

test.each([
  ['create q', 2, "'--topic <TOPIC>' not specified"],
  ['create q --topic mail --attempts 0', 2, 'a whole number from 1'],
  ['create q --topic mail --backoff -1s', 2, 'a duration such as'],
  ['create q --topic mail --lock 30', 4, 'the lock in ms of queue "q" must be from 1000'],
  ['create q --topic nowhere', 4, 'topic "nowhere", which does not exist'],
  ['create a/b --topic mail', 4, 'queue name "a/b" must have'],
  ['create q --topic mail --order time', 2, 'key, none'],
  ['create q --topic mail --header kind', 2, 'key=value'],
  ['reset q --to latest', 3, 'there is no queue "q"'],
  ['redrive q --limit 0', 2, 'a whole number from 1'],
  ['describe q', 3, 'there is no queue "q"'],
  ['redrive q', 3, 'there is no queue "q"'],
  ['delete q', 3, 'there is no queue "q"'],
])('queue %s exits with %i', async (args, code, part) => {
  const finished = await queue(args);
  expect(finished).toEqual({ code, stdout: '', stderr: expect.stringMatching(/^varve: .*\n$/) });
  expect(finished.stderr).toContain(part);
});

test('describe counts the jobs in each state, and redrive moves the dead ones back', async () => {
  await queue('create mailers --topic mail');
  const worker = client.queue('mailers', { value: 'string', closeTimeoutMs: 0 });
  const running = worker.run(async (job) => {
    if (job.value === 'a') return;
    if (job.value === 'b') return job.retry({ delayMs: 3_600_000 });
    if (job.value === 'c') return new Promise(() => {});
    return job.reject('no');
  });
  await expect
    .poll(() => json('describe mailers'))
    .toMatchObject({ running: 1, retrying: 1, dead: 3, partitions: [{}, { startOffset: 1 }] });
  expect((await queue('describe mailers')).stdout.split('\n')).toEqual([
    'mailers: 0 waiting, 1 running, 1 retrying, 3 dead',
    expect.stringMatching(/^topics: mail, attempts: 5, /),
    expect.stringMatching(/^oldest job: \d{4}-.*Z$/),
    'TOPIC              PARTITION  WAITING  RUNNING  RETRYING  START-OFFSET',
    '__redrive.mailers          0        0        0         0             0',
    'mail                       0        0        1         1             1',
    '',
  ]);
  await worker.close();
  await running;

  expect((await queue('redrive mailers --limit 1')).stdout).toBe(
    'moved 1 dead letter back to mailers\n',
  );
  expect(await json('redrive mailers')).toEqual({ name: 'mailers', count: 2 });
  const { dead, partitions } = await json('describe mailers');
  expect(dead).toBe(0);
  expect(partitions).toContainEqual({
    topic: '__redrive.mailers',
    partition: 0,
    waiting: 3,
    running: 0,
    retrying: 0,
    startOffset: 0,
    obstacle: null,
  });
});

test('--from and reset place a queue', async () => {
  const waiting = async () => (await json('describe late')).waiting;
  await queue('create late --topic mail --from latest');
  expect(await waiting()).toBe(0);
  expect((await queue('reset late --to 2 --topic mail:0 --dry-run')).stdout).toBe(
    'late would go on at these offsets\nTOPIC  PARTITION  OFFSET\nmail           0       2\n',
  );
  expect(await waiting()).toBe(0);
  expect(await json('reset late --to 2')).toEqual([{ topic: 'mail', partition: 0, offset: 2 }]);
  expect(await waiting()).toBe(4);
  expect((await queue('reset late --to 7')).stderr).toContain('has offsets from 0 to 6, not 7');
  expect((await queue('reset late --to 0 --topic post')).stderr).toContain('reads no partition 0');
});

test('health names a queue that holds retention back', async () => {
  await run(['topic', 'create', 'old', '--partitions', '1', '--config', 'retention.ms=3600000']);
  await queue('create idle --topic old');
  await client.producer().send({ topic: 'old', value: null, timestampMs: Date.now() - 7_200_000 });
  const { code, stderr } = await run(['cluster', 'health']);
  expect([code, stderr]).toEqual([
    0,
    expect.stringContaining('idle holds back the retention of old'),
  ]);
  await queue('create idle --topic old --no-hold-retention');
  expect((await run(['cluster', 'health'])).stderr).toBe('');
});

test('--watch shows an obstacle when it comes, and goes on until a signal', async () => {
  await queue('create watched --topic post');
  const timers = new HeldTimers(2_000);
  const stdout = new Captured();
  const controller = new AbortController();
  const finished = queue('describe watched --watch', {
    signal: controller.signal,
    stdout,
    env: { ...memoryEnv(), timers },
  });
  await expect.poll(() => timers.waiting).toBe(1);
  expect(stdout.text).not.toContain('obstacle');
  await run(['topic', 'delete', 'watched.dead-letters']);
  timers.fire();
  await stdout.until('\nobstacle: ');
  controller.abort(new Interrupted('SIGINT'));
  expect((await finished).code).toBe(130);
});

test('alter, pause and resume steer a queue, and describe, list and health show it', async () => {
  await queue('create steered --topic mail --rate 500/1m --priority mail=2');
  expect(
    await json('alter steered --concurrency 4 --add-topic post --unset priorities.mail'),
  ).toMatchObject({
    topics: ['mail', 'post'],
    rate: { jobs: 500, perMs: 60_000 },
    concurrency: 4,
    priorities: {},
    holdRetention: true,
  });
  expect((await queue('pause steered')).stdout).toBe('paused steered\n');
  const again = await queue('create steered --topic mail --rate 9/s --concurrency 8');
  expect(again.stderr).toMatch(/goes on reading topic post.*--unset concurrency/s);
  expect((await queue('describe steered')).stdout).toMatch(
    /^steered: paused, .*rate: 9\/1s, concurrency: 4.*by create: concurrency/s,
  );
  expect((await queue('list')).stdout).toMatch(/steered .* yes +9\/1s +4 +-/);
  expect((await run(['cluster', 'health'])).stderr).toContain('queue steered is paused');
  expect((await queue('alter steered --key x --dry-run')).stderr).toContain('passes over');
  expect((await queue('alter steered --remove-topic mail')).stderr).toContain('--drop-jobs');
  for (const wrong of [
    '',
    ' --rate x',
    ' --unset nothing',
    ' --rate 1 --unset rate',
    ' --priority mail=101',
  ])
    expect((await queue(`alter steered${wrong}`)).code).toBe(2);
  await queue('resume steered');
  expect(await json('describe steered')).toMatchObject({ paused: false });
});

test('dead letters are listed in pages, and redriven or discarded by their ids', async () => {
  await run(['topic', 'create', 'bills', '--partitions', '1']);
  await run(['produce', 'bills'], { input: 'a\nb\nc\n' });
  await queue('create billers --topic bills');
  const worker = client.queue('billers');
  void worker.run((job) => job.reject('no\u001b[2J'));
  await expect.poll(async () => (await json('describe billers')).dead).toBe(3);
  await worker.close();
  const { stdout, stderr } = await queue('dead-letters billers --limit 1');
  expect(stdout).toMatch(/bills +0 +0 +1 +- +a +no/);
  expect(stdout).not.toContain('\u001b');
  const { letters } = await json(`dead-letters billers ${/--cursor \S+/.exec(stderr)[0]}`);
  expect(letters.map(({ value }) => value)).toEqual(['b', 'c']);
  expect((await json(`redrive billers --id ${letters[0].id}`)).count).toBe(1);
  expect((await queue(`discard billers --id ${letters[0].id}`)).stderr).toContain(
    'no dead letter waits',
  );
  expect((await queue('discard billers')).code).toBe(2);
  expect(await queue('discard billers --all')).toMatchObject({
    stdout: 'discarded 2 dead letters of billers\n',
    stderr: expect.stringContaining('warning: this discards 2 dead letters'),
  });
});

test('jobs and workers are listed, and jobs are retried or dropped by their ids', async () => {
  await run(['topic', 'create', 'hooks', '--partitions', '1']);
  await run(['produce', 'hooks'], { input: 'a\nb\u001b[2J\nslow\n' });
  await queue('create senders --topic hooks --backoff 1h --max-backoff 1h');
  const worker = client.queue('senders', { value: 'string' });
  const slow = Promise.withResolvers<void>();
  void worker.run({ concurrency: 3, onError() {} }, async ({ value, attempt }) => {
    if (value === 'slow') await slow.promise;
    else if (attempt === 1) throw new Error('no\u001b[2J\nanswer');
  });
  await expect.poll(() => json('describe senders')).toMatchObject({ retrying: 2, running: 1 });
  const all = (await queue('jobs senders')).stdout;
  expect(all).toMatch(/\nhooks\/0\/0 +retrying +1 +20\S+Z +- +- +a +Error: no.*answer\n/);
  expect(all).not.toContain('\u001b');
  const { stderr } = await queue('jobs senders --state retrying --limit 1');
  expect(
    await json(`jobs senders --state retrying ${/--cursor \S+/.exec(stderr)[0]}`),
  ).toMatchObject({
    jobs: [{ id: 'hooks/0/1', value: 'b\u001b[2J', failures: 1 }],
    cursor: null,
  });
  const [{ id }] = await json('workers senders');
  expect((await queue('workers senders')).stdout).toMatch(new RegExp(`\n${id} .*Z +1\n$`));
  expect((await json('jobs senders --state running')).jobs).toMatchObject([{ workerId: id }]);

  const dropped = await queue('drop senders --id hooks/0/1 --id hooks/0/2');
  expect(dropped).toMatchObject({ code: 4, stdout: 'dropped 1 job of senders\n' });
  expect(dropped.stderr).toMatch(
    /^warning: this drops 2 jobs.*skipped hooks\/0\/2: a worker runs/s,
  );
  expect(await json('retry senders --all')).toEqual({ name: 'senders', count: 1, skipped: [] });
  slow.resolve();
  await expect.poll(async () => (await json('jobs senders')).jobs).toEqual([]);
  await worker.close();
  expect((await queue('retry senders --id hooks/0/0')).stderr).toContain('it is finished');
  for (const wrong of [
    'retry senders',
    'drop senders',
    'drop senders --id 7',
    'jobs senders --state dead',
  ])
    expect((await queue(wrong)).code, wrong).toBe(2);
  for (const missing of ['jobs no', 'workers no', 'retry no --all', 'drop no --id a/0/0'])
    expect((await queue(missing)).code, missing).toBe(3);
});

test('limits per key are set and lifted, and describe shows the largest backlogs', async () => {
  await run(['topic', 'create', 'hooks', '--partitions', '1']);
  await queue('create fair --topic hooks --per-key-concurrency 3 --per-key-rate 2/1h,burst=2');
  const job = { topic: 'hooks', key: 'acme', value: null };
  await client.producer({ key: 'string' }).sendBatch(Array(7).fill(job));
  await using worker = client.queue('fair');
  void worker.run(() => {});
  await expect
    .poll(async () => (await queue('describe fair')).stdout, { timeout: 20_000 })
    .toMatch(/rate per key: 2\/1h,burst=2, concurrency per key: 3.*backlogs:.*acme +hooks +0 +5/s);
  expect((await json('alter fair --per-key')).perKey).toEqual({ rate: null, concurrency: null });
  expect(await json('alter fair --unset perKey')).not.toHaveProperty('perKey');
});

test('--stacks prints the stack traces of jobs and dead letters, escaped', async () => {
  await run(['topic', 'create', 'bugs', '--partitions', '1']);
  await run(['produce', 'bugs'], { input: 'a\nb\n' });
  await queue('create buggy --topic bugs');
  for await (const job of client.queue('buggy')) {
    const reason = new Error('\u001b[2J');
    await (job.offset === 0 ? job.reject(reason) : job.retry({ reason, delayMs: 600_000 }));
    if (job.offset === 1) break;
  }
  for (const list of ['dead-letters', 'jobs'])
    await expect
      .poll(async () => (await queue(`${list} buggy --stacks`)).stdout)
      .toMatch(/:\n {2}Error: \\u001b\[2J\n +at .*queue\.test\.ts/);
});

test('create does not remove the filter of a queue that once had none', async () => {
  for (const filter of ['', ' --header type=refund'])
    await queue(`create once --topic post${filter}`);
  const { code, stderr } = await queue('create once --topic post --attempts 10');
  expect([code, stderr]).toEqual([4, expect.stringContaining('--unset filter')]);
  expect(await client.admin().describeQueue('once')).toMatchObject({
    filter: { headers: { type: ['refund'] } },
    attempts: 5,
  });
  await queue('delete once --yes');
});
