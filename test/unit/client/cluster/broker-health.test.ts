import { expect, test } from 'vitest';
import { BrokerHealth } from '../../../../src/client/cluster/broker-health.ts';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';

const names = ['a', 'b', 'c'];
const setUp = () =>
  new BrokerHealth(['alias'], { names, nameOf: (id) => names[id - 1] }, new SimulatedRandom(1));

/** Fails a stream to broker 1 as soon as it may be opened. Returns the backoff. */
function failNext(health: BrokerHealth, wasEstablished = false) {
  const nowMs = Math.max(0, health.reconnectAtMs(1));
  return Math.round(health.streamFailed(1, nowMs, wasEstablished) - nowMs);
}

test('a node that was not lost is tried at once', () => {
  expect(setUp().reconnectAtMs(1)).toBeLessThan(0);
});

test('the pauses before a node is tried again grow, to half a second at most', () => {
  const health = setUp();
  const pauses = [...Array(12)].map(() => failNext(health));
  expect(pauses[0]).toBeLessThanOrEqual(50);
  expect(pauses[4]).toBeGreaterThan(pauses[0]!);
  for (const pause of pauses.slice(6)) expect(pause).toBeGreaterThanOrEqual(250);
  expect(Math.max(...pauses)).toBeLessThanOrEqual(500);
});

test.each([1, 8])('node %i has a backoff of its own, with or without an address', (nodeId) => {
  const health = setUp();
  const atMs = health.streamFailed(nodeId, 500);
  expect(health.reconnectAtMs(nodeId)).toBe(atMs);
  expect(health.reconnectAtMs(nodeId + 1)).toBeLessThan(0);
});

test('once a node has spoken its next loss is the first again', () => {
  const health = setUp();
  for (let i = 0; i < 10; i++) failNext(health);
  expect(failNext(health, true)).toBeLessThanOrEqual(50);
});

test('streams that fail together count once', () => {
  const health = setUp();
  for (let i = 0; i < 100; i++) health.streamFailed(1, 0);
  expect(health.reconnectAtMs(1)).toBeLessThanOrEqual(50);
});

test('a suspect that has responded under an alias comes last again', () => {
  const health = setUp();
  health.suspect(1);
  for (const address of ['b', 'c']) health.failed(address);
  health.responded('alias');
  health.suspect(1);
  expect(health.healthyFirst()).toEqual(['b', 'c', 'alias', 'a']);
});

test('rotation reaches brokers that have failed, although a stale one keeps responding', () => {
  const health = setUp();
  for (const address of ['b', 'c']) health.failed(address);
  const asked = [...Array(4)].map(() => {
    const [address] = health.leastRecentFirst();
    health.responded(address);
    return address;
  });
  expect(asked).toEqual(['a', 'alias', 'b', 'c']);
});
