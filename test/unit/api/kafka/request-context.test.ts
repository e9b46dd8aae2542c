import { expect, test } from 'vitest';
import { apiNamed, requestFrame } from '../../../support/kafka-requests.ts';
import { ConnectionWorld } from './connection-world.ts';

test('a change learns that its client has gone', async () => {
  const world = await ConnectionWorld.open();
  const signals = [];
  // A controller that is not found.
  world.world.controller.deleteTopics = (_, __, { signal }) => {
    signals.push(signal);
    return new Promise(() => {});
  };
  const request = {
    topics: [{ name: 't', topicId: new Uint8Array(16) }],
    topicNames: [],
    timeoutMs: 1000,
  };
  await world.send(requestFrame(apiNamed('DeleteTopics'), 6, 1, request));
  expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
  world.connection.closed();
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
});
