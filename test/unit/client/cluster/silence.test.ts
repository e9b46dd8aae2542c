import { describe, expect, test } from 'vitest';
import { SilenceWatch } from '../../../../src/client/cluster/silence.ts';
import { anotherClient, brokerWorld } from '../../../support/client-world.ts';

/**
 * A client whose timers and incoming messages the test can hold back. No timer fires sooner than
 * `turnMs`, as in a program that is busy for so long in each turn of the event loop.
 */
async function setUp({ turnMs = 0 } = {}) {
  const world = await brokerWorld({ nodes: 2 });
  await world.cluster.addTopic('t');
  const held = { timers: undefined, messages: undefined };
  const gated = (kind, fn) => (value) =>
    held[kind] ? held[kind].push(() => fn(value)) : fn(value);
  /** Why the client has ended a stream, and the calls that it has made. */
  const reactions = [];
  world.wire.onCall = (method) => reactions.push(method);
  const connect = (address, options) => {
    const channel = world.wire.connect(address, options);
    const stream = (path, events) => {
      const inner = channel.stream(path, {
        ...events,
        onMessage: gated('messages', events.onMessage),
        onClose: gated('messages', events.onClose),
      });
      const fail = (status) => {
        reactions.push(status.message);
        inner.fail(status);
      };
      return { ...inner, fail };
    };
    return { ...channel, stream };
  };
  const timers = {
    after: (ms, fn) => world.env.timers.after(Math.max(ms, turnMs), gated('timers', fn)),
    nextTurn: (fn) => world.env.timers.nextTurn(fn),
  };
  const client = await anotherClient({
    ...world,
    env: { ...world.env, timers },
    wire: { connect },
  });
  /** Releases the kinds in the given order, and returns the client's reactions. */
  const hold = async (kinds, ms, ask) => {
    reactions.length = 0;
    for (const kind of kinds) held[kind] = [];
    ask?.().catch(() => {});
    await world.pass(ms);
    for (const kind of kinds) {
      for (const fn of held[kind]) fn();
      held[kind] = undefined;
    }
    await world.pass(10);
    return reactions;
  };
  return { ...world, client, hold };
}

/** `open` opens a stream. It may return a function that makes the broker owe an answer. */
const streams = [
  {
    kind: 'produce',
    ms: 40_000,
    reaction: 'no answer within 35000 ms',
    async open({ client, run, pass }) {
      const producer = client.producer({ lingerMs: 0 });
      const send = () => producer.send({ topic: 't', value: 'x' });
      await run(send());
      // No timer of the first request is left.
      await pass(40_000);
      return send;
    },
  },
  {
    kind: 'fetch',
    ms: 3_000,
    reaction: 'DescribeCluster',
    async open({ client, cluster, run }) {
      await cluster.fill('t', 0, 1);
      await run(
        client
          .consumer({ topics: ['t'], from: 'earliest' })
          [Symbol.asyncIterator]()
          .next(),
      );
    },
  },
  {
    kind: 'key',
    ms: 12_000,
    reaction: 'no answer within 10000 ms',
    async open({ client, run }) {
      await run(client.admin().createTable('k', { partitionCount: 1 }));
      const table = client.table('k');
      await run(table.get('a'));
      return () => table.get('a');
    },
  },
  {
    kind: 'busy queue',
    ms: 35_000,
    reaction: 'no answer within 30000 ms',
    async open({ client, cluster, run, pass }) {
      await run(client.admin().createQueue('q', { topics: ['t'] }));
      await cluster.fill('t', 0, 1);
      void client.queue('q').run({}, () => new Promise(() => {}));
      await pass(1_000);
    },
  },
  {
    kind: 'quiet queue',
    ms: 62_000,
    reaction: 'no answer within 30000 ms',
    async open({ client, run, pass }) {
      await run(client.admin().createQueue('q', { topics: ['t'] }));
      void client.queue('q').run({}, () => {});
      await pass(1_000);
    },
  },
  {
    kind: 'group',
    ms: 8_000,
    reaction: 'no answer within 5000 ms',
    async open({ client, cluster, run }) {
      await cluster.fill('t', 0, 1);
      const consumer = client.consumer({ topics: ['t'], group: 'g', from: 'earliest' });
      await run(consumer[Symbol.asyncIterator]().next());
    },
  },
];

describe.each(streams)('a $kind stream', ({ ms, reaction, open }) => {
  test('notices a silent broker', async () => {
    const world = await setUp();
    expect(await world.hold(['messages'], ms, await open(world))).toContain(reaction);
  });

  test('does not take a blocked event loop for one', async () => {
    const world = await setUp();
    // After a block, Node runs the timers before it reads its sockets.
    expect(await world.hold(['timers', 'messages'], ms, await open(world))).not.toContain(reaction);
  });

  test('notices a silent broker in time, also in a program that is always busy', async () => {
    const world = await setUp({ turnMs: 1_000 });
    expect(await world.hold(['messages'], ms, await open(world))).toContain(reaction);
  });
});

test('a block in the midst of a silence counts as a tenth of the limit', () => {
  const silence = new SilenceWatch();
  silence.tick(100, 0, 10_000);
  silence.tick(100, 60_000, 10_000);
  expect([silence.exceeds(1_099), silence.exceeds(1_100)]).toEqual([true, false]);
  silence.reset();
  silence.tick(100, 120_000, 10_000);
  expect(silence.exceeds(100)).toBe(false);
});
