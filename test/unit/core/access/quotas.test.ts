import { expect, test } from 'vitest';
import { Quotas } from '../../../../src/core/access/quotas.ts';
import { noAccess, replayAccess } from '../../../../src/core/metadata/access.ts';

const KEY = 'producer_byte_rate';
const imageOf = (quotas, key = KEY) =>
  quotas.reduce(
    (image, [entity, rate]) =>
      replayAccess(image, { type: 'quota', entity, rates: { [key]: rate } }),
    noAccess,
  );
const client = (user: string, clientId = 'c', host = '10.0.0.1') => ({
  principal: `User:${user}`,
  clientId,
  host,
});

test('the most specific quota counts, in the order of Kafka', () => {
  const order = [
    ...[{ user: 'ann', clientId: 'c' }, { user: 'ann', clientId: '' }, { user: 'ann' }],
    ...[{ user: '', clientId: 'c' }, { user: '', clientId: '' }, { user: '' }],
    ...[{ clientId: 'c' }, { clientId: '' }],
  ];
  order.forEach((_, first) => {
    const image = imageOf(order.slice(first).map((entity, at) => [entity, 1000 * (at + 1)]));
    expect(new Quotas().charge(image, client('ann'), KEY, 3000, 0)).toBe(2000);
  });
});

test('a client that waits as it is told stays at its rate', () => {
  const [quotas, image] = [new Quotas(), imageOf([[{ user: 'ann' }, 1e6]])];
  let [nowMs, bytes] = [0, 0];
  for (; nowMs < 100_000; bytes += 70_000)
    nowMs += quotas.charge(image, client('ann'), KEY, 70_000, nowMs);
  expect(bytes / 100e6).toBeCloseTo(1.01, 2);
});

test('a pause saves up one second at most', () => {
  const [quotas, image] = [new Quotas(), imageOf([[{ user: 'ann' }, 1000]])];
  quotas.charge(image, client('ann'), KEY, 0, 0);
  expect(quotas.charge(image, client('ann'), KEY, 2000, 3_600_000)).toBe(1000);
});

test('other client ids do not get a user past its quota, and a default is for each user alone', () => {
  const [quotas, image] = [new Quotas(), imageOf([[{ user: '' }, 1000]])];
  const waits = [client('ann', 'x'), client('ann', 'y'), client('bob')].map((each) =>
    quotas.charge(image, each, KEY, 1000, 0),
  );
  expect(waits).toEqual([0, 1000, 0]);
});

test('an address has one bucket in all its spellings', () => {
  const key = 'connection_creation_rate';
  const [quotas, image] = [new Quotas(), imageOf([[{ ip: '10.0.0.1' }, 1]], key)];
  const waits = ['10.0.0.1', '::ffff:10.0.0.1', '10.0.0.2'].map((host) =>
    quotas.charge(image, client('', '', host), key, 1, 0),
  );
  expect(waits).toEqual([0, 1000, 0]);
});

test('a flood of client ids does not wipe the debt of a client that goes on sending', () => {
  const [quotas, image] = [new Quotas(), imageOf([[{ clientId: '' }, 1000]])];
  quotas.charge(image, client('ann'), KEY, 5000, 0);
  for (let id = 0; id < 120_000; id++)
    quotas.charge(image, client('ann', id % 40_000 ? `${id}` : 'c'), KEY, 0, 0);
  expect(quotas.charge(image, client('ann'), KEY, 0, 0)).toBe(4000);
});
