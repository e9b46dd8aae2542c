import { expect, test, vi } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { MetadataWatch } from '../../../../src/client/cluster/metadata-watch.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { FaultyTransport } from '../../../support/faulty-transport.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

const faults = {
  hangs: (cluster, id) => {
    cluster.node(id).machine.pause();
    cluster.wires.cut('clients', hostOf(id));
  },
  'is cut off from the other nodes': (cluster, id) => {
    for (const other of [1, 2, 3]) if (other !== id) cluster.wires.cut(hostOf(id), hostOf(other));
  },
};

test.each(Object.keys(faults).flatMap((fault) => [1, 2, 3].map((id) => [id, fault])))(
  'producers, consumers and groups go on within seconds of virtual time when broker %i %s',
  async (id, fault) => {
    const cluster = await ServerCluster.started(7);
    const deps = { env: cluster.clients.env, transport: cluster.transport };
    const open = () => cluster.run(openClient({ brokers: [`${hostOf(id)}:9095`] }, deps));
    const client = await open();
    await cluster.run(client.admin().createTopic({ name: 't', partitionCount: 3 }));
    const producer = client.producer();
    const send = () =>
      producer.sendBatch([0, 1, 2].map((partition) => ({ topic: 't', partition, value: 'x' })));
    const read = [];
    for (const options of [{}, { group: 'g' }]) {
      const consumer = (await open()).consumer({ topics: ['t'], from: 'earliest', ...options });
      void Array.fromAsync(consumer, ({ offset }) => read.push(offset));
    }
    await cluster.run(send());
    await cluster.scheduler.run(() => read.length === 6);
    faults[fault](cluster, id);
    let stored = [];
    void send().then((places) => (stored = places.map(({ offset }) => offset)));
    await cluster.pass(3000);
    expect(stored).toEqual([1, 1, 1]);
    await cluster.pass(2000);
    expect(read.slice(6)).toEqual([1, 1, 1, 1, 1, 1]);
  },
);

test('nothing is sent twice to a fenced broker that nobody replaces', async () => {
  const { cluster, client, wire, run, pass } = await clientWorld({ nodes: 2 });
  await cluster.addTopic('t', 2);
  const producer = client.producer({ idempotent: false });
  await run(producer.send({ topic: 't', partition: 1, value: 'a' }));
  // The first send is retried if it reaches the broker before the topic does.
  const before = wire.produced.length;
  cluster.servers.node(2).machine.pause();
  void producer.send({ topic: 't', partition: 1, value: 'b' });
  await pass(5000);
  expect([wire.openStreams, wire.produced.length - before]).toEqual([1, 1]);
});

test('a producer that gets its answers asks nobody', async () => {
  const { cluster, client, wire, run, pass } = await clientWorld({ nodes: 2 });
  await cluster.addTopic('t');
  await run(client.producer().send({ topic: 't', value: 'a' }));
  await pass(5000);
  expect(wire.calls).not.toContain('DescribeCluster');
});

test('idle consumers that get no word of the metadata share their questions', async () => {
  const { cluster, client, wire, pass } = await clientWorld({ nodes: 2 });
  using _ = vi.spyOn(MetadataWatch.prototype, 'position').mockReturnValue(undefined);
  await cluster.addTopic('t');
  for (let count = 0; count < 20; count++) {
    void Array.fromAsync(client.consumer({ topics: ['t'], from: 'earliest' }));
    await pass(37);
  }
  await pass(2000);
  const before = wire.calls.length;
  await pass(60_000);
  const count = (name) => wire.calls.slice(before).filter((each) => each === name).length;
  expect([count('DescribeCluster'), count('DescribeTopics')]).toEqual([60, 1]);
});

/** A client that has had a consumer and a worker with nothing to do for a while. */
async function idleClient() {
  const cluster = await ServerCluster.started(7);
  const { env } = cluster.clients;
  const wire = new FaultyTransport(cluster.transport, env.timers);
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const other = await cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  await cluster.run(other.admin().createTopic({ name: 't', partitionCount: 3 }));
  await cluster.run(other.admin().createQueue('q', { topics: ['t'] }));
  const client = await cluster.run(openClient({ brokers }, { env, transport: wire }));
  const got = [];
  void Array.fromAsync(client.consumer({ topics: ['t'] }), () => got.push('record'));
  const working = client.queue('q').run(() => void got.push('job'));
  await cluster.pass(20_000);
  return { cluster, wire, client, other, got, working };
}

test('an idle client makes hardly any calls, and still learns of a change', async () => {
  const { cluster, wire, other, working } = await idleClient();
  wire.calls.length = 0;
  await cluster.pass(60_000);
  expect(wire.calls.length).toBeLessThan(6);
  let code: string | undefined;
  working.catch((error) => (code = error.code));
  await cluster.run(other.admin().deleteQueue('q', { force: true }));
  await cluster.pass(5_000);
  expect(code).toBe('UNKNOWN_QUEUE');
});

test.each(Object.keys(faults).flatMap((fault) => [1, 2, 3].map((id) => [id, fault])))(
  'an idle client goes on within seconds when broker %i %s, which may be the one that it watches',
  async (id, fault) => {
    const { cluster, wire, other, got } = await idleClient();
    faults[fault](cluster, id);
    const records = [0, 1, 2].map((partition) => ({ topic: 't', partition, value: 'x' }));
    void other.producer().sendBatch(records);
    await cluster.pass(7_000);
    expect(got.toSorted()).toEqual([...Array(3).fill('job'), ...Array(3).fill('record')]);
    await cluster.pass(30_000);
    wire.calls.length = 0;
    await cluster.pass(30_000);
    expect(wire.calls.length).toBeLessThan(6);
  },
);

test('a producer asks less often about a broker that stays silent, but in service', async () => {
  const { cluster, client, wire, run, pass } = await clientWorld({ nodes: 2 });
  await cluster.addTopic('t');
  const producer = client.producer();
  await run(producer.send({ topic: 't', value: 'a' }));
  wire.onProduce = () => 'ignore';
  void producer.send({ topic: 't', value: 'b' });
  await pass(26_000);
  expect(wire.calls.filter((each) => each === 'DescribeCluster').length).toBeLessThan(75);
});

/** A client that is connected to broker `id`. */
async function clientAt(id: number) {
  const cluster = await ServerCluster.started(7);
  const deps = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(openClient({ brokers: [`${hostOf(id)}:9095`] }, deps));
  await cluster.run(client.admin().createTopic({ name: 't', partitionCount: 3 }));
  /** Whether `call` succeeds within 4 s of virtual time after the broker has stopped. */
  const goesOn = async (call: () => Promise<unknown>) => {
    await cluster.run(call());
    faults.hangs(cluster, id);
    let isDone = false;
    void call().then(() => (isDone = true));
    await cluster.pass(4000);
    return isDone;
  };
  return { cluster, client, goesOn };
}

test.each([1, 2, 3])('a health check leaves broker %i once it is fenced', async (id) => {
  const { cluster, client, goesOn } = await clientAt(id);
  await cluster.run(client.producer().send({ topic: 't', value: 'x' }));
  expect(await goesOn(() => client.admin().describeCluster())).toBe(true);
});

test.each([1, 2, 3])('a schedule leaves broker %i once it is fenced', async (id) => {
  const { client, goesOn } = await clientAt(id);
  const producer = client.producer();
  expect(await goesOn(() => producer.schedule({ topic: 't', value: 'x', delayMs: 1 }))).toBe(true);
});

test('a call to the leaders leaves one that is fenced', async () => {
  const { client, goesOn } = await clientAt(1);
  const ends = [0, 1, 2].map((partition) => ({ topic: 't', partition, at: 'latest' }));
  expect(await goesOn(() => client.admin().listOffsets(ends))).toBe(true);
});

test.each([1, 2, 3])('a commit leaves broker %i once it is fenced', async (id) => {
  const { cluster, client } = await clientAt(id);
  let frozenMs = 0;
  const { clock } = cluster.clients.env;
  const committed = client.producer({ transactionalId: 'x' }).transaction(async (transaction) => {
    await transaction.send({ topic: 't', value: 'x' });
    faults.hangs(cluster, id);
    frozenMs = clock.monotonicMs();
  });
  await cluster.run(committed);
  expect(clock.monotonicMs() - frozenMs).toBeLessThan(4000);
});

test('a change is not repeated when its broker is fenced', async () => {
  const { cluster, client } = await clientAt(1);
  await cluster.run(client.producer().send({ topic: 't', value: 'x' }));
  faults.hangs(cluster, 1);
  const created = client.admin().createTopic({ name: 'u' }, { timeoutMs: 10_000 });
  await expect(cluster.run(created)).rejects.toMatchObject({ code: 'REQUEST_TIMED_OUT' });
});

test.each([1, 2, 3].flatMap((id) => ['given', 'learned'].map((how) => [id, how])))(
  'an idle client sends no change to hung broker %i, but to an address that was %s',
  async (id, how) => {
    const cluster = await ServerCluster.started(7);
    // Until each broker has heard that the others are in service.
    await cluster.pass(100);
    const wire = new FaultyTransport(cluster.transport, cluster.clients.env.timers);
    const ids = how === 'given' ? [id, (id % 3) + 1] : [id];
    const brokers = ids.map((each) => `${hostOf(each)}:9095`);
    const deps = { env: cluster.clients.env, transport: wire };
    const admin = (await cluster.run(openClient({ brokers }, deps))).admin();
    if (how === 'learned') await cluster.run(admin.listGroups());
    await cluster.pass(2000);
    faults.hangs(cluster, id);
    const sentTo = [];
    wire.onCall = (method, nodeId) => method === 'CreateTopics' && sentTo.push(nodeId);
    await cluster.run(admin.createTopic({ name: 'u' }));
    expect(sentTo).toHaveLength(1);
    expect(sentTo).not.toContain(id);
  },
);

test('only the first of several changes in a row needs a probe', async () => {
  const { client, wire, run, pass } = await clientWorld({ nodes: 2 });
  await pass(2000);
  wire.calls.length = 0;
  for (const name of ['a', 'b']) await run(client.admin().createTopic({ name }));
  expect(wire.calls).toEqual(['GetCapabilities', 'CreateTopics', 'CreateTopics']);
});

test('a health check sends no later change to an address that the program was not given', async () => {
  const { cluster, client } = await clientAt(1);
  await cluster.run(client.admin().describeCluster());
  for (const id of [2, 3]) cluster.wires.cut('clients', hostOf(id));
  await cluster.stop(1);
  const created = client.admin().createTopic({ name: 'u' });
  await cluster.pass(3000);
  await cluster.run(cluster.start(1));
  await expect(cluster.run(created)).resolves.toMatchObject({ name: 'u' });
});
