import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { fail, hang, IDLE, queueWorld, upTo } from '../../../support/queue-world.ts';

/** A client of a process of its own, which a test can kill, or give an uncaught error. */
async function processOf({ cluster, env, run }) {
  const listeners = new Set<(error: unknown) => void>();
  const watch = (listener) => listeners.add(listener) && (() => listeners.delete(listener));
  const channels = [];
  const { transport: real } = cluster.servers;
  let isDead = false;
  const transport = {
    connect(address, options) {
      return channels[channels.push(real.connect(isDead ? 'nowhere:1' : address, options)) - 1];
    },
  };
  const deps = { env: { ...env, uncaughtErrors: { watch } }, transport };
  const client = await run(openClient({ brokers: cluster.addresses }, deps));
  return {
    client,
    uncaught(error: unknown) {
      for (const listener of listeners) listener(error);
    },
    kill() {
      isDead = true;
      for (const channel of channels) void channel.close();
      void client.close({ signal: AbortSignal.abort() });
    },
  };
}

test('a program hears of each failed attempt, or else gets a warning now and then', async () => {
  const { work, send, pass, warnings, run } = await queueWorld({ attempts: 2 });
  const told = [];
  const onError = (error, job) =>
    told.push(`${job.value}#${job.attempt} ${error.code ?? error.message}`);
  const handler = (job) => [fail, hang, () => job.retry()][job.value]();
  const { queue } = work(handler, { onError, timeoutMs: 200 });
  await send(upTo(3));
  await pass(3_000);
  expect([told.sort(), warnings()]).toEqual([
    ['0#1 boom', '0#2 boom', '1#1 REQUEST_TIMED_OUT', '1#2 REQUEST_TIMED_OUT'],
    [],
  ]);
  await run(queue.close());
  work(fail);
  await send(upTo(100));
  await pass(3_000);
  expect(warnings()).toEqual(['a job has failed']);
});

test('an `onError` that fails costs no job', async () => {
  const { work, send, pass, warnings, counts } = await queueWorld({ attempts: 1 });
  work(fail, { onError: async () => fail() });
  await send([0]);
  await pass(500);
  expect([await counts(), warnings()]).toEqual([{ ...IDLE, dead: 1 }, ['`onError` has thrown']]);
});

test('a postponed job uses no attempt, and keeps its time and its key through a restart', async () => {
  const { work, send, pass, cluster } = await queueWorld({ attempts: 1, order: 'key' });
  const { seen } = work((job) => seen.length < 3 && job.postpone({ delayMs: 20_000 }));
  await send(['a', 'b'], { key: 'k' });
  await pass(500);
  cluster.servers.crash(1, 'power');
  await cluster.startNode(1);
  await pass(15_000);
  expect(seen).toEqual(['a#1']);
  await pass(30_000);
  expect(seen).toEqual(['a#1', 'a#1', 'a#1', 'b#1']);
});

test.each([
  ['for a moment', 2_000],
  ['for minutes', 120_000],
])('a clock that is a day ahead %s strands no retry', async (_, spanMs) => {
  const { work, send, pass, cluster } = await queueWorld();
  const { machine } = cluster.servers.node(1);
  const { seen } = work((job) => job.value && job.attempt === 1 && job.retry({ delayMs: 5_000 }));
  machine.clock.jumpWall(86_400_000);
  await send([0]);
  await pass(spanMs);
  await send([1]);
  await pass(500);
  machine.clock.jumpWall(-86_400_000);
  await pass(spanMs + 7_000);
  expect(seen).toEqual(['0#1', '1#1', '1#2']);
});

test('a close after an uncaught error counts for the job that has thrown, and no deploy does', async () => {
  const world = await queueWorld({ attempts: 1 });
  const { send, pass, run, dead, counts } = world;
  await send(['broken', 'long']);
  for (const _ of upTo(6)) {
    const { client, uncaught } = await processOf(world);
    const queue = client.queue('q', { value: 'json', closeTimeoutMs: 100 });
    void queue.run(({ value }) => {
      if (value === 'broken') uncaught(new Error('no codec'));
      return hang();
    });
    await pass(500);
    await run(client.close());
  }
  expect([await dead(), await counts()]).toEqual([
    ['"broken" after 3: the worker has closed after an uncaught error: Error: no codec'],
    { ...IDLE, waiting: 1, dead: 1 },
  ]);
});

test('an uncaught error that the program has outlived makes no later close count', async () => {
  const world = await queueWorld({ attempts: 1 });
  await world.send([0]);
  const { client, uncaught } = await processOf(world);
  void client.queue('q', { closeTimeoutMs: 100 }).run(hang);
  await world.pass(1_000);
  uncaught(new Error('logged'));
  await world.pass(11_000);
  await world.run(client.close());
  expect(await world.counts()).toEqual({ ...IDLE, waiting: 1 });
});

test('a deadly job takes no job of its process with it, and slows few down', async () => {
  const world = await queueWorld({ attempts: 1 });
  const { send, pass, run, admin, cluster, sleep, dead, counts } = world;
  await cluster.addTopic('u');
  await run(admin.createQueue('other', { topics: ['u'], attempts: 1 }));
  await send(upTo(200));
  await send([-1], { topic: 'u' });
  let lives = 0;
  for (let isDead = true; isDead && lives < 20; lives++) {
    const { client, kill } = await processOf(world);
    isDead = false;
    for (const name of ['other', 'q'])
      void client
        .queue(name, { value: 'json' })
        .run({ concurrency: 200 }, async ({ value }) => {
          await sleep(value === 7 ? 200 : 500);
          if (value !== 7) return;
          isDead = true;
          kill();
        })
        .catch(() => {});
    await pass(12_000);
  }
  expect([await dead(), await counts()]).toEqual([
    [expect.stringMatching(/^7 after/)],
    { ...IDLE, dead: 1 },
  ]);
  expect(await run(admin.describeQueue('other'))).toMatchObject(IDLE);
  expect(lives).toBeLessThanOrEqual(6);
});
