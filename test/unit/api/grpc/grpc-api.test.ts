import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { call } from '../../../../src/base/rpc/method.ts';
import { BrokerWorld } from '../../core/broker/broker-world.ts';
import { makeBatch } from '../../core/log/log-world.ts';
import { ApiWorld } from './api-world.ts';

const patient = { timeoutMs: 60_000 };

/** A broker that has been started again and is not registered yet. */
async function beforeService(): Promise<{ world: BrokerWorld; grpc: ApiWorld }> {
  const world = await BrokerWorld.open();
  await world.createTopic('t');
  world.machine.crash('process');
  world.machine.restart();
  await world.load();
  const grpc = new ApiWorld(world);
  await grpc.listen();
  return { world, grpc };
}

test('calls that come before the broker is in service wait for it', async () => {
  const { world, grpc } = await beforeService();
  const listed = call(grpc.channel, adminMethods.listTopics, {}, patient);
  await world.pass(100);
  await world.run(world.register());
  grpc.api.begin();
  const { topics } = await world.run(listed);
  expect(topics.map(({ name }) => name)).toEqual(['t']);
});

test('streams that come before the broker is in service are told to try again', async () => {
  const { grpc } = await beforeService();
  const producer = grpc.produce();
  producer.send({ 0: makeBatch() });
  await producer.received(2);
  expect(producer.responses).toEqual(['1: t-0 -1 LEADER_NOT_AVAILABLE']);
  const reader = grpc.fetch();
  reader.send({ 0: 0 });
  await reader.received(1);
  expect(reader.partitions[0]!.error).toMatchObject({ name: 'LEADER_NOT_AVAILABLE' });
});

test('after the stop all streams end, and calls and streams that still come are refused', async () => {
  const grpc = await ApiWorld.open();
  const early = [grpc.produce(), grpc.fetch()];
  await grpc.world.pass(10);
  grpc.api.stop();
  const late = [grpc.produce(), grpc.fetch()];
  for (const client of [...early, ...late]) {
    expect(await client.closed()).toMatch(/^BROKER_STOPPING/);
  }
  await expect(grpc.call(adminMethods.listTopics, {})).rejects.toThrow(
    'the broker is shutting down',
  );
});

test('a stop before the broker is in service refuses the calls that wait', async () => {
  const world = await BrokerWorld.open();
  const grpc = new ApiWorld(world);
  await grpc.listen();
  const listed = call(grpc.channel, adminMethods.listTopics, {}, patient);
  await world.pass(10);
  grpc.api.stop();
  await expect(world.run(listed)).rejects.toThrow('the broker is shutting down');
});

test('a second stop does nothing', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  await client.received(1);
  grpc.api.stop();
  grpc.api.stop();
  expect(await client.closed()).toMatch(/^BROKER_STOPPING/);
  expect(grpc.unexpected).toEqual([]);
});
