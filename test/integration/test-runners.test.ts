import { spawn } from 'node:child_process';
import { afterEach, expect, test, vi } from 'vitest';
import * as testing from '../../src/testing/main.ts';
import { failoverStory } from '../support/failover-story.ts';
import { freePort } from '../support/ports.ts';
import { type Finished, finished } from '../support/processes.ts';

/** `varve/testing` among the habits of test runners. The package check has jest. */

const url = (path: string): string => JSON.stringify(new URL(path, import.meta.url));
const TESTING = url('../../src/testing/main.ts');
const CLIENT = url('../../src/client/main.ts');

/** A program that does not end by itself is killed, and has no exit code. */
const run = (program: string): Promise<Finished> =>
  finished(spawn(process.execPath, ['--input-type=module', '-e', program], { timeout: 100_000 }));

afterEach(() => {
  vi.useRealTimers();
});

test("a cluster works under vitest's fake timers, and records have the fake time", async () => {
  vi.useFakeTimers({ now: 1_000_000 });
  expect(await failoverStory(testing)).toEqual([1_000_000, 1_000_000]);
  expect(vi.getTimerCount()).toBe(0);
});

test('fake timers may come, jump and go while a broker runs', async () => {
  await using broker = await testing.startBroker({ topics: { t: 1 } });
  await using client = await broker.connect();
  const send = async () => (await client.producer().send({ topic: 't', value: null })).offset;
  vi.useFakeTimers();
  expect(await send()).toBe(0);
  vi.advanceTimersByTime(86_400_000);
  expect(await send()).toBe(1);
  vi.useRealTimers();
  expect(await send()).toBe(2);
});

test.concurrent.for(['before', 'after'])(
  "a cluster works under node:test's fake timers from %s the import",
  async (when, { expect }) => {
    const { code, stdout } = await run(`
    import { mock } from 'node:test';
    if (${when === 'before'}) mock.timers.enable({ now: 5000 });
    const testing = await import(${TESTING});
    if (${when === 'after'}) mock.timers.enable({ now: 5000 });
    const { failoverStory } = await import(${url('../support/failover-story.ts')});
    console.log(String(await failoverStory(testing)));`);
    expect({ code, stdout }).toEqual({ code: 0, stdout: '5000,5000\n' });
  },
);

test.concurrent.for(['before', 'after'])(
  '`connect` of the client works under node:test, with fakes from %s it',
  async (when, { expect }) => {
    await using broker = await testing.startBroker({ topics: { t: 1 } });
    const { code, stdout } = await run(`
    import { mock } from 'node:test';
    import { connect } from ${CLIENT};
    import ${TESTING};
    if (${when === 'before'}) mock.timers.enable();
    const client = await connect({ brokers: ['${broker.address}'] });
    if (${when === 'after'}) mock.timers.enable();
    console.log((await client.producer().send({ topic: 't', value: null })).offset);
    await client.close();`);
    expect({ code, stdout }).toEqual({ code: 0, stdout: '0\n' });
  },
);

test.concurrent('a client that was loaded under fakes works once `varve/testing` is imported', async ({
  expect,
}) => {
  const { code, stdout } = await run(`
    import { mock } from 'node:test';
    mock.timers.enable();
    const { connect } = await import(${CLIENT});
    const broker = await (await import(${TESTING})).startBroker({ topics: { t: 1 } });
    const client = await connect({ brokers: [broker.address] });
    console.log((await client.producer().send({ topic: 't', value: null })).offset);
    await client.close();
    await broker.close();`);
  expect({ code, stdout }).toEqual({ code: 0, stdout: '0\n' });
});

test.concurrent.for([
  ['before', '{}'],
  ['after', '{}'],
  ['before', "{ apis: ['setTimeout'] }"],
])(
  'without `varve/testing`, `connect` says what to do about fakes from %s the import, with %s',
  async ([when, options], { expect }) => {
    await using broker = await testing.startBroker();
    const { code, stdout } = await run(`
    import { mock } from 'node:test';
    if (${when === 'before'}) mock.timers.enable(${options});
    const { connect } = await import(${CLIENT});
    if (${when === 'after'}) mock.timers.enable(${options});
    console.log(await connect({ brokers: ['${broker.address}'] }).catch(String));`);
    expect({ code, stdout }).toEqual({
      code: 0,
      stdout: expect.stringContaining("import 'varve/testing' first"),
    });
  },
);

test.concurrent('without `varve/testing`, `startServer` refuses fakes, too', async ({ expect }) => {
  const { stdout } = await run(`
    import { mock } from 'node:test';
    import { startServer } from ${url('../../src/server/main.ts')};
    mock.timers.enable();
    console.log(await startServer({}).catch(String));`);
  expect(stdout).toContain("import 'varve/testing' first");
});

test.concurrent('fakes that have ended since the import do no harm', async ({ expect }) => {
  await using broker = await testing.startBroker({ topics: { t: 1 } });
  const { code, stdout } = await run(`
    import { mock } from 'node:test';
    mock.timers.enable();
    const { connect } = await import(${CLIENT});
    mock.timers.reset();
    await using client = await connect({ brokers: ['${broker.address}'] });
    console.log((await client.producer().send({ topic: 't', value: null })).offset);`);
  expect({ code, stdout }).toEqual({ code: 0, stdout: '0\n' });
});

test.concurrent('timers that a tracing library wraps are no fakes', async ({ expect }) => {
  await using broker = await testing.startBroker({ topics: { t: 1 } });
  const { code, stdout } = await run(`
    import { connect } from ${CLIENT};
    const real = setImmediate;
    globalThis.setImmediate = (fn, ...args) => real(() => fn(...args));
    await using client = await connect({ brokers: ['${broker.address}'] });
    console.log((await client.producer().send({ topic: 't', value: null })).offset);`);
  expect({ code, stdout }).toEqual({ code: 0, stdout: '0\n' });
});

test.concurrent('with a fake `nextTick`, a call fails at once and says what to do', async ({
  expect,
}) => {
  await using broker = await testing.startBroker();
  const { stdout } = await run(`
    import { connect } from ${CLIENT};
    import ${TESTING};
    const client = await connect({ brokers: ['${broker.address}'] });
    const real = process.nextTick;
    process.nextTick = Object.assign(() => {}, { clock: {} });
    const error = await client.admin().listTopics().catch((error) => error);
    process.nextTick = real;
    console.log(error.message);
    await client.close();`);
  expect(stdout).toContain('out of `toFake`');
});

test.concurrent('clients that a test forgets let the process end, and return to their broker', async ({
  expect,
}) => {
  const { code, stdout } = await run(`
    import { startBroker, startCluster } from ${TESTING};
    async function forget(server) {
      const client = await server.connect();
      const producer = client.producer();
      await producer.send({ topic: 't', value: null });
      client.consumer({ group: 'g', topics: ['t'], commitIntervalMs: 10 }).run(() => {});
      await server.caughtUp('g');
      const late = await server.connect({ requestTimeoutMs: 1000 });
      const unsent = late.producer({ deliveryTimeoutMs: 300 });
      await server.close();
      producer.send({ topic: 't', value: null });
      const failed = unsent.send({ topic: 't', value: null }).catch(({ name }) => name);
      await late.close().catch(() => {});
      console.log(await failed);
      return client;
    }
    const topics = { t: 1 };
    const broker = await startBroker({ topics, grpc: '127.0.0.1:${await freePort()}' });
    const [client] = await Promise.all([forget(broker), forget(await startCluster({ topics }))]);
    const again = await startBroker({ grpc: broker.address, topics: { u: 1 } });
    console.log((await client.admin().describeTopic('u')).name);
    await again.close();`);
  expect({ code, stdout }).toEqual({ code: 0, stdout: 'VarveError\nVarveError\nu\n' });
});
