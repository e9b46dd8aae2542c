import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { call } from '../../../../src/base/rpc/method.ts';
import type { Client } from '../../../../src/client/api/client.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';
import { passwordOf, securedWorld } from '../../../support/secured-world.ts';
import { ApiWorld } from './api-world.ts';

const RATE = 50_000;
const value = new Uint8Array(2_000);
const ALL = { producerByteRate: RATE, consumerByteRate: RATE };

async function open() {
  const world = await securedWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 2 }));
  await run(admin.createTable('k'));
  await run(admin.createQueue('q', { topics: ['t'], lockMs: 3_000 }));
  await run(admin.setQuota({ clientId: 'slow' }, ALL));
  const log: LogLine[] = [];
  const slow = () =>
    world.connect({ auth: passwordOf('root'), clientId: 'slow', logger: recordingLogger(log) });
  /** Writes so many values in small batches, without a quota. */
  const fill = async (count: number): Promise<void> => {
    const producer = world.root.producer();
    const records = [0, 1].flatMap((partition) => Array(4).fill({ topic: 't', partition, value }));
    for (let i = 0; i < count; i += records.length) await run(producer.sendBatch(records));
    await run(world.root.table('k').put('a', value));
  };
  return { ...world, log, slow, fill };
}

type Load = (client: Client, done: () => void) => Promise<unknown>;

/** Keeps ten calls under way. */
const repeat =
  (prepare: (client: Client) => () => Promise<unknown>): Load =>
  (client, done) => {
    const once = prepare(client);
    const again = (): Promise<unknown> => once().then(done).then(again);
    return Promise.all(Array.from({ length: 10 }, again));
  };

const loads: readonly (readonly [string, Load])[] = [
  [
    'Produce',
    repeat(
      (c, producer = c.producer()) =>
        () =>
          producer.send({ topic: 't', value }),
    ),
  ],
  [
    'Schedule',
    repeat(
      (c, producer = c.producer()) =>
        () =>
          producer.schedule({ topic: 't', value, delayMs: 1e6 }),
    ),
  ],
  [
    'Append',
    repeat(
      (c, table = c.table('k')) =>
        () =>
          table.put('a', value),
    ),
  ],
  [
    'ReadKey',
    repeat(
      (c, table = c.table('k')) =>
        () =>
          table.get('a'),
    ),
  ],
  [
    'Fetch',
    async (c, done) => {
      for await (const _ of c.consumer({ topics: ['t'], from: 'earliest' })) done();
    },
  ],
  ['Work', (c, done) => c.queue('q').run({ concurrency: 100 }, done)],
];

test.for(loads)('%s keeps the rate that two clients share, without an error', async ([, load]) => {
  const { slow, fill, pass, log } = await open();
  await fill(1000);
  const counts = [0, 0];
  const failures: unknown[] = [];
  for (const [at, client] of [await slow(), await slow()].entries())
    load(client, () => void counts[at]!++).catch((error) => failures.push(error));
  // The first second is a burst.
  await pass(2_000);
  const before = counts[0]! + counts[1]!;
  await pass(30_000);
  const share = ((counts[0]! + counts[1]! - before) * value.length) / (30 * RATE);
  expect({ failures, log }).toEqual({ failures: [], log: [] });
  expect(Math.abs(share - 1)).toBeLessThan(0.05);
  expect(Math.min(...counts)).toBeGreaterThan(Math.max(...counts) / 4);
});

const large = new Uint8Array(18 * RATE);

test('a wait that is longer than every time limit loses no stream, and stores nothing twice', async () => {
  const { slow, run, admin, log, elapsedMs, wire } = await open();
  const client = await slow();
  const producer = client.producer();
  const records = Array(5).fill({ topic: 't', partition: 0, value: large });
  await run(producer.sendBatch(records));
  expect(elapsedMs()).toBeGreaterThan(70_000);
  expect(wire.produced).toHaveLength(5);
  await run(client.table('k').put('a', value));
  expect(log).toEqual([]);
  expect(await run(admin.listOffsets([{ topic: 't', partition: 0, at: 'latest' }]))).toMatchObject([
    { offset: 5 },
  ]);
});

test('a worker keeps its job while it waits for longer than the lock', async () => {
  const { slow, run, root, pass, env, log, admin } = await open();
  await run(root.producer().send({ topic: 't', value: large }));
  let runs = 0;
  void (await slow())
    .queue('q')
    .run(() => new Promise<void>((resolve) => env.timers.after(10_000 * ++runs, resolve)));
  await pass(12_000);
  expect({ runs, log }).toEqual({ runs: 1, log: [] });
  expect(await run(admin.describeQueue('q'))).toMatchObject({ waiting: 0, running: 0 });
});

test.for(loads)(
  '%s of a new client takes over the debt, until the quota is lifted',
  async ([, load]) => {
    const { slow, run, pass, fill, admin, root } = await open();
    await fill(8);
    await run(root.table('k').put('large', large));
    const debtor = await slow();
    await run(debtor.table('k').get('large'));
    await run(debtor.table('k').put('large', large));
    await run(debtor.close());
    let isDone = false;
    const client = await slow();
    load(client, () => {
      isDone = true;
    }).catch(() => {});
    await pass(5_000);
    expect(isDone).toBe(false);
    await run(
      admin.setQuota(
        { clientId: 'slow' },
        { producerByteRate: 20 * RATE, consumerByteRate: 20 * RATE },
      ),
    );
    await pass(2_500);
    expect(isDone).toBe(true);
  },
);

test('changes of topics wait for their quota', async () => {
  const { slow, run, admin, elapsedMs } = await open();
  await run(admin.setQuota({ clientId: 'slow' }, { controllerMutationRate: 1 }));
  const [client, beganMs] = [await slow(), elapsedMs()];
  const topics = ['a', 'b', 'c'].map((name) => ({ name, partitionCount: 3 }));
  const created = await run(client.admin().createTopics(topics));
  expect(created).toMatchObject(topics.map((topic) => ({ ...topic, error: undefined })));
  expect(elapsedMs() - beganMs).toBeGreaterThan(5_000);
});

test('new connections wait for their turn or are refused, and an old one goes on', async () => {
  const grpc = await ApiWorld.open();
  const { world } = grpc;
  const ask = (channel = grpc.channel) =>
    call(channel, adminMethods.listTopics, {}, { timeoutMs: 60_000 });
  await world.run(ask());
  const rates = [{ key: 'connection_creation_rate', value: 10 }];
  await world.run(
    world.useCases.alterQuotas({ changes: [{ entity: { ip: '' }, rates }], validateOnly: false }),
  );
  let served = 0;
  const refused = new Set();
  for (let i = 0; i < 400; i++) {
    const credentials = { peer: `10.0.0.1:${1000 + i}`, connection: { isEncrypted: false } };
    void (async () => await grpc.api.handlers.admit!(credentials))().then(
      () => served++,
      ({ error }) => refused.add(error.name),
    );
  }
  await world.run(ask());
  expect(served).toBe(10);
  await world.run(new Promise<void>((resolve) => world.machine.env.timers.after(30_000, resolve)));
  expect(served).toBeCloseTo(30, -1);
  expect([...refused]).toEqual(['THROTTLING_QUOTA_EXCEEDED']);
});

test('a delivery time-out names the quota that has held the record back', async () => {
  const { slow, run, failure } = await open();
  const producer = (await slow()).producer({ deliveryTimeoutMs: 3_000 });
  await run(producer.send({ topic: 't', partition: 0, value: new Uint8Array(10 * RATE) }));
  const { message } = await failure(producer.send({ topic: 't', partition: 0, value }));
  expect(message).toMatch(/deliveryTimeoutMs.*quota producer_byte_rate/);
});
