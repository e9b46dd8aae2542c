import { expect, test } from 'vitest';
import { APPENDS, KeyStream } from '../../../../src/client/keys/key-stream.ts';

const linkTo = (channel) => ({ nodeId: 1, channel, name: '', onClosed() {} });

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
  const stream = new KeyStream(linkTo(channel), kind, env, 1e6);
  const send = (topic) => stream.send({ item: { topic }, bytes: 1_000, isInDoubt: false });
  send('first');
  send('awaited');
  turns.pop()();
  for (let i = 0; i < 100; i++) {
    stream.withdraw(send('ended'));
    expect(stream.hasCapacity).toBe(true);
  }
  stream.onDrain();
  stream.onDrain();
  expect(sent).toEqual(['first', 'awaited']);
});

test('the messages of the broker count against silence only while a call waits', () => {
  const env = { clock: { monotonicMs: () => 0 }, timers: { nextTurn() {} } };
  const stream = new KeyStream(linkTo({ stream() {} }), APPENDS, env, 1e6);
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

test('an item whose call has ended counts until it is answered, left out or cut off', () => {
  const turns = [];
  const env = { clock: { monotonicMs: () => 0 }, timers: { nextTurn: (work) => turns.push(work) } };
  const kind = { ...APPENDS, method: { path: '', request: { encode() {} } } };
  const channel = { stream: () => ({ send: () => true, fail() {} }) };
  const counts = [0];
  const stream = new KeyStream(linkTo(channel), kind, env, 1e6, (growth) =>
    counts.push(counts.at(-1) + growth),
  );
  const send = (bytes) => stream.send({ item: {}, bytes, isInDoubt: false });
  const [answered, cutOff, awaited] = [send(100), send(20), send(500)];
  turns.pop()();
  for (const attempt of [answered, cutOff, cutOff, send(3)]) stream.withdraw(attempt);
  turns.pop()();
  stream.onMessage({ appends: [answered, awaited].map(({ call }) => call.item) });
  stream.abandon('over');
  expect(counts).toEqual([0, 100, 120, 123, 120, 20, 0]);
});

test('after refusals a stream sends as many items as the broker has taken, and slowly more', () => {
  const [turns, sent] = [[], []];
  const env = { clock: { monotonicMs: () => 0 }, timers: { nextTurn: (work) => turns.push(work) } };
  const request = { encode: ({ appends }) => sent.push(...appends) };
  const link = linkTo({ stream: () => ({ send: () => true }) });
  const stream = new KeyStream(link, { ...APPENDS, method: { path: '', request } }, env, 1e6);
  const sendMany = () => {
    for (let i = 0; i < 1_000; i++) stream.send({ item: {}, bytes: 1, isInDoubt: false });
    turns.pop()();
  };
  sendMany();
  const error = { name: 'BROKER_OVERLOADED' };
  stream.onMessage({ appends: sent.splice(80).map((item) => ({ ...item, error })) });
  stream.onMessage({ appends: sent.splice(0) });
  sendMany();
  expect(sent).toHaveLength(90);
});
