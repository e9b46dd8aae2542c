import { describe, expect, test, vi } from 'vitest';
import { adminMethods } from '../../../src/base/rpc/api/services.ts';
import { openClient } from '../../../src/client/client.ts';
import { connect } from '../../../src/client/connect.ts';
import { NodeBroker } from '../../../src/server/wiring/node-broker.ts';
import { anotherClient, brokerWorld, clientWorld } from '../../support/client-world.ts';

test('connecting fails at once when nobody is there, and says what to check', async () => {
  const { env, wire: transport, run } = await brokerWorld();
  const opening = openClient({ brokers: ['nowhere:9095'] }, { env, transport });
  await expect(run(opening)).rejects.toThrow(
    /no broker can be reached at nowhere:9095 .*gRPC listener/,
  );
});

describe('the level of the cluster', () => {
  async function worldAt(level: number | undefined) {
    const world = await brokerWorld({ nodes: 2 });
    const { response } = adminMethods.getCapabilities;
    const metadataVersions = level === undefined ? undefined : { level, brokers: [] };
    world.wire.aroundCall = async (_, send) =>
      response.encode({ ...response.decode(await send()), metadataVersions });
    return world;
  }

  test.each([
    [7, 'metadata.version 7'],
    [2, 'metadata.version 2'],
    [undefined, 'an old metadata.version'],
  ])('%s is refused without a repeat, with the way on', async (level, named) => {
    const world = await worldAt(level);
    const error = await anotherClient(world).catch((error) => error);
    expect(error).toMatchObject({ code: 'UNSUPPORTED_VERSION', retriable: false });
    expect(error.message).toContain(`the cluster at ${world.cluster.addresses[0]} has ${named}`);
    expect(error.message).toMatch(/needs 8 .*update the nodes.*client and command of 0\.5\.0/);
    await world.pass(5_000);
    expect(world.wire.calls).toEqual(world.cluster.addresses.map(() => 'GetCapabilities'));
  });

  test.each([8, 9, 10])('%s is taken', async (level) => {
    await expect(anotherClient(await worldAt(level))).resolves.toBeDefined();
  });
});

describe('a node that listens and has not yet registered', () => {
  async function starting() {
    const world = await brokerWorld({ nodes: 2 });
    await world.cluster.killNode(2);
    const [reached, goOn] = [Promise.withResolvers(), Promise.withResolvers()];
    const { start } = NodeBroker.prototype;
    using _ = vi.spyOn(NodeBroker.prototype, 'start').mockImplementation(async function (given) {
      reached.resolve();
      await goOn.promise;
      await start.call(this, given);
    });
    void world.cluster.servers.start(2, {});
    await world.run(reached.promise);
    return { ...world, goOn: goOn.resolve, brokers: world.cluster.addresses.toReversed() };
  }

  test('is waited for', async () => {
    const { brokers, goOn, ...world } = await starting();
    world.env.timers.after(2_000, goOn);
    const client = await anotherClient(world, { brokers: [brokers[0]] });
    expect((await world.run(client.admin().capabilities())).nodeId).toBe(2);
  });

  test('is passed over for one that has started', async () => {
    const { brokers, ...world } = await starting();
    const client = await anotherClient(world, { brokers });
    expect((await world.run(client.admin().capabilities())).nodeId).toBe(1);
  });

  test('counts as unreachable in the end, and not as old', async () => {
    const { brokers, ...world } = await starting();
    await expect(anotherClient(world, { brokers: [brokers[0]] })).rejects.toMatchObject({
      code: 'NETWORK_EXCEPTION',
      retriable: true,
      message: expect.stringContaining(`no broker can be reached at ${brokers[0]}`),
    });
  });
});

test('options that make no sense are refused', async () => {
  await expect(connect({ brokers: [] })).rejects.toThrow('option `brokers` is empty');
  await expect(connect({ brokers: [undefined] })).rejects.toThrow('`brokers[0]` is undefined');
  for (const brokers of [undefined, '127.0.0.1:9095'])
    await expect(connect({ brokers })).rejects.toThrow('option `brokers` must be a list');
  await expect(connect({ brokers: ['localhost'] })).rejects.toThrow('is not HOST:PORT');
  const brokers = ['127.0.0.1:1'];
  await expect(connect({ brokers, requestTimeoutMs: 0 })).rejects.toThrow(
    'requestTimeoutMs must be',
  );
});

test('connecting over a real socket to nobody fails at once', async () => {
  const connecting = connect({ brokers: ['127.0.0.1:1'] });
  await expect(connecting).rejects.toMatchObject({ code: 'NETWORK_EXCEPTION', retriable: true });
});

test('a signal gives up connecting', async () => {
  const signal = AbortSignal.abort(new Error('enough'));
  await expect(connect({ brokers: ['127.0.0.1:1'], signal })).rejects.toThrow('enough');
});

test('closing the client closes what was made of it, sends what waits, and refuses more', async () => {
  const { cluster, client, run, pass, wire } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer({ lingerMs: 60_000 });
  const consumer = client.consumer({ topics: ['orders'], from: 'earliest' });
  const sent = producer.send({ topic: 'orders', value: 'x' });
  const reading = (async () => {
    for await (const _ of consumer);
  })();
  await pass(100);
  await run(Promise.all([client.close(), client.close(), client[Symbol.asyncDispose]()]));
  await run(Promise.all([sent, reading]));
  await pass(10);
  expect(wire.openStreams).toBe(0);
  expect(() => client.producer()).toThrow('the client is closed');
  expect(() => client.consumer({ topics: ['orders'] })).toThrow('the client is closed');
  expect(() => client.admin()).toThrow('the client is closed');
  expect(cluster.errors).toEqual([]);
});

test('closing with a signal does not wait for what cannot be delivered', async () => {
  const { cluster, client, run, wire, elapsedMs } = await clientWorld();
  await cluster.addTopic('orders');
  wire.onProduce = () => 'ignore';
  const code = client
    .producer()
    .send({ topic: 'orders', value: 'x' })
    .catch((error) => error.code);
  const controller = new AbortController();
  const closed = client.close({ signal: controller.signal });
  controller.abort();
  await run(closed);
  expect(await code).toMatch(/CLOSED|OUTCOME_UNKNOWN/);
  expect(elapsedMs()).toBeLessThan(1000);
});

test('a producer or consumer that was closed is not kept', async () => {
  const { client, run } = await clientWorld();
  await run(client.admin().createTopic({ name: 'kept', partitionCount: 1 }));
  const [closed, open] = [client.producer(), client.producer()];
  for (const producer of [closed, open]) await run(producer.send({ topic: 'kept', value: 'x' }));
  const parts = [closed, client.consumer({ topics: ['kept'] }), open];
  for (const part of parts.slice(0, 2)) await run(part.close());
  // The client closes all that it keeps.
  const closes = parts.map((part) => vi.spyOn(part, 'close'));
  await run(client.close());
  expect(closes.map(({ mock }) => mock.calls.length)).toEqual([0, 0, 1]);
});
