import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { BrokerChannels } from '../../../../src/client/cluster/broker-channels.ts';
import { ProducerIds } from '../../../../src/client/producer/producer-ids.ts';
import { brokerWorld } from '../../../support/client-world.ts';

async function setUp() {
  const world = await brokerWorld();
  const { cluster, env, wire, scheduler } = world;
  const settings = { bootstrap: cluster.addresses, tls: undefined };
  const channels = new BrokerChannels(settings, env, wire);
  let changes = 0;
  const ids = new ProducerIds(1000, env, channels, () => changes++);
  const changed = async (count: number) => scheduler.run(() => changes >= count);
  return { ...world, ids, changed };
}

test('one id is got, however often it is asked for', async () => {
  const { ids, changed, wire } = await setUp();
  ids.ask();
  ids.ask();
  await changed(1);
  ids.ask();
  expect(ids.current).toEqual({ id: expect.any(Number), epoch: 0 });
  expect(wire.calls).toEqual(['AllocateProducerId']);
});

test('an id that is used up is replaced by another', async () => {
  const { ids, changed } = await setUp();
  ids.ask();
  await changed(1);
  const used = ids.current!;
  ids.retire(used);
  expect(ids.current).toBeUndefined();
  ids.ask();
  await changed(2);
  expect(ids.current?.id).toBe(used.id + 1);
});

test('after a failure the error is told, and a pause is kept before the next call', async () => {
  const { ids, changed, scheduler, wire } = await setUp();
  wire.onCall = () => {
    throw new ApiError(Errors.CLUSTER_AUTHORIZATION_FAILED);
  };
  ids.ask();
  await changed(1);
  expect(ids.error?.code).toBe('CLUSTER_AUTHORIZATION_FAILED');
  ids.ask();
  expect(wire.calls).toHaveLength(1);
  expect(ids.askAtMs).toBeGreaterThan(scheduler.nowMs);
  await scheduler.run(ids.askAtMs + 1);
  wire.onCall = () => {};
  ids.ask();
  await changed(2);
  expect(ids.error).toBeUndefined();
  expect(ids.current).toBeDefined();
});
