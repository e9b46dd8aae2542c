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
