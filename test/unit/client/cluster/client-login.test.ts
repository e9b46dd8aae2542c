import { inspect } from 'node:util';
import { expect, test } from 'vitest';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';
import { passwordOf, securedWorld } from '../../../support/secured-world.ts';

const LIFE_MS = 10_000;

async function open(nodes = 1) {
  const world = await securedWorld({ nodes });
  world.believeTokens();
  await world.run(world.admin.createTopic({ name: 't', partitionCount: nodes }));
  await world.run(world.admin.createQueue('q', { topics: ['t'], attempts: 1 }));
  const log: LogLine[] = [];
  const given: string[] = [];
  const withTokens = (make: () => string | Promise<string> = () => world.token('root', LIFE_MS)) =>
    world.connect({
      logger: recordingLogger(log),
      auth: { token: async () => given[given.push(await make()) - 1]! },
    });
  return { ...world, log, given, withTokens };
}

test.for<[string, unknown]>([
  ['a text', 'ann:hunter2'],
  ['null', null],
  ['no password', { username: 'ann' }],
  ['an empty password', { username: 'ann', password: '' }],
  ['a password that is no text', { username: 'ann', password: Buffer.from('hunter2') }],
  ['a colon in the name', { username: 'User:ann', password: 'hunter2' }],
  ['a token that is no function', { token: 'hunter2' }],
  ['both ways', { username: 'ann', password: 'hunter2', token: () => 'x' }],
  ['a mechanism', { username: 'ann', password: 'hunter2', mechanism: 'plain' }],
])('`auth` with %s is refused, and is not repeated', async ([, auth]) => {
  const error = await (await open()).connect({ auth: auth as never }).catch((thrown) => thrown);
  expect(error.code).toBe('INVALID_ARGUMENT');
  expect(inspect(error)).not.toContain('hunter2');
});

test.for<[string, object, string]>([
  ['no login', {}, 'this cluster needs a login'],
  ['a wrong password', { auth: { username: 'root', password: 'hunter2' } }, 'password is wrong'],
  ['a wrong token', { auth: { token: () => 'hunter2' } }, 'signature of the token is wrong'],
  [
    'a token with its scheme',
    { auth: { token: () => 'Bearer hunter2' } },
    'must return the token alone',
  ],
  [
    'a token that is an object',
    { auth: { token: () => ({ token: 'hunter2' }) } },
    'must return the token alone',
  ],
  [
    'a function that throws',
    { auth: { token: () => JSON.parse('') } },
    '`auth.token` has failed: Unexpected end',
  ],
  [
    'a function that hangs',
    { auth: { token: () => new Promise(() => {}) } },
    'has not returned within 8 s',
  ],
])('connecting with %s fails for good', async ([, options, reason]) => {
  const error = await (await open()).connect(options).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'SASL_AUTHENTICATION_FAILED', retriable: false });
  expect(error.message).toContain(reason);
  expect(inspect(error)).not.toContain('hunter2');
});

test('a function that gives only expired tokens is called twice', async () => {
  const { withTokens, token, given } = await open();
  await expect(withTokens(() => token('root', -1))).rejects.toThrow('takes for expired');
  expect(given).toHaveLength(2);
});

test('a client shows no secret, and gives its id', async () => {
  const { root, withTokens, connect, run, cluster } = await open();
  for (const client of [root, await withTokens()]) {
    const shown = inspect([client, client.admin(), client.producer()], {
      depth: 20,
      showHidden: true,
      getters: true,
    });
    expect(shown).not.toMatch(/wörd|Basic|SIGNATURE/);
  }
  const named = await connect({ auth: passwordOf('root'), clientId: 'billing' });
  await run(named.admin().deleteTopic('t'));
  const log = JSON.stringify(cluster.servers.node(1).log);
  expect(log).toContain('"clientId":"billing"');
  expect(log).not.toMatch(/wörd|Basic|SIGNATURE/);
});

test('streams outlast many tokens: no send fails, no group rebalances, and a slow job stays with its worker', async () => {
  const { withTokens, given, log, run, pass, env, admin } = await open(3);
  const client = await withTokens();
  const producer = client.producer();
  await run(producer.send({ topic: 't', value: 'slow' }));
  const attempts: number[] = [];
  let assignments = 0;
  let read = 0;
  void client
    .consumer({ group: 'g', topics: ['t'], onAssigned: () => void assignments++ })
    .run(() => void read++);
  void client.queue('q', { value: 'string' }).run(async (job) => {
    if (job.value !== 'slow') return;
    attempts.push(job.attempt);
    await new Promise<void>((resolve) => env.timers.after(5 * LIFE_MS, resolve));
  });
  // A new group may first ask the wrong broker.
  await pass(1000);
  log.length = 0;
  for (let i = 0; i < 120; i++)
    await run(
      Promise.all([
        producer.send({ topic: 't', value: 'x' }),
        new Promise<void>((resolve) => env.timers.after(500, resolve)),
      ]),
    );
  await pass(1000);
  expect({ attempts, assignments, read, log }).toEqual({
    attempts: [1],
    assignments: 1,
    read: 121,
    log: [],
  });
  expect(await run(admin.describeQueue('q'))).toMatchObject({ waiting: 0, running: 0, dead: 0 });
  // One call for each 7 s, whatever the number of connections.
  expect(given).toHaveLength(9);
});

test('where the expiry comes by surprise, all goes on with the next token, and a worker keeps its job', async () => {
  const { withTokens, token, run, env, admin, given } = await open();
  const client = await withTokens(() => `opaque.${token('root', LIFE_MS)}`);
  const producer = client.producer();
  const attempts: number[] = [];
  void client.queue('q').run(async ({ offset, attempt }) => {
    if (offset > 0 || attempts.push(attempt) > 1) return;
    await new Promise<void>((resolve) => env.timers.after(LIFE_MS, resolve));
  });
  for (let i = 0; i < 50; i++)
    await run(
      Promise.all([
        producer.send({ topic: 't', value: 'x' }),
        new Promise<void>((resolve) => env.timers.after(500, resolve)),
      ]),
    );
  expect(attempts).toEqual([1]);
  expect(await run(admin.describeQueue('q'))).toMatchObject({ waiting: 0, dead: 0 });
  expect(given).toHaveLength(3);
});

test('a provider that is down is one warning while the token lasts, and then an error', async () => {
  const { withTokens, token, given, log, run, pass, failure } = await open();
  let isDown = false;
  const client = await withTokens(() =>
    isDown ? Promise.reject(new Error('503')) : token('root', LIFE_MS),
  );
  isDown = true;
  const reading = Array.fromAsync(client.consumer({ topics: ['t'] }));
  reading.catch(() => {});
  await pass(LIFE_MS - 500);
  await run(client.admin().listTopics());
  expect(log).toHaveLength(1);
  expect((await failure(reading)).message).toContain('`auth.token` has failed: 503');
  isDown = false;
  await run(client.admin().listTopics());
  await run(client.close());
  await pass(3 * LIFE_MS);
  expect(given).toHaveLength(2);
});

test('a fresh token prolongs only the streams of its own client', async () => {
  const { withTokens, token, failure } = await open();
  const stolen = token('root', LIFE_MS);
  const [thief, owner] = [await withTokens(() => stolen), await withTokens()];
  void Array.fromAsync(owner.consumer({ topics: ['t'] }));
  const { message } = await failure(Array.fromAsync(thief.consumer({ topics: ['t'] })));
  expect(message).toContain('takes for expired');
});

test.for(['cluster', 'file'])(
  'all work outlasts a password that changes in the %s first',
  async (first) => {
    const { connect, admin, run, pass } = await open();
    const file = { ...passwordOf('root') };
    const client = await connect({ loadPassword: () => file });
    const seen = { jobs: 0, records: 0, failures: [] };
    const failed = (error) => seen.failures.push(error);
    client
      .queue('q')
      .run(() => void seen.jobs++)
      .catch(failed);
    await pass(1_000);
    const steps = [
      () => run(admin.setPassword('root', 'next')),
      () => Object.assign(file, { password: 'next' }),
    ];
    if (first === 'file') steps.reverse();
    file.password = '';
    await pass(65_000);
    await steps[0]();
    await pass(65_000);
    client
      .consumer({ group: 'g', topics: ['t'], from: 'earliest' })
      .run(() => void seen.records++)
      .catch(failed);
    client.producer().send({ topic: 't', value: 'x' }).catch(failed);
    client.admin().createTopic({ name: 'u' }).catch(failed);
    await pass(5_000);
    await steps[1]();
    await pass(10_000);
    expect(seen).toEqual({ jobs: 1, records: 1, failures: [] });
  },
);

test('a reloaded password that stays wrong fails in the end, and at once at the start', async () => {
  const { connect, admin, run, pass, log } = await open();
  const options = { loadPassword: () => passwordOf('root'), logger: recordingLogger(log) };
  const codes = [];
  const client = await connect(options);
  client
    .queue('q')
    .run(() => {})
    .catch(({ code }) => codes.push(code));
  await pass(1_000);
  await run(admin.setPassword('root', 'next'));
  await pass(200_000);
  expect(codes).toEqual(['SASL_AUTHENTICATION_FAILED']);
  expect(log.filter(({ message }) => message.includes('refuses the password'))).toHaveLength(1);
  await expect(connect(options)).rejects.toMatchObject({ code: 'SASL_AUTHENTICATION_FAILED' });
});

test('a client that was idle since a refusal tries the renewed password', async () => {
  const { connect, admin, run, pass } = await open();
  const file = { ...passwordOf('root') };
  const own = (await connect({ loadPassword: () => file })).admin();
  await run(admin.setPassword('root', 'next'));
  await expect(run(own.listTopics({ timeoutMs: 1_000 }))).rejects.toThrow();
  file.password = 'next';
  await pass(200_000);
  expect(await run(own.listTopics())).not.toEqual([]);
});

test('a client takes either `auth` or `loadPassword`', async () => {
  const { connect } = await open();
  const auth = passwordOf('root');
  await expect(connect({ auth, loadPassword: () => auth })).rejects.toThrow('in place of `auth`');
});
