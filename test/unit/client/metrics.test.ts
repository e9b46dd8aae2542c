import { metrics } from '@opentelemetry/api';
import { expect, onTestFinished, test } from 'vitest';
import { loadMetrics } from '../../../src/client/metrics.ts';
import { anotherClient, brokerWorld } from '../../support/client-world.ts';

/** A client on virtual time, and a provider that keeps what it reports. */
async function setUp(nodes = 1) {
  const reported = [];
  const callbacks = new Set<(result) => Promise<void>>();
  const keep = (name) => (value, attributes) => reported.push({ name, value, ...attributes });
  const meter = {
    createHistogram: (name) => ({ record: keep(name) }),
    createCounter: (name) => ({ add: keep(name) }),
    createObservableGauge: () => ({
      addCallback: (callback) => callbacks.add(callback),
      removeCallback: (callback) => callbacks.delete(callback),
    }),
  };
  metrics.setGlobalMeterProvider({ getMeter: () => meter });
  onTestFinished(() => metrics.disable());
  const world = await brokerWorld({ nodes });
  const env = { ...world.env, metrics: await loadMetrics(world.env.clock) };
  return {
    ...world,
    callbacks,
    client: await anotherClient({ ...world, env }),
    reported: (name) => reported.filter((each) => each.name === name),
    async lags() {
      const lags = {};
      const observe = (lag, attributes) => {
        lags[Object.values(attributes).join(' ')] = lag;
      };
      for (const callback of callbacks) await world.run(callback({ observe }));
      return lags;
    },
  };
}

test('without a provider there is nothing to measure with', async () => {
  expect(await loadMetrics({})).toBeUndefined();
});

test('sends and commands report their seconds, and each conflict counts once', async () => {
  const { client, cluster, run, failure, reported, env } = await setUp();
  await cluster.addTopic('t');
  await run(client.admin().createEventStore('e'));
  const producer = client.producer();
  await run(producer.send({ topic: 't', value: 'x' }));
  await failure(producer.sendBatch([{ topic: 't', value: 7 }]));
  const store = client.eventStore('e');
  const decide = async (count) => {
    if (count === 0) await store.append('k', ['rival'], { expected: 'none' });
    else await new Promise((resolve) => env.timers.after(2_000, resolve));
    return ['own'];
  };
  await run(store.entity({ initial: 0, apply: (count) => count + 1 }).handle('k', decide));
  await failure(store.append('k', ['late'], { expected: 'none' }));
  const durations = reported('messaging.client.operation.duration');
  const names = ['messaging.operation.name', 'messaging.destination.name', 'error.type'];
  expect(durations.map((each) => names.flatMap((name) => each[name] ?? []).join(' '))).toEqual([
    'send t',
    'send t SERIALIZATION_FAILED',
    'load e',
    'append e',
    'append e VERSION_CONFLICT',
    'append e',
    'handle e',
    'append e VERSION_CONFLICT',
  ]);
  expect(Math.floor(durations[6].value)).toBe(2);
  const conflict = { value: 1, 'messaging.destination.name': 'e' };
  expect(reported('varve.client.conflicts')).toMatchObject([conflict, conflict]);
});

test('the lag of a reader grows while it is stuck, and ends with the reader', async () => {
  const { client, cluster, run, pass, lags, callbacks } = await setUp(2);
  await cluster.addTopic('t', 2);
  await cluster.fill('t', 0, 10);
  const released = Promise.withResolvers<void>();
  const member = client.consumer({ group: 'g', topics: ['t'] });
  const working = member.run({ concurrency: 1 }, () => released.promise);
  const stuck = client.consumer({ topics: ['t'], from: 'earliest' });
  await run(stuck[Symbol.asyncIterator]().next());
  const counting = client.projection('t', { initial: 0, apply: (count) => count + 1 });
  await pass(5_000);
  expect(await lags()).toEqual({ 't 0 g': 9, 't 1 g': 0, 't 0': 9, 't 1': 0 });
  await cluster.fill('t', 0, 5);
  await run(stuck.close());
  await pass(1_000);
  expect(await lags()).toEqual({ 't 0 g': 14, 't 1 g': 0, 't 0': 0, 't 1': 0 });
  released.resolve();
  await pass(1_000);
  await run(Promise.all([member.close(), working]));
  await cluster.killNode(2);
  // A partition that is no longer read ends with 0, and one without a leader is not known.
  expect(await lags()).toEqual({ 't 0 g': 0, 't 1 g': 0, 't 0': 0 });
  expect(await lags()).toEqual({ 't 0': 0 });
  await run(counting.close());
  expect(await lags()).toEqual({ 't 0': 0, 't 1': 0 });
  expect(callbacks.size).toBe(0);
});

test('the lag of a reader with an end counts no later record', async () => {
  const { client, cluster, run, lags } = await setUp();
  await cluster.addTopic('t');
  await cluster.fill('t', 0, 10);
  const bounded = client.consumer({ topics: ['t'], from: 'earliest', until: 'end' });
  await run(bounded[Symbol.asyncIterator]().next());
  await cluster.fill('t', 0, 5);
  expect(await lags()).toEqual({ 't 0': 9 });
});
