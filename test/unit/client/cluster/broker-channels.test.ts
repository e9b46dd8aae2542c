import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { rpcStatusOf } from '../../../../src/base/rpc/error-message.ts';
import {
  type Channel,
  type ConnectOptions,
  RpcCode,
  RpcError,
} from '../../../../src/base/rpc/transport.ts';
import { BrokerChannels } from '../../../../src/client/cluster/broker-channels.ts';
import { brokerWorld } from '../../../support/client-world.ts';

/** A host that takes connections and says nothing. */
const hanging: Channel = {
  unary: (_path, _request, { signal }) =>
    new Promise((_, reject) => {
      const cancelled = { code: RpcCode.CANCELLED, message: 'given up' };
      signal?.addEventListener('abort', () => reject(new RpcError(cancelled)));
    }),
  stream: () => {
    throw new Error('no stream is opened here');
  },
  close: async () => {},
};

const full: Channel = {
  ...hanging,
  unary: async () => {
    throw new RpcError(rpcStatusOf(new ApiError(Errors.BROKER_OVERLOADED, 'no memory')));
  },
};

const connect = (wire, address: string, options: ConnectOptions): Channel =>
  ({ 'hangs:9095': hanging, 'full:9095': full })[address] ?? wire.connect(address, options);

async function setUp(bootstrap: readonly string[], nodes = 2) {
  const world = await brokerWorld({ nodes });
  const { env, wire, run } = world;
  const channels = new BrokerChannels({ bootstrap, tls: undefined }, env, {
    listen: (...given) => wire.listen(...given),
    connect: (address, options) => connect(wire, address, options),
  });
  const ask = (timeoutMs = 1000, signal?: AbortSignal) =>
    run(channels.callAny(adminMethods.getCapabilities, {}, { timeoutMs, signal }));
  return { ...world, channels, ask };
}

test('a call goes on to the next broker when one cannot be reached', async () => {
  const { ask, elapsedMs } = await setUp(['gone:9095', '127.0.0.2:9095']);
  expect((await ask()).nodeId).toBe(2);
  expect(elapsedMs()).toBeLessThan(100);
});

test('brokers that were learned are asked before those that were given', async () => {
  const { ask, channels } = await setUp(['127.0.0.1:9095']);
  channels.learn([{ nodeId: 2, host: '127.0.0.2', port: 9095, rack: '' }]);
  expect((await ask()).nodeId).toBe(2);
  channels.learn([{ nodeId: 9, host: 'moved', port: 9095, rack: '' }]);
  expect((await ask()).nodeId).toBe(1);
});

test('a call is repeated until the time is up, then fails with the last error', async () => {
  const { ask, elapsedMs } = await setUp(['gone:9095']);
  await expect(ask(3000)).rejects.toMatchObject({
    code: 'NETWORK_EXCEPTION',
    message: 'GetCapabilities at gone:9095: nothing listens on gone:9095 in this process',
  });
  expect(elapsedMs()).toBeGreaterThan(1500);
  expect(elapsedMs()).toBeLessThan(3100);
});

test('an error that no repetition mends fails at once', async () => {
  const { ask, wire } = await setUp(['127.0.0.1:9095']);
  wire.onCall = () => {
    throw new ApiError(Errors.CLUSTER_AUTHORIZATION_FAILED);
  };
  await expect(ask()).rejects.toMatchObject({ code: 'CLUSTER_AUTHORIZATION_FAILED' });
  expect(wire.calls).toHaveLength(1);
});

test('a call that passes is repeated', async () => {
  const { ask, wire } = await setUp(['127.0.0.1:9095']);
  wire.onCall = () => {
    if (wire.calls.length < 4) throw new ApiError(Errors.NOT_CONTROLLER);
  };
  expect((await ask(10_000)).nodeId).toBe(1);
});

test('a signal ends a call, also between two attempts', async () => {
  const { channels, run, pass } = await setUp(['gone:9095']);
  const controller = new AbortController();
  const { signal } = controller;
  const asked = channels.callAny(adminMethods.getCapabilities, {}, { timeoutMs: 60_000, signal });
  asked.catch(() => {});
  await pass(500);
  controller.abort(new Error('enough'));
  await expect(run(asked)).rejects.toThrow('enough');
});

test('a first call that is refused gives no advice about the address', async () => {
  const { channels, run } = await setUp(['full:9095']);
  const asked = run(channels.greet({ timeoutMs: 1000 }));
  await expect(asked).rejects.toThrow(/full:9095 \(no memory\)$/);
});

test('the first call asks each broker once and names them all when none answers', async () => {
  const { channels, run, elapsedMs } = await setUp(['gone:1', 'lost:2']);
  const asked = run(channels.greet({ timeoutMs: 1000 }));
  await expect(asked).rejects.toMatchObject({ code: 'NETWORK_EXCEPTION' });
  await expect(asked).rejects.toThrow(/gone:1 \(.*\), lost:2 \(.*\).*does TLS match/);
  const { cause } = (await asked.catch((error: unknown) => error)) as Error;
  expect((cause as AggregateError).errors).toMatchObject([
    { message: 'nothing listens on gone:1 in this process' },
    { message: 'nothing listens on lost:2 in this process' },
  ]);
  expect(elapsedMs()).toBeLessThan(50);
});

test('a broker that hangs does not hold up the first call, and is not asked first after it', async () => {
  const { channels, run, ask, elapsedMs } = await setUp([
    'hangs:9095',
    'gone:9095',
    '127.0.0.2:9095',
  ]);
  const first = channels.greet({ timeoutMs: 10_000 });
  expect((await run(first)).nodeId).toBe(2);
  expect((await ask()).nodeId).toBe(2);
  expect(elapsedMs()).toBeLessThan(1_000);
});

test('only nodes whose address is known can be reached', async () => {
  const { channels, run } = await setUp(['127.0.0.1:9095']);
  expect(channels.channelOf(1)).toBeUndefined();
  channels.learn([{ nodeId: 1, host: '127.0.0.1', port: 9095, rack: '' }]);
  expect(channels.channelOf(1)).toBe(channels.channelOf(1));
  await run(channels.close());
  expect(channels.channelOf(1)).toBeUndefined();
});

test('a stream to a node is named by its address as well, if that is known', async () => {
  const { channels } = await setUp(['127.0.0.1:9095']);
  expect(channels.streamName(1)).toBe('stream to broker 1');
  channels.learn([{ nodeId: 1, host: '::1', port: 9095, rack: '' }]);
  expect(channels.streamName(1)).toBe('stream to broker 1 at [::1]:9095');
});

test('after the close calls are refused, and no brokers at all is an error', async () => {
  const { channels, run, ask } = await setUp(['127.0.0.1:9095']);
  await run(channels.close());
  await expect(ask()).rejects.toMatchObject({ code: 'CLOSED' });
  await expect(setUp([])).rejects.toThrow('option `brokers` is empty');
});

test('a suspected node is not asked under the name that the program has given', async () => {
  const { ask, channels, run } = await setUp(['127.0.0.1:9095']);
  await ask();
  channels.learn([
    { nodeId: 1, host: 'advertised', port: 9095, rack: '' },
    { nodeId: 2, host: '127.0.0.2', port: 9095, rack: '' },
  ]);
  channels.health.suspect(1);
  const options = { timeoutMs: 1000 };
  expect((await run(channels.callAny(adminMethods.getCapabilities, {}, options))).nodeId).toBe(2);
});

test('a call that runs out of time names the last refusal of a broker', async () => {
  const { env, run } = await brokerWorld();
  const statuses = [rpcStatusOf(new ApiError(Errors.NOT_CONTROLLER, 'no majority'))];
  const late = { code: RpcCode.DEADLINE_EXCEEDED, message: 'no answer' };
  const channels = new BrokerChannels({ bootstrap: ['a:9095'] }, env, {
    connect: () => ({ unary: () => Promise.reject(new RpcError(statuses.pop() ?? late)) }),
  });
  const asked = channels.callAny(adminMethods.getCapabilities, {}, { timeoutMs: 1000 });
  await expect(run(asked)).rejects.toThrow('repeated after "no majority": no answer');
});

/** The limits of a call that is safe to repeat, and so needs no probe. */
const READ = { timeoutMs: 1000, attemptTimeoutMs: 1000 };

/** Brokers `a:1`, `b:1` and `c:1`, of which the first answers nothing. */
async function withSilentBroker(earlyMs = 0) {
  const { env, wire, run, pass } = await brokerWorld();
  const asked: string[] = [];
  const late = new RpcError({ code: RpcCode.DEADLINE_EXCEEDED, message: 'no answer' });
  const channels = new BrokerChannels({ bootstrap: ['a:1', 'b:1', 'c:1'] }, env, {
    connect: (address, options) => ({
      unary: (path, request, limits) => {
        asked.push(address);
        if (address !== 'a:1')
          return wire.connect('127.0.0.1:9095', options).unary(path, request, limits);
        return new Promise((_, reject) =>
          env.timers.after(limits.timeoutMs - earlyMs, () => reject(late)),
        );
      },
    }),
  });
  const ask = (options) => channels.callAny(adminMethods.getCapabilities, {}, options);
  return { asked, ask, channels, run, pass };
}

test('calls that fail together do not return to the silent broker, nor do later ones', async () => {
  const { asked, ask, run } = await withSilentBroker();
  const options = { timeoutMs: 10_000, attemptTimeoutMs: 1000 };
  await run(Promise.all([ask(options), ask(options), ask(options)]));
  await run(ask(options));
  expect(asked.lastIndexOf('a:1')).toBe(2);
});

test('a call that runs out of time names the silent broker, also if its timer is early', async () => {
  const { asked, ask, run } = await withSilentBroker(1);
  await expect(run(ask({ timeoutMs: 2000 }))).rejects.toThrow('at a:1: no answer');
  expect(asked).toEqual(['a:1']);
});

test('a program that calls seldom leaves a silent broker', async () => {
  const { asked, ask, run, pass } = await withSilentBroker();
  await expect(run(ask({ timeoutMs: 1000 }))).rejects.toThrow('no answer');
  for (let n = 0; n < 2; n++) {
    await pass(60_000);
    await run(ask(READ));
  }
  expect(asked).toEqual(['a:1', 'b:1', 'b:1']);
});

test('a failed probe leaves no doubt whether the change was made', async () => {
  const { ask, run } = await withSilentBroker();
  let doubts = 0;
  await run(ask({ timeoutMs: 10_000, onUnsure: () => doubts++ }));
  expect(doubts).toBe(0);
});

test('a known broker is asked before an address that may be the suspected node', async () => {
  const { asked, ask, channels, run } = await withSilentBroker();
  channels.learn(['d', 'e'].map((host, at) => ({ nodeId: at + 1, host, port: 1, rack: '' })));
  await run(ask(READ));
  await run(ask({ ...READ, rotate: true }));
  channels.health.suspect(2);
  await run(ask(READ));
  expect(asked).toEqual(['d:1', 'e:1', 'd:1']);
});

test.each([
  ['plain', {}],
  ['that rotate', { rotate: true }],
  ['that suspect a node', { suspect: 2 }],
])('calls %s reach the only address that works, with one attempt each', async (_, options) => {
  const { env, wire, run, pass } = await brokerWorld();
  const addresses = ['a:1', 'b:1', 'c:1', 'given:1'];
  let [working, code] = ['', RpcCode.DEADLINE_EXCEEDED];
  const channels = new BrokerChannels({ bootstrap: ['given:1'] }, env, {
    connect: (address, settings) => ({
      unary: (path, request, limits) =>
        address === working
          ? wire.connect('127.0.0.1:9095', settings).unary(path, request, limits)
          : new Promise((_, reject) =>
              env.timers.after(limits.timeoutMs, () => reject(new RpcError({ code, message: '' }))),
            ),
    }),
  });
  channels.learn(['a', 'b', 'c'].map((host, at) => ({ nodeId: at + 1, host, port: 1, rack: '' })));
  const works = () => {
    if (options.suspect) channels.health.suspect(options.suspect);
    return run(
      channels.callAny(adminMethods.getCapabilities, {}, { ...options, timeoutMs: 100 }),
    ).then(
      () => true,
      () => false,
    );
  };
  const missed = [];
  for (code of [RpcCode.DEADLINE_EXCEEDED, RpcCode.UNIMPLEMENTED])
    for (const pauseMs of [0, 20_000])
      for (working of addresses.flatMap((one) => addresses.flatMap((next) => [one, next]))) {
        let failures = 0;
        while (failures < addresses.length && !(await works())) {
          failures++;
          await pass(pauseMs);
        }
        if (failures === addresses.length) missed.push({ code, pauseMs, working });
      }
  expect(missed).toEqual([]);
});

test('a call that all brokers refuse sends no other call to a suspected node', async () => {
  const { env, wire, run, pass } = await brokerWorld();
  const asked: string[] = [];
  const refusal = new RpcError({ code: RpcCode.UNAVAILABLE, message: 'not yet' });
  const channels = new BrokerChannels({ bootstrap: ['a:1'] }, env, {
    connect: (address, options) => ({
      unary: (path, request, limits) => {
        if (path === adminMethods.describeCluster.path) return Promise.reject(refusal);
        asked.push(address);
        return wire.connect('127.0.0.1:9095', options).unary(path, request, limits);
      },
    }),
  });
  channels.learn(['a', 'b'].map((host, at) => ({ nodeId: at + 1, host, port: 1, rack: '' })));
  const refused = channels.callAny(adminMethods.describeCluster, {}, READ);
  await pass(5);
  channels.health.suspect(1);
  await run(channels.callAny(adminMethods.getCapabilities, {}, READ));
  await expect(run(refused)).rejects.toThrow('not yet');
  expect(asked).toEqual(['b:1']);
});
