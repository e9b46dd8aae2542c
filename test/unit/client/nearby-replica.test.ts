import { expect, test } from 'vitest';
import { fetchMethod } from '../../../src/base/rpc/api/log-service.ts';
import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { Recorder } from '../base/rpc/transport-world.ts';

const IDS = [1, 2, 3];
const RACKS = { 1: 'a', 2: 'b', 3: 'c' };

/**
 * Three nodes, each in a rack of its own, with a topic, and a producer that is cut off from nobody.
 */
async function racked(seed, selector = 'RackAwareReplicaSelector') {
  const cluster = new ServerCluster(seed, IDS);
  const settingsOf = (id) => ({
    'broker.rack': RACKS[id],
    'replica.selector.class': selector,
    'replica.lag.time.max.ms': '1000',
  });
  await cluster.run(Promise.all(IDS.map((id) => cluster.start(id, settingsOf(id)))));
  const { env, incarnation } = cluster.clients;
  const brokers = IDS.map((id) => `${hostOf(id)}:9095`);
  const clientOn = (host) => {
    const transport = cluster.wires.endOf(host, incarnation, env.timers);
    return cluster.run(openClient({ brokers }, { env, transport }));
  };
  const writing = await clientOn('writer');
  const admin = writing.admin();
  await cluster.run(admin.createTopics([{ name: 't', partitionCount: 1, replicationFactor: 3 }]));
  const producer = writing.producer({ value: 'string' });
  const send = (value) => cluster.run(producer.send({ topic: 't', value }));
  const partition = async () => (await cluster.run(admin.describeTopic('t'))).partitions[0];
  const { leaderId } = await partition();
  const others = IDS.filter((id) => id !== leaderId);
  const reading = await clientOn('reader');
  const read = (options) => {
    const values = [];
    const consumer = reading.consumer({
      topics: ['t'],
      from: 'earliest',
      value: 'string',
      ...options,
    });
    const ended = (async () => {
      for await (const { value } of consumer) values.push(value);
    })();
    ended.catch(() => {});
    const until = (count) => cluster.scheduler.run(() => values.length >= count);
    return { values, until, consumer };
  };
  return { cluster, settingsOf, send, partition, leaderId, others, read };
}

test('a consumer reads from the follower in its rack, and from the leader when that is gone', async () => {
  const { cluster, settingsOf, send, leaderId, others, read } = await racked(31);
  const [near] = others;
  await send('1');
  const { values, until } = read({ rack: RACKS[near] });
  await until(1);
  cluster.wires.cut('reader', hostOf(leaderId));
  await send('2');
  await until(2);
  await send('3');
  await until(3);

  cluster.wires.mend();
  cluster.crash(near);
  await send('4');
  await until(4);
  await cluster.run(cluster.start(near, settingsOf(near)));
  await send('5');
  await until(5);
  expect(values).toEqual(['1', '2', '3', '4', '5']);
});

test('a follower that is not in sync sends its readers back', async () => {
  const { cluster, send, partition, leaderId, others, read } = await racked(32);
  // A leader that is cut off from the controller would be fenced itself.
  const controller = await cluster.controller(1);
  const near = others.find((id) => id !== controller);
  await send('1');
  const { values, until } = read({ rack: RACKS[near] });
  await until(1);
  cluster.wires.cut(hostOf(near), hostOf(leaderId));
  await send('2');
  await until(2);
  expect((await partition()).isrIds).not.toContain(near);
  expect(values).toEqual(['1', '2']);
});

test('a follower tells a reader of lost records, if it has others in their place', async () => {
  const { cluster, send, partition, leaderId, others } = await racked(36);
  await send('1');
  cluster.crash(leaderId);
  for (const value of ['2', '3', '4']) await send(value);
  await cluster.pass(1_000);
  const now = await partition();
  const follower = others.find((id) => id !== now.leaderId);
  const firstResponse = async (lastEpoch) => {
    const reader = new Recorder();
    const channel = cluster.transport.connect(`${hostOf(follower)}:9095`, { maxMessageBytes: 1e6 });
    const empty = fetchMethod.request.decode(new Uint8Array());
    const place = { topic: 't', partition: 0, topicId: new Uint8Array(), leaderEpoch: -1 };
    const positions = [{ ...place, offset: 3, lastEpoch, clientRack: RACKS[follower] }];
    const request = { ...empty, correlationId: 1, creditBytes: 1e5, positions };
    channel.stream(fetchMethod.path, reader).send(fetchMethod.request.encode(request));
    await cluster.pass(100);
    return fetchMethod.response.decode(reader.messages[0]).partitions[0];
  };
  // This reader claims three records of the first leader, of which the log has kept one.
  expect(await firstResponse(0)).toMatchObject({ resumeOffset: 1 });
  expect((await firstResponse(now.leaderEpoch)).error).toBeUndefined();
});

test('without the setting, or without a rack, the leader serves', async () => {
  for (const [seed, selector, options] of [
    [33, 'leader', { rack: 'all' }],
    [34, 'RackAwareReplicaSelector', {}],
    [35, 'RackAwareReplicaSelector', { rack: 'none there' }],
  ]) {
    const { cluster, send, leaderId, others, read } = await racked(seed, selector);
    const given = options.rack === 'all' ? { rack: RACKS[others[0]] } : options;
    await send('1');
    const { until } = read(given);
    await until(1);
    for (const id of others) cluster.wires.cut('reader', hostOf(id));
    await send('2');
    await until(2);
    cluster.wires.mend();
    cluster.wires.cut('reader', hostOf(leaderId));
    const late = read(given);
    await cluster.pass(3_000);
    expect(late.values).toEqual([]);
  }
});
