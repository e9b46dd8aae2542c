import { expect, test } from 'vitest';
import { RpcCode, RpcError } from '../../../src/base/rpc/transport.ts';
import { errorText } from '../../../src/client/error-text.ts';
import { errorOfCall } from '../../../src/client/errors.ts';
import { connect } from '../../../src/client/main.ts';
import { startCluster } from '../../../src/testing/main.ts';
import { varveAtBroker } from './at-broker.ts';
import { varve } from './run-varve.ts';

const { run } = await varveAtBroker();
await run(['topic', 'create', 'plain']);
await run(['events', 'create', 'store']);

test.each([
  ['group describe nope', 'there is no group "nope"'],
  ['group delete nope', 'there is no group "nope"'],
  ['topic describe nope', 'there is no topic "nope"'],
  ['topic alter nope --config retention.ms=5', 'there is no topic "nope"'],
  ['topic create plain', 'topic "plain" exists'],
  ['topic create x --config no=1', 'topic x: "no": a topic has no such setting'],
  [
    'topic alter store --partitions 2',
    'topic "store" cannot get more partitions: it has key.index, and its keys would move away from their records',
  ],
  ['partition recreate plain 0', 'plain-0 is not lost: broker 1 leads it'],
  ['partition recreate nope 0', 'there is no topic "nope"'],
  ['partition recreate plain 7', 'topic plain has partitions 0 to 0, not 7'],
])('varve %s names no call, and says each thing once', async (line, text) => {
  expect((await run(line.split(' '))).stderr).toBe(`varve: ${text}\n`);
});

test('a broker that stops during a command is named once, and no call is', async () => {
  await using cluster = await startCluster({ nodes: 1, topics: { plain: 1 } });
  const [address] = cluster.addresses;
  const variables = { VARVE_BROKERS: address };
  for (const line of ['topic list', 'group describe g', 'produce plain --timeout 1s']) {
    const { stderr } = await varve(line.split(' '), {
      variables,
      input: 'a\n',
      async connect(options) {
        await cluster.restart(1);
        const client = await connect({ ...options, requestTimeoutMs: 500 });
        await cluster.kill(1);
        return client;
      },
    });
    expect(stderr).toContain(`the broker at ${address} does not answer: `);
    expect(stderr.split(address)).toHaveLength(2);
    expect(stderr).not.toMatch(/[a-z][A-Z]\w+ at /);
  }
  const { stderr } = await varve(['topic', 'list'], { variables, connect });
  expect(stderr.split(address)).toHaveLength(2);
});

test('a refusal counts for more than the time-out of its last repeat, also within another error', () => {
  const late = new RpcError({
    code: RpcCode.DEADLINE_EXCEEDED,
    message: 'no answer within 0.02 s',
  });
  const cause = errorOfCall(late, {
    name: 'FindCoordinator',
    broker: 'a:1',
    refusal: '"g$&" has no leader',
  });
  const error = new Error(`line 1: ${cause.message}; try again`, { cause });
  expect(errorText(error)).toBe('line 1: "g$&" has no leader; try again');
});

test('what the user has typed stays as it is', () => {
  const message = 'menu has no key "GreenTea at home: hot"';
  expect(errorText(new Error(message))).toBe(message);
});
