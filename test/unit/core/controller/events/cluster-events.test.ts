import { expect, test } from 'vitest';
import { changesText, headlineOf } from '../../../../../src/base/model/event-text.ts';
import { adminMethods } from '../../../../../src/base/rpc/api/services.ts';
import { openClient } from '../../../../../src/client/client.ts';
import { EventLog } from '../../../../../src/core/controller/events/event-log.ts';
import { eventsOf } from '../../../../../src/core/controller/events/events-of.ts';
import { alterableSettings } from '../../../../../src/core/controller/settings/alter-broker-configs.ts';
import { topicLogSettings } from '../../../../../src/core/log/topic-config.ts';
import { emptyImage } from '../../../../../src/core/metadata/image.ts';
import { type LogLine, recordingLogger } from '../../../../support/recording-logger.ts';
import { securedWorld } from '../../../../support/secured-world.ts';
import { hostOf, ServerCluster } from '../../../../support/server-cluster.ts';

async function world() {
  const cluster = await ServerCluster.started(1);
  const { env } = cluster.clients;
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const client = await cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  const admin = client.admin();
  await cluster.run(
    admin.createTopic({ name: 't', partitionCount: 3, configs: { 'retention.ms': '1d' } }),
  );
  const controller = await cluster.controller(1);
  const others = [1, 2, 3].filter((id) => id !== controller);
  /** In the logs of all nodes. */
  const logged = (message: string) =>
    [...cluster.nodes.values()].flatMap(({ log }) =>
      log.filter((line) => line.message === message).map(({ fields }) => fields),
    );
  const eventsAt = async (id: number) =>
    (await cluster.call(id, adminMethods.listClusterEvents, {})).events;
  return { cluster, admin, controller, others, logged, eventsAt };
}

test('one node logs a fence and its moved leaders, once and with the reason', async () => {
  const { cluster, admin, others, logged } = await world();
  await cluster.run(admin.createTopic({ name: 'deleted', partitionCount: 3 }));
  await cluster.run(admin.deleteTopic('deleted'));
  cluster.crash(others[0]);
  await cluster.pass(10_000);
  const reason = `broker ${others[0]}: the process has ended, as its peer port refuses connections`;
  expect(logged('a broker was fenced')).toEqual([{ broker: `${others[0]}`, reason }]);
  expect(logged('partitions have new leaders')).toEqual([
    { count: 1, changes: [expect.stringMatching(`^t-\\d: ${others[0]} -> \\d$`)], reason },
  ]);
});

test('added partitions and the reset of a queue are logged with who asked', async () => {
  const { cluster, admin, logged } = await world();
  await cluster.run(admin.createTopic({ name: 'u', partitionCount: 1 }));
  await cluster.run(admin.createQueue('q', { topics: ['t'], from: 'latest' }));
  await cluster.run(admin.createQueue('q', { topics: ['t', 'u'], from: 'latest' }));
  await cluster.run(
    admin.resetQueue('q', { topics: [{ topic: 't', partition: 1 }], to: 'earliest' }),
  );
  await cluster.run(admin.createPartitions([{ name: 'u', totalCount: 4 }], { force: true }));
  const reason = expect.stringMatching(/^User:ANONYMOUS .*asked for it$/);
  expect(logged('partitions were added to a topic')).toEqual([
    { topic: 'u', changes: ['partitions: 1 -> 4'], reason },
  ]);
  expect(logged('a queue was reset')).toEqual([{ queue: 'q', changes: ['t-1: 0'], reason }]);
  const events = await cluster.run(admin.listClusterEvents());
  expect(events.slice(-2).map(headlineOf)).toEqual([
    'queue q was reset',
    'topic u got more partitions',
  ]);
});

test('a power cut and an orderly stop have reasons of their own', async () => {
  const { cluster, others, logged } = await world();
  await cluster.stop(others[0]);
  await cluster.run(cluster.start(others[0]));
  cluster.node(others[1]).machine.crash('power');
  await cluster.pass(10_000);
  expect(logged('a broker was fenced').map(({ reason }) => reason)).toEqual([
    `broker ${others[0]} is being stopped`,
    `broker ${others[1]}: no heartbeat for 1500 ms (broker.session.timeout.ms)`,
  ]);
});

test('a changed setting names its old value and who asked, and a check or a new topic logs nothing', async () => {
  const { cluster, admin, logged } = await world();
  const change = [{ name: 't', set: { 'retention.ms': '7' } }];
  await cluster.run(admin.alterConfigs(change, { validateOnly: true }));
  expect(logged('settings of a topic were changed')).toEqual([]);
  await cluster.run(admin.alterConfigs(change));
  await cluster.run(admin.alterConfigs(change));
  await cluster.run(admin.alterBrokerConfigs({ set: { 'log.retention.ms': '1000' } }));
  const reason = expect.stringMatching(/^User:ANONYMOUS.* asked for it$/);
  expect(logged('settings of a topic were changed')).toEqual([
    { topic: 't', changes: ['retention.ms: 86400000 -> 7'], reason },
  ]);
  expect(logged('settings of brokers were changed')).toMatchObject([
    { changes: ['log.retention.ms: unset -> 1000'], reason },
  ]);
});

test('the events outlive the controller, the majority and a restart', async () => {
  const { cluster, admin, controller, others, eventsAt } = await world();
  await cluster.run(admin.alterConfigs([{ name: 't', unset: ['retention.ms'] }]));
  await cluster.pass(2_000);
  cluster.crash(controller);
  await cluster.pass(10_000);
  const events = await eventsAt(others[0]);
  expect(events.slice(-3).map(headlineOf)).toEqual([
    'settings of topic t changed',
    `broker ${controller} was fenced`,
    '1 partition got a new leader',
  ]);
  await cluster.run(cluster.start(controller));
  await cluster.pass(2_000);
  for (const id of others) cluster.crash(id);
  await cluster.pass(10_000);
  expect((await eventsAt(controller)).slice(0, events.length)).toEqual(events);
});

test('10,000 leaders that move in as many entries, or in one, make a few short lines', () => {
  const partitions = Array.from({ length: 10_000 }, () => ({ leader: 1 }));
  const image = { ...emptyImage, topics: emptyImage.topics.set('id', { name: 't', partitions }) };
  const records = partitions.map((_, index) => ({
    type: 'partition-change',
    topicId: 'id',
    index,
    leader: 2,
  }));
  const lines: LogLine[] = [];
  let nowMs = 0;
  const log = new EventLog(
    { monotonicMs: () => nowMs, wallMs: () => nowMs },
    recordingLogger(lines),
  );
  for (const record of records) log.record(++nowMs, eventsOf(image, [record]), 'one by one');
  log.record(++nowMs, eventsOf(image, records), 'at once');
  nowMs += 5_000;
  const events = log.after(0);
  expect(lines.map(({ fields }) => fields.count)).toEqual([1, 4_999, 1, 4_999, 10_000]);
  expect(changesText(events.at(-1))).toMatch(/^t-0: 1 -> 2, .* t-9: 1 -> 2 and 9,990 more$/);
  expect(JSON.stringify(lines).length).toBeLessThan(2_000);
  expect(log.after(events[1].id)).toEqual(events.slice(2));
  for (let at = 0; at < 500; at++) log.record(++nowMs, eventsOf(image, [records[0]]), `${at}`);
  expect(log.after(0)).toHaveLength(200);
});

test('a request for thousands of topics names ten, and counts the rest', () => {
  const ids = Array.from({ length: 3_000 }, (_, at) => `t${at}`);
  const topics = ids.reduce(
    (all, name) => all.set(name, { name, configs: new Map() }),
    emptyImage.topics,
  );
  const records = ids.map((topicId) => ({
    type: 'topic-config',
    topicId,
    key: 'k',
    value: 'v'.repeat(5_000),
  }));
  const events = eventsOf({ ...emptyImage, topics }, records);
  expect(events.map(headlineOf).slice(9)).toEqual([
    'settings of topic t9 changed',
    'settings of 2,990 more topics changed',
  ]);
  expect(events[0].changes[0].after).toHaveLength(201);
});

test('no setting that an event can name is secret', () => {
  const all = Object.values({ ...alterableSettings, ...topicLogSettings });
  expect(all.filter(({ isSecret }) => isSecret)).toEqual([]);
});

test('a caller sees only the events and replicas of what it may see, and no user or password', async () => {
  const secured = await securedWorld({ nodes: 3 });
  const { run, admin } = secured;
  for (const name of ['open', 'secret']) {
    await run(admin.createTopic({ name, partitionCount: 3 }));
    await run(admin.alterConfigs([{ name, set: { 'retention.ms': '1000' } }]));
    for (const { partition, replicaIds } of (await run(admin.describeTopic(name))).partitions)
      await run(
        admin.reassignPartitions({
          partitions: [{ topic: name, partition, replicaIds: replicaIds.toReversed() }],
        }),
      );
  }
  await run(admin.electLeaders());
  await run(admin.alterBrokerConfigs({ set: { 'log.retention.ms': '1d' } }));
  await run(admin.createUser('secret-user', 'secret-password'));
  const ann = (
    await secured.user(
      'ann',
      { operation: 'Describe', cluster: true },
      { operation: 'Describe', topic: 'open' },
      { operation: 'DescribeConfigs', topic: 'open' },
    )
  ).admin();
  await secured.pass(6_000);
  const all = JSON.stringify(await run(admin.listClusterEvents()));
  expect(all).toMatch(/"secret-0"/);
  expect(all).not.toMatch(/secret-user|secret-password/);
  const seen = JSON.stringify([
    await run(ann.listClusterEvents()),
    await run(ann.describeBroker(1, { withReplicas: true })),
  ]);
  expect(seen).toMatch(/"subject":"open".*"open-0".*"topic":"open"/);
  expect(seen).not.toMatch(/secret|log\.retention/);
});

test('an event names the partitions of users before those of internal topics', () => {
  const partitions = Array.from({ length: 50 }, () => ({ leader: 1 }));
  const topics = emptyImage.topics
    .set('a', { name: '__consumer_offsets', partitions })
    .set('b', { name: 'orders', partitions: partitions.slice(0, 1) });
  const change = (topicId, index) => ({ type: 'partition-change', topicId, index, leader: 2 });
  const records = [...partitions.map((_, index) => change('a', index)), change('b', 0)];
  const [event] = eventsOf({ ...emptyImage, topics }, records);
  expect(changesText(event)).toMatch(/^orders-0: 1 -> 2, __consumer_offsets-0: .* and 41 more$/);
});
