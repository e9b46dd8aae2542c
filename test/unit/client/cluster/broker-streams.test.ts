import { describe, expect, test } from 'vitest';
import { keyMethods } from '../../../../src/base/rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../../../src/base/rpc/api/log-service.ts';
import { workMethod } from '../../../../src/base/rpc/api/queue-service.ts';
import { groupMethods } from '../../../../src/base/rpc/api/services.ts';
import { openClient } from '../../../../src/client/client.ts';
import { effort } from '../../../support/effort.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

const IDS = [1, 2, 3];
/** Under some of them the broker is also the controller. */
const SEEDS = [1, 2, 3, 4].slice(0, effort(4, 2));
const STRINGS = { value: 'string' };

const valuesOf = (records) => Array.fromAsync(records, ({ value }) => value);

/** Three nodes, a client whose streams are noted, and another one that sets the scene. */
async function setUp(seed) {
  const cluster = await ServerCluster.started(seed);
  const { env } = cluster.clients;
  const streams = [];
  const connect = (address, options) => {
    const channel = cluster.transport.connect(address, options);
    const nodeId = IDS.find((id) => address.startsWith(`${hostOf(id)}:`));
    const stream = (path, events, routing) => {
      const noted = { path, nodeId, isOpen: true };
      streams.push(noted);
      const onClose = (status) => {
        noted.isOpen = false;
        events.onClose(status);
      };
      return channel.stream(path, { ...events, onClose }, routing);
    };
    return { unary: (...call) => channel.unary(...call), stream, close: () => channel.close() };
  };
  const brokers = IDS.map((id) => `${hostOf(id)}:9095`);
  const open = (transport) => cluster.run(openClient({ brokers }, { env, transport }));
  const [client, other] = [await open({ connect }), await open(cluster.transport)];
  await cluster.run(other.admin().createTopic({ name: 't', partitionCount: 1 }));
  const producer = other.producer(STRINGS);
  const send = (value) => producer.send({ topic: 't', value });
  return { cluster, streams, client, other, send };
}

/**
 * `begin` returns a step that brings a value through a stream of its kind, and a list of all values
 * that have come through.
 */
const kinds = [
  {
    kind: 'produce',
    method: produceMethod,
    async begin({ client, other }) {
      const producer = client.producer(STRINGS);
      return {
        step: (value) => producer.send({ topic: 't', value }),
        values: () => valuesOf(other.replay('t', { ...STRINGS, until: 'end' })),
      };
    },
  },
  {
    kind: 'fetch',
    method: fetchMethod,
    async begin({ client, send }) {
      const consumer = client.consumer({ topics: ['t'], from: 'earliest', ...STRINGS });
      const records = consumer[Symbol.asyncIterator]();
      const read = [];
      const take = async () => read.push((await records.next()).value.value);
      return { step: (value) => Promise.all([send(value), take()]), values: async () => read };
    },
  },
  {
    kind: 'key',
    method: keyMethods.append,
    async begin({ client, other }) {
      await other.admin().createEventStore('e', { partitionCount: 1 });
      const store = client.eventStore('e', STRINGS);
      return {
        step: (value) => store.append('k', [value], { expected: 'any' }),
        values: () => valuesOf(store.read('k')),
      };
    },
  },
  {
    kind: 'work',
    method: workMethod,
    async begin({ client, other, send }) {
      await other.admin().createQueue('q', { topics: ['t'] });
      const jobs = client.queue('q', STRINGS)[Symbol.asyncIterator]();
      const done = [];
      const work = async () => {
        const { value: job } = await jobs.next();
        await job.accept();
        done.push(job.value);
      };
      return { step: (value) => Promise.all([send(value), work()]), values: async () => done };
    },
  },
  {
    kind: 'group',
    method: groupMethods.join,
    async begin({ client, send }) {
      const options = { group: 'g', topics: ['t'], from: 'earliest', commit: 'manual' };
      const member = client.consumer({ ...options, ...STRINGS });
      const records = member[Symbol.asyncIterator]();
      const committed = [];
      const commit = async () => {
        const { value: record } = await records.next();
        await member.commit(record);
        committed.push(record.value);
      };
      return {
        step: (value) => Promise.all([send(value), commit()]),
        values: async () => committed,
      };
    },
  },
];

const faults = {
  /** It closes no connection, and says nothing. */
  frozen(cluster, id) {
    cluster.node(id).machine.pause();
    cluster.wires.cut('clients', hostOf(id));
  },
  /** The client still reaches it, and it does not know that others have taken over. */
  fenced(cluster, id) {
    for (const other of IDS) if (other !== id) cluster.wires.cut(hostOf(id), hostOf(other));
  },
  restarted(cluster, id) {
    cluster.crash(id);
    void cluster.start(id);
  },
};

/** The virtual time in which a step gets past a fault. */
const LIMITS_MS = {
  produce: { frozen: 3_000, fenced: 3_000, restarted: 1_500 },
  fetch: { frozen: 4_000, fenced: 4_000, restarted: 1_500 },
  key: { frozen: 3_000, fenced: 3_000, restarted: 1_500 },
  work: { frozen: 3_000, fenced: 3_000, restarted: 1_500 },
  group: { frozen: 8_500, fenced: 8_500, restarted: 1_500 },
};

describe.each(kinds)('a $kind stream', ({ kind, method, begin }) => {
  const cases = Object.keys(faults).flatMap((fault) => SEEDS.map((seed) => [fault, seed]));

  test.each(cases)('gets past a %s broker, under seed %i', async (fault, seed) => {
    const world = await setUp(seed);
    const { cluster, client } = world;
    const ofKind = () => world.streams.filter(({ path }) => path === method.path);
    const { step, values } = await cluster.run(begin(world));
    await cluster.run(step('before'));
    const hit = ofKind().findLast(({ isOpen }) => isOpen);
    const [startMs, opened] = [cluster.scheduler.nowMs, ofKind().length];

    faults[fault](cluster, hit.nodeId);
    await cluster.run(step('during'));
    const passedMs = cluster.scheduler.nowMs - startMs;
    await cluster.run(step('after'));
    await cluster.pass(1_000);

    expect(passedMs).toBeLessThan(LIMITS_MS[kind][fault]);
    expect(await cluster.run(values())).toEqual(['before', 'during', 'after']);
    // It backs off between its attempts.
    expect(ofKind().length - opened).toBeLessThan(12);
    await cluster.run(client.close());
    await cluster.pass(10);
    expect(ofKind().filter(({ isOpen }) => isOpen)).toEqual([]);
    expect(cluster.errors).toEqual([]);
  });
});
