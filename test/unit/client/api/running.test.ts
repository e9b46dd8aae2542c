import { describe, expect, test } from 'vitest';
import type { Client, Running } from '../../../../src/client/main.ts';
import { anotherClient, brokerWorld } from '../../../support/client-world.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';

type Work = () => unknown;

async function world() {
  const brokers = await brokerWorld();
  const { cluster, run, env, wire } = brokers;
  const client = await anotherClient(brokers);
  await run(client.admin().createTopic({ name: 'work', partitionCount: 1 }));
  await run(client.admin().createQueue('jobs', { topics: ['work'] }));
  // The first value is JSON, and so reaches a schema. The others are not.
  await run(
    client.producer().sendBatch(['1', 'b', 'c'].map((value) => ({ topic: 'work', value }))),
  );
  const sleep = (ms: number) => new Promise<void>((resolve) => env.timers.after(ms, resolve));
  return { client, cluster, run, sleep, wire };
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
  'queue in a loop': (client, work, more) => looping(client.queue('jobs', more), work),
  'queue in `run`': (client, work, more) => handling(client.queue('jobs', more), work),
  pipeline: (client, work, more) =>
    client.startPipeline({ ...member, concurrency: 1, ...more }, work),
  projection: (client, apply, more) => client.projection('work', { initial: {}, apply, ...more }),
  'database projection': (client, write, more) => {
    const { store } = new MemoryDatabase();
    return client.databaseProjection('work', { name: 'n', store, clear() {}, write, ...more });
  },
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
  expect(pipeline).not.toHaveProperty('then');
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
    const store = { load() {}, save: () => sleep(40_000).then(save), close };
    const projection = kinds.projection(client, () => {}, { store });
    await run(sleep(2_000));
    return { projection, run };
  }
  const fail = () => Promise.reject(new Error('disk full'));

  test.each(['stop', 'close'])('comes before `done` after `%s`', async (end) => {
    const steps: string[] = [];
    const step = (name: string) => () => steps.push(name);
    const { projection, run } = await saving(step('saved'));
    projection[end]();
    await run(projection.done.then(step('done')));
    expect(steps).toEqual(['saved', 'done']);
  });

  test("is not undone by a store's `close` that fails, which `close` tells", async () => {
    const { projection, run } = await saving(() => {}, fail);
    projection.stop();
    await run(projection.done);
    await expect(run(projection.close())).rejects.toThrow('disk full');
  });

  test.each(['stop', 'close'])(
    "is followed after `%s` by a store's `close` that may await `done`",
    async (end) => {
      const steps: string[] = [];
      const { projection, run } = await saving(
        () => steps.push('saved'),
        () => projection.done.then(() => steps.push('closed')),
      );
      projection[end]();
      await run(projection.done.then(() => projection.close()));
      expect(steps).toEqual(['saved', 'closed']);
    },
  );

  test('is awaited after the signal, also if it is slow', async () => {
    const steps: string[] = [];
    const { projection, run } = await saving(() => steps.push('saved'));
    await run(projection.close({ signal: AbortSignal.abort() }));
    expect(steps).toEqual(['saved']);
  });

  test('fails `close` also after the signal', async () => {
    const { projection, run } = await saving(fail);
    const closed = projection.close({ signal: AbortSignal.abort() });
    await expect(run(closed)).rejects.toThrow('disk full');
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
  let applied = 0;
  await run(kinds.projection(client, () => void applied++, { until: 'end' }).done);
  expect(applied).toBe(3);
});

const schema = (validate: Work) => ({ '~standard': { version: 1, vendor: 'test', validate } });

test('the signal of `view` ends the wait for the schema of a table', async () => {
  const { client, run, sleep } = await world();
  await run(client.admin().createTable('prices'));
  await run(client.table('prices').put('tea', '3'));
  const controller = new AbortController();
  void sleep(2_000).then(() => controller.abort('aborted'));
  const table = client.table('prices', { value: schema(() => new Promise(() => {})) });
  const view = table.view({ signal: controller.signal });
  await expect(run(Promise.race([view, sleep(5_000)]))).rejects.toBe('aborted');
});

test('a schema that is slower than `timeoutMs` fails a command, but not a load', async () => {
  const { client, run, sleep } = await world();
  await run(client.admin().createEventStore('events'));
  await run(client.eventStore('events').append('one', ['1'], { expected: 'none' }));
  const value = schema(() => sleep(5_000).then(() => ({ value: 1 })));
  const entity = client
    .eventStore('events', { value })
    .entity({ initial: 0, apply: (sum, event) => sum + event, cacheSize: 0 });
  const limit = { timeoutMs: 1_000 };
  expect(await run(entity.load('one', limit))).toEqual({ state: 1, version: 0 });
  const handled = entity.handle('one', () => [], limit).catch(({ code }) => code);
  expect(await run(Promise.race([handled, sleep(3_000)]))).toBe('REQUEST_TIMED_OUT');
});

describe('the signal of `close` ends the wait for a callback that is stuck', () => {
  const rows: Record<string, (client: Client, stuck: Work) => unknown> = {};
  for (const [name, start] of Object.entries(kinds)) {
    const add = (callback: string, options: (stuck: Work) => object) => {
      rows[`${name}, ${callback}`] = (client, stuck) => start(client, () => {}, options(stuck));
    };
    rows[`${name}, handler`] = start;
    add('schema', (stuck) => ({ value: schema(stuck) }));
    if (!name.startsWith('queue'))
      add('onUnreadable', (onUnreadable) => ({ value: 'json', onUnreadable }));
    if (/member|pipeline/.test(name))
      for (const hook of ['onAssigned', 'onRevoked']) add(hook, (stuck) => ({ [hook]: stuck }));
    if (name === 'projection') add('store.load', (load) => ({ store: { load, save() {} } }));
    if (name === 'database projection') add('clear', (clear) => ({ clear }));
  }
  const record = { topic: 'work', value: 1 };
  /** For what has no `done`. */
  const calling = (owner, call: Promise<unknown>) => {
    call.catch(() => {});
    return owner;
  };
  const entity = { initial: {}, apply() {} };
  async function events(client: Client, options?: object) {
    await client.admin().createEventStore('events');
    await client.eventStore('events').append('one', ['1'], { expected: 'none' });
    return client.eventStore('events', options);
  }
  Object.assign(rows, {
    'view, schema': async (client, stuck) => {
      await client.admin().createTable('prices');
      const view = await client.table('prices', { value: schema(stuck) }).view();
      await client.table('prices').put('tea', '3');
      return view;
    },
    'transaction, function': (client, stuck) => {
      const producer = client.producer({ transactionalId: 'one', value: 'json' });
      return calling(
        producer,
        producer.transaction((tx) => tx.send(record).then(stuck)),
      );
    },
    'client, onErase': async (client, onErase) => {
      const store = await events(client);
      await store.erase('one');
      return calling(client, store.subscribe('one', { after: 0, onErase }).next());
    },
    'client, decision of an entity': async (client, stuck) =>
      calling(client, (await events(client)).entity(entity).handle('one', stuck)),
    'client, schema of an entity': async (client, stuck) => {
      const store = await events(client, { value: schema(stuck) });
      return calling(
        client,
        store.entity(entity).handle('one', () => []),
      );
    },
    'client, schema of a look-up': async (client, stuck) => {
      await client.admin().createTable('prices');
      await client.table('prices').put('tea', '3');
      return calling(client, client.table('prices', { value: schema(stuck) }).get('tea'));
    },
  });

  describe.each(['its own', "the client's", 'its second', "the client's second"])('%s', (call) => {
    const names = Object.keys(rows).filter(
      (row) => call.startsWith('its') || !row.startsWith('client'),
    );
    test.each(names)('%s', async (row) => {
      const { client, run, sleep } = await world();
      const fails: ((error: Error) => void)[] = [];
      const stuck = () => new Promise((_, reject) => fails.push(reject));
      const running = await run(Promise.resolve(rows[row](client, stuck)));
      await run(sleep(1_000));
      const owner = call.startsWith('its') ? running : client;
      const first = call.endsWith('second') ? owner.close() : undefined;
      await run(sleep(100));
      const controller = new AbortController();
      void sleep(100).then(() => controller.abort());
      const closed = owner.close({ signal: controller.signal });
      const limit = sleep(5_000).then(() => 'hangs');
      const ends = [closed, running.done, first].map((end) => Promise.race([end, limit]));
      const outcomes = await run(Promise.all(ends));
      expect(fails).not.toEqual([]);
      // The runner fails if this leads to an unhandled rejection.
      for (const fail of fails) fail(new Error('too late'));
      await run(sleep(500));
      expect(outcomes).toEqual([undefined, undefined, undefined]);
    });
  });
});

test.each(['producer', 'client'])(
  'the signal of a later `close` of the %s counts in an outage',
  async (name) => {
    const { client, cluster, run, sleep } = await world();
    const producer = client.producer();
    await cluster.killNode(1);
    const sent = producer.send({ topic: 'work', value: 'd' }).catch(({ code }) => code);
    const first = producer.close();
    const second = { producer, client }[name].close({ signal: AbortSignal.abort() });
    const ended = Promise.all([first, second]).then(() => sent);
    expect(await run(Promise.race([ended, sleep(5_000)]))).toBe('CLOSED');
  },
);
