import { describe, expect, test } from 'vitest';
import type { Client, Running } from '../../../../src/client/main.ts';
import { anotherClient, brokerWorld } from '../../../support/client-world.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';

type Work = () => unknown;

async function world() {
  const brokers = await brokerWorld();
  const { run, env, wire } = brokers;
  const lines: LogLine[] = [];
  const client = await anotherClient(brokers, { logger: recordingLogger(lines) });
  const warnings = () =>
    lines.filter(({ level }) => level === 'warn').map(({ message }) => message);
  await run(client.admin().createTopic({ name: 'work', partitionCount: 1 }));
  await run(client.admin().createQueue('jobs', { topics: ['work'] }));
  await run(
    client.producer().sendBatch(['a', 'b', 'c'].map((value) => ({ topic: 'work', value }))),
  );
  const sleep = (ms: number) => new Promise<void>((resolve) => env.timers.after(ms, resolve));
  return { client, run, sleep, wire, warnings };
}

function looping(reader, work: Work): Running {
  const loop = async () => {
    for await (const _ of reader) await work();
  };
  loop().catch(() => {});
  return reader;
}

function handling(reader, work: Work): Running {
  reader.run({ concurrency: 1 }, work).catch(() => {});
  return reader;
}

const all = { topics: ['work'], from: 'earliest' } as const;
const member = { group: 'workers', topics: ['work'] };
const kinds: Record<string, (client: Client, work: Work, more?: object) => Running> = {
  consumer: (client, work, more) => looping(client.consumer({ ...all, ...more }), work),
  replay: (client, work, more) => looping(client.replay('work', more), work),
  'member in a loop': (client, work, more) =>
    looping(client.consumer({ ...member, ...more }), work),
  'member in `run`': (client, work, more) =>
    handling(client.consumer({ ...member, ...more }), work),
  'queue in a loop': (client, work) => looping(client.queue('jobs'), work),
  'queue in `run`': (client, work) => handling(client.queue('jobs'), work),
  pipeline: (client, work, more) =>
    client.startPipeline({ ...member, concurrency: 1, ...more }, work),
  projection: (client, apply, more) => client.projection('work', { initial: {}, apply, ...more }),
  'database projection': (client, write, more) =>
    client.databaseProjection('work', { load() {}, clear() {}, write, ...more }),
};

describe.each(Object.entries(kinds))('a %s', (name, start) => {
  test('finishes the work that calls `stop`, however long, and begins no more', async () => {
    const { client, run, sleep } = await world();
    const steps: string[] = [];
    const running = start(client, async () => {
      steps.push('begun');
      running.stop();
      running.stop();
      await sleep(12_000);
      steps.push('finished');
    });
    await run(running.done.then(() => steps.push('done')));
    await run(running.close());
    expect(steps).toEqual(['begun', 'finished', 'done']);
    if (name.startsWith('queue'))
      expect(await run(client.admin().describeQueue('jobs'))).toMatchObject({
        waiting: 2,
        running: 0,
        retrying: 0,
      });
  });

  test('is done after `stop` or `close`, at its start or idle, and not before', async () => {
    const { client, run, sleep } = await world();
    for (const end of ['stop', 'close']) {
      for (const isIdle of [false, true]) {
        const running = start(client, () => {});
        if (isIdle)
          expect(await run(Promise.race([running.done, sleep(2_000).then(() => 'runs')]))).toBe(
            'runs',
          );
        await run(Promise.all([running[end](), running.done]));
        await run(running.close());
      }
    }
  });
});

test.each(Object.keys(kinds).filter((name) => !name.startsWith('queue')))(
  '`done` of a %s rejects with the error that ends it',
  async (name) => {
    const { client, run } = await world();
    const { done } = kinds[name](client, () => {}, { value: 'json' });
    await expect(run(done)).rejects.toMatchObject({ code: 'SERIALIZATION_FAILED' });
  },
);

test('`done` rejects if the queue or the topic is missing', async () => {
  const { client, run } = await world();
  for (const reader of [client.queue('missing'), client.replay('missing')])
    await expect(run(looping(reader, () => {}).done)).rejects.toThrow('missing');
});

test('a loop that begins after `stop` ends without a record', async () => {
  const { client, run } = await world();
  for (const reader of [
    client.consumer(all),
    client.consumer(member),
    client.replay('work'),
    client.queue('jobs'),
  ]) {
    reader.stop();
    await run(reader.done);
    expect(await run(Array.fromAsync(reader))).toEqual([]);
  }
});

test('`close` of a stopped queue still gives up on a job that hangs', async () => {
  const { client, run, sleep } = await world();
  const queue = handling(client.queue('jobs'), () => new Promise(() => {}));
  await run(sleep(2_000));
  queue.stop();
  expect(
    await run(Promise.race([queue.close(), sleep(20_000).then(() => 'hangs')])),
  ).toBeUndefined();
});

test("a consumer with `until: 'end'` is done at the end, and a view after `stop`", async () => {
  const { client, run } = await world();
  await run(kinds.consumer(client, () => {}, { until: 'end' }).done);
  await run(client.admin().createTable('prices'));
  const view = await run(client.table('prices').view());
  view.stop();
  await run(view.done);
  expect(() => view.get('tea')).toThrow('closed');
});

test('an async function can return a started pipeline', async () => {
  const { client, run } = await world();
  const start = async () => client.startPipeline(member, () => {});
  const pipeline = await run(start());
  await run(Promise.all([pipeline[Symbol.asyncDispose](), pipeline.done]));
});

test('`stop` quietly ends a loop that still looks for its topic', async () => {
  const { client, run, sleep } = await world();
  for (const reader of [
    client.consumer({ topics: ['missing'] }),
    client.consumer({ ...member, topics: ['missing'] }),
    client.replay('missing'),
    client.queue('missing'),
  ]) {
    const first = reader[Symbol.asyncIterator]().next();
    for (let step = 0; step < 10; step++) await Promise.resolve();
    reader.stop();
    const ended = Promise.all([first, reader.done]).then(([{ done }]) => done);
    expect(await run(Promise.race([ended, sleep(1_000)]))).toBe(true);
  }
});

describe('the last save of a projection', () => {
  async function saving(save: Work, close?: Work) {
    const { client, run, sleep } = await world();
    const store = { load() {}, save: () => sleep(10_000).then(save), close };
    const projection = kinds.projection(client, () => {}, { store });
    await run(sleep(2_000));
    return { projection, run };
  }
  const fail = () => Promise.reject(new Error('disk full'));

  test.each(['stop', 'close'])('comes before `done` after `%s`', async (end) => {
    const steps: string[] = [];
    const step = (name: string) => () => steps.push(name);
    const { projection, run } = await saving(step('saved'), step('closed'));
    projection[end]();
    await run(projection.done.then(step('done')));
    expect(steps).toEqual(['saved', 'closed', 'done']);
  });

  test('is awaited after the signal, also if it is slow', async () => {
    const steps: string[] = [];
    const { projection, run } = await saving(() => steps.push('saved'));
    await run(projection.close({ signal: AbortSignal.abort() }));
    expect(steps).toEqual(['saved']);
  });

  test('fails `done` after `stop`', async () => {
    const { projection, run } = await saving(fail);
    projection.stop();
    await expect(run(projection.done)).rejects.toThrow('disk full');
  });

  test('fails only `close` without `stop`', async () => {
    const { projection, run } = await saving(fail);
    await expect(run(projection.close())).rejects.toThrow('disk full');
    await run(projection.done);
  });
});

test.each(Object.keys(kinds))('a %s is done when `close` gives up on its work', async (name) => {
  const { client, run, sleep } = await world();
  const running = kinds[name](client, () => new Promise(() => {}));
  await run(sleep(2_000));
  await run(running.close({ signal: AbortSignal.abort() }));
  expect(await run(Promise.race([running.done, sleep(1_000).then(() => 'hangs')]))).toBeUndefined();
});

describe.each(['stop', 'close'])('`%s` in an outage', (end) => {
  test.each(Object.keys(kinds))('ends a %s that is still starting', async (name) => {
    const { client, run, sleep, wire } = await world();
    wire.aroundCall = (_, call) => sleep(20_000).then(call);
    const running = kinds[name](client, () => {});
    await run(sleep(500));
    const ended = Promise.all([running[end](), running.done]).then(() => 'ended');
    expect(await run(Promise.race([ended, sleep(1_000)]))).toBe('ended');
  });
});

test("a projection with `until: 'end'` is done without `close`", async () => {
  const { client, run } = await world();
  await run(kinds.projection(client, () => {}, { until: 'end' }).done);
});

test.each(['save', 'close'])(
  "the signal of `close` ends the wait for a store's `%s`",
  async (step) => {
    const { client, run, sleep } = await world();
    const store = { load() {}, save() {}, [step]: () => new Promise(() => {}) };
    const projection = kinds.projection(client, () => {}, { store });
    await run(sleep(2_000));
    const ended = Promise.all([client.close({ signal: AbortSignal.abort() }), projection.done]);
    expect(await run(Promise.race([ended.then(() => 'ended'), sleep(35_000)]))).toBe('ended');
  },
);

test('a save that fails after `close` has stopped waiting gives a warning', async () => {
  const { client, run, sleep, warnings } = await world();
  const save = () => sleep(40_000).then(() => Promise.reject(new Error('disk full')));
  const projection = kinds.projection(client, () => {}, { store: { load() {}, save } });
  await run(sleep(2_000));
  await run(Promise.all([projection.close({ signal: AbortSignal.abort() }), sleep(45_000)]));
  expect(warnings().join()).toContain('the last save has failed');
});

test.each(['view', 'close'])(
  'the signal of `%s` ends the wait for the schema of a table',
  async (call) => {
    const { client, run, sleep } = await world();
    await run(client.admin().createTable('prices'));
    const value = {
      '~standard': { version: 1, vendor: 'test', validate: () => new Promise(() => {}) },
    };
    const table = client.table('prices', { value });
    const view = await run(table.view());
    await run(client.table('prices').put('tea', '3'));
    await run(sleep(2_000));
    const controller = new AbortController();
    const { signal } = controller;
    void sleep(2_000).then(() => controller.abort('aborted'));
    const ended =
      call === 'view'
        ? expect(table.view({ signal })).rejects.toBe('aborted')
        : Promise.all([view.close({ signal }), view.done]);
    const outcome = await run(Promise.race([ended.then(() => 'ended'), sleep(5_000)]));
    await run(client.close({ signal }));
    expect(outcome).toBe('ended');
  },
);
