import { expect, test } from 'vitest';
import { APPENDS, KeyStream } from '../../../../src/client/keys/key-stream.ts';

test('a stream that the broker does not read lets go of the items whose calls have ended', () => {
  const turns = [];
  const env = { clock: { monotonicMs: () => 0 }, timers: { nextTurn: (work) => turns.push(work) } };
  const sent = [];
  const channel = { stream: () => ({ send: () => false }) };
  const kind = {
    ...APPENDS,
    method: { path: '', request: { encode: (items) => sent.push(...items) } },
    maxBytes: 5_000,
    maxItems: 1,
    requestOf: (items) => items.map(({ topic }) => topic),
  };
  const stream = new KeyStream(kind, env, { nodeId: 1, channel, name: '', maxMessageBytes: 1e6 });
  const send = (topic) => stream.send({ item: { topic }, bytes: 1_000, isInDoubt: false });
  send('first');
  send('awaited');
  turns.pop()();
  for (let i = 0; i < 100; i++) {
    stream.withdraw(send('ended'));
    expect(stream.hasRoom).toBe(true);
  }
  stream.onDrain();
  stream.onDrain();
  expect(sent).toEqual(['first', 'awaited']);
});

test('the messages of the broker count against silence only while a call waits', () => {
  const env = { clock: { monotonicMs: () => 0 }, timers: { nextTurn() {} } };
  const to = { nodeId: 1, channel: { stream() {} }, name: '', maxMessageBytes: 1e6 };
  const stream = new KeyStream(APPENDS, env, to);
  const isSilentAfterGreeting = () => {
    stream.silence.tick(3_000, 0, 2_000);
    stream.onMessage({ appends: [] });
    return stream.silence.exceeds(2_000);
  };
  const attempt = stream.send({ item: {}, bytes: 1_000, isInDoubt: false });
  expect(isSilentAfterGreeting()).toBe(false);
  stream.withdraw(attempt);
  expect(isSilentAfterGreeting()).toBe(true);
});
