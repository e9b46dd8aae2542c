import '../../../../src/api/gateway/gateway.ts';
import { beforeAll, expect, test } from 'vitest';
import { keyMethods } from '../../../../src/base/rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../../../src/base/rpc/api/log-service.ts';
import { workMethod } from '../../../../src/base/rpc/api/queue-service.ts';
import { recordMethods } from '../../../../src/base/rpc/api/record-service.ts';
import {
  listSchedulesMethod,
  scheduleMethod,
} from '../../../../src/base/rpc/api/schedule-service.ts';
import {
  adminMethods,
  backupMethods,
  copyMethods,
  groupMethods,
  jobMethods,
  transactionMethods,
  watchMethods,
} from '../../../../src/base/rpc/api/services.ts';
import { errorOfRpcStatus } from '../../../../src/base/rpc/error-message.ts';
import type { Method } from '../../../../src/base/rpc/method.ts';
import {
  RpcCode,
  type RpcError,
  type RpcStatus,
  type ServerHandlers,
} from '../../../../src/base/rpc/transport.ts';
import { basic, type SecuredWorld, securedWorld } from '../../../support/secured-world.ts';
import { ApiWorld } from './api-world.ts';

/**
 * Walks every method as a stranger and as a user without rights. All that exists has `secret` in
 * its name.
 */

const namesWith = (word: string) => ({
  topic: `${word}-topic`,
  table: `${word}-table`,
  group: `${word}-group`,
  queue: `${word}-queue`,
  user: `${word}-user`,
  id: `${word}-id`,
});
type Names = ReturnType<typeof namesWith>;

/** `open` is answered without an error. Otherwise the resource whose right is missing. */
type Outcome = 'open' | 'TOPIC' | 'GROUP' | 'CLUSTER' | 'TRANSACTIONAL_ID';
type Row = readonly [Method<never, unknown>, Outcome, ((names: Names) => object)?];

const NONE = new Uint8Array(0);
const key = Buffer.from('k');
const at = (topic: string) => ({ topic, partition: 0 });
const acl = (name: string, user: string) => ({
  principal: `User:${user}`,
  host: '*',
  permission: 'allow',
  operation: 'Read',
  resource: 'topic',
  name,
  pattern: 'literal',
});
const record = { key, value: key, headers: [], offset: 0, timestampMs: 0 };
const ofKey = (topic: string) => ({ correlationId: 1, ...at(topic), topicId: '' });
const keyRead = { key, backwards: false, limit: 0, stale: false, appendId: '' };
const commit = (topic: string) => ({ ...at(topic), offset: 0, metadata: '' });
const node = () => ({ nodeId: 1 });
const a = adminMethods;
const t = transactionMethods;
const producer = { producerId: 0, producerEpoch: 0 };
const ofId = (n: Names) => ({ transactionalId: n.id, producer });

const rows: readonly Row[] = [
  [a.getCapabilities, 'open'],
  [a.describeCluster, 'open'],
  [a.describeCluster, 'open', () => ({ confirmed: true })],
  [a.describeBroker, 'CLUSTER', () => ({ withReplicas: true })],
  [a.listClusterEvents, 'CLUSTER'],
  [a.describeCaller, 'open'],
  [a.listTopics, 'open'],
  [a.describeTopics, 'open'],
  [a.describeTopics, 'TOPIC', (n) => ({ names: [n.topic, n.table] })],
  [
    a.createTopics,
    'TOPIC',
    (n) => ({ topics: [{ name: n.topic, partitionCount: 1, replicationFactor: 1, configs: {} }] }),
  ],
  [a.deleteTopics, 'TOPIC', (n) => ({ names: [n.topic] })],
  [a.deleteTopics, 'TOPIC', (n) => ({ names: [n.topic], purge: true })],
  [a.listDeletedTopics, 'open'],
  [a.undeleteTopic, 'TOPIC', (n) => ({ name: `${n.topic}-deleted` })],
  [a.purgeTopics, 'TOPIC', (n) => ({ topics: [{ name: `${n.topic}-deleted`, topicId: '' }] })],
  [a.createPartitions, 'TOPIC', (n) => ({ topics: [{ name: n.topic, totalCount: 5 }] })],
  [a.describeConfigs, 'TOPIC', (n) => ({ topics: [n.topic] })],
  [
    a.alterConfigs,
    'TOPIC',
    (n) => ({ topics: [{ name: n.topic, set: { 'retention.ms': '1' }, unset: [] }] }),
  ],
  [a.describeBrokerConfigs, 'CLUSTER'],
  [a.alterBrokerConfigs, 'CLUSTER', () => ({ set: { 'access.mode': 'off' } })],
  [a.listOffsets, 'TOPIC', (n) => ({ partitions: [{ ...at(n.topic), topicId: '' }] })],
  [a.deleteRecords, 'TOPIC', (n) => ({ partitions: [{ ...at(n.topic), beforeOffset: 1 }] })],
  [a.allocateProducerId, 'CLUSTER'],
  [a.describeQuorum, 'CLUSTER'],
  [a.addVoter, 'CLUSTER', node],
  [a.removeVoter, 'CLUSTER', node],
  [a.transferLeadership, 'CLUSTER', node],
  [a.replaceBroker, 'CLUSTER', node],
  [a.unregisterBroker, 'CLUSTER', node],
  [a.beginPartitionAnew, 'CLUSTER', (n) => at(n.topic)],
  [a.listBrokerProblems, 'open'],
  [a.refillReplica, 'CLUSTER', (n) => at(n.topic)],
  [a.describeTiers, 'open'],
  [a.verifyTier, 'CLUSTER', (n) => at(n.topic)],
  [a.adoptBucket, 'CLUSTER'],
  [a.upgradeCluster, 'CLUSTER'],
  [a.reassignPartitions, 'CLUSTER', (n) => ({ partitions: [{ ...at(n.topic), replicaIds: [1] }] })],
  [a.describeReplicas, 'TOPIC', (n) => ({ partitions: [at(n.topic)] })],
  [a.electLeaders, 'CLUSTER'],
  [a.createQueue, 'GROUP', (n) => ({ name: n.queue, topics: [n.topic], attempts: 1 })],
  [a.alterQueue, 'GROUP', (n) => ({ name: n.queue, paused: true })],
  [a.listDeadLetters, 'GROUP', (n) => ({ name: n.queue })],
  [a.countDeadLetters, 'GROUP', (n) => ({ name: n.queue })],
  [a.redriveDeadLetters, 'GROUP', (n) => ({ name: n.queue, ids: ['0-0-a'] })],
  [a.discardDeadLetters, 'GROUP', (n) => ({ name: n.queue, ids: ['0-0-a'] })],
  [a.deleteQueue, 'GROUP', (n) => ({ name: n.queue })],
  [a.resetQueue, 'GROUP', (n) => ({ name: n.queue, starts: [{ ...at(n.topic), offset: 1 }] })],
  [a.listQueues, 'open'],
  [a.listQueues, 'GROUP', (n) => ({ names: [n.queue] })],
  [a.describeQueue, 'GROUP', (n) => ({ name: n.queue })],
  [a.explainAccess, 'open', (n) => ({ operation: 'Read', resource: 'topic', name: n.topic })],
  [a.explainAccess, 'CLUSTER', (n) => acl(n.topic, n.user)],
  [a.createAcls, 'CLUSTER', (n) => ({ acls: [acl(n.topic, 'nobody')] })],
  [a.deleteAcls, 'CLUSTER', () => ({ filters: [{}] })],
  [a.listAcls, 'CLUSTER'],
  [
    a.alterUsers,
    'CLUSTER',
    (n) => ({ changes: [{ name: n.user, passwords: [], removedMechanisms: [], removeAll: true }] }),
  ],
  [a.listUsers, 'CLUSTER'],
  [
    a.alterQuotas,
    'CLUSTER',
    (n) => ({
      changes: [{ entity: { user: n.user }, rates: [{ key: 'producer_byte_rate', value: 1 }] }],
    }),
  ],
  [a.listQuotas, 'CLUSTER'],
  [a.listRetentionHolds, 'open'],
  [groupMethods.findCoordinator, 'GROUP', (n) => ({ groupId: n.group })],
  [groupMethods.listGroups, 'open'],
  [groupMethods.describeGroup, 'GROUP', (n) => ({ groupId: n.group })],
  [groupMethods.resetOffsets, 'GROUP', (n) => ({ groupId: n.group, offsets: [commit(n.topic)] })],
  [groupMethods.deleteOffsets, 'GROUP', (n) => ({ groupId: n.group, partitions: [at(n.topic)] })],
  [groupMethods.deleteGroup, 'GROUP', (n) => ({ groupId: n.group })],
  [
    groupMethods.join,
    'GROUP',
    (n) => ({
      correlationId: 1,
      commits: [commit(n.topic)],
      membership: {
        groupId: n.group,
        memberId: '',
        memberEpoch: 0,
        instanceId: '',
        clientId: '',
        rack: '',
        topics: [],
        topicPattern: '.*',
        sessionTimeoutMs: 0,
        rebalanceTimeoutMs: 1000,
      },
    }),
  ],
  [
    produceMethod,
    'TOPIC',
    (n) => ({
      correlationId: 1,
      partitions: [{ ...at(n.topic), topicId: NONE, records: NONE, plainRecords: [record] }],
    }),
  ],
  [
    fetchMethod,
    'TOPIC',
    (n) => ({
      correlationId: 1,
      creditBytes: 1e6,
      positions: [{ ...at(n.topic), topicId: NONE, offset: 0, leaderEpoch: -1 }],
    }),
  ],
  [
    keyMethods.append,
    'TOPIC',
    (n) => ({
      appends: [{ ...ofKey(n.table), id: 'x', records: [record], conditions: [], timeoutMs: 0 }],
    }),
  ],
  [
    keyMethods.readKey,
    'TOPIC',
    (n) => ({ reads: [0, 100].map((maxWaitMs) => ({ ...ofKey(n.table), ...keyRead, maxWaitMs })) }),
  ],
  [t.findTransactionCoordinator, 'TRANSACTIONAL_ID', ofId],
  [t.initTransactions, 'TRANSACTIONAL_ID', (n) => ({ ...ofId(n), timeoutMs: 1000 })],
  [
    t.commitTransactionOffsets,
    'TRANSACTIONAL_ID',
    (n) => ({ ...ofId(n), groupId: n.group, offsets: [commit(n.topic)] }),
  ],
  [t.endTransaction, 'TRANSACTIONAL_ID', ofId],
  [t.listTransactions, 'open'],
  [watchMethods.watchMetadata, 'open'],
  [t.describeTransaction, 'TRANSACTIONAL_ID', ofId],
  [t.abortTransaction, 'TRANSACTIONAL_ID', ofId],
  [t.listOpenTransactions, 'open'],
  [t.abortHangingTransaction, 'CLUSTER', (n) => ({ ...at(n.topic), producer })],
  [
    produceMethod,
    'TRANSACTIONAL_ID',
    (n) => ({
      correlationId: 1,
      transactionalId: n.id,
      partitions: [{ ...at(n.topic), topicId: NONE, records: NONE, plainRecords: [record] }],
    }),
  ],
  ...Object.values(backupMethods).map((method): Row => [method, 'CLUSTER']),
  ...Object.values(copyMethods).map(
    (method): Row => [method, 'TOPIC', (n) => ({ place: { ...at(n.table), topicId: '' } })],
  ),
  [recordMethods.send, 'TOPIC', (n) => ({ topic: n.topic })],
  ...[0, 1].map(
    (delayMs): Row => [
      recordMethods.send,
      'TOPIC',
      (n) => ({ topic: n.topic, records: [{ ...record, delayMs, atMs: 0, scheduleId: '' }] }),
    ],
  ),
  [recordMethods.append, 'TOPIC', (n) => ({ topic: n.table, key, values: [key] })],
  [recordMethods.read, 'TOPIC', (n) => ({ topic: n.topic })],
  [recordMethods.read, 'TOPIC', (n) => ({ topic: n.table, key })],
  [recordMethods.consume, 'GROUP', (n) => ({ group: n.group, topics: [n.topic] })],
  [recordMethods.take, 'GROUP', (n) => ({ queue: n.queue })],
  ...Object.values(jobMethods).map(
    (method): Row => [
      method,
      'GROUP',
      (n) => ({ queue: n.queue, place: { queue: n.queue, ...at(n.topic) }, offsets: [0] }),
    ],
  ),
  [workMethod, 'GROUP', (n) => ({ queue: n.queue, capacity: 10 })],
  [listSchedulesMethod, 'TOPIC', (n) => ({ topic: n.topic })],
  [
    scheduleMethod,
    'TOPIC',
    (n) => ({
      topic: n.topic,
      entries: [{ id: 'x', cancel: false, atMs: 0, delayMs: 1, value: key, headers: [] }],
    }),
  ],
];

let world: SecuredWorld;
let handlers: ServerHandlers;

beforeAll(async () => {
  handlers = (await ApiWorld.open()).api.handlers;
  world = await securedWorld();
  const { run, root, admin } = world;
  const n = namesWith('secret');
  await run(admin.createTopic({ name: n.topic, partitionCount: 1 }));
  await run(admin.createTable(n.table));
  await run(admin.createTopic({ name: `${n.topic}-deleted` }));
  await run(admin.deleteTopic(`${n.topic}-deleted`));
  await run(root.producer().send({ topic: n.topic, value: 'secret-value' }));
  await run(root.table(n.table, { value: 'string' }).put('k', 'secret-value'));
  await run(admin.resetGroupOffsets(n.group, [{ topic: n.topic, to: 'latest' }]));
  await run(admin.createQueue(n.queue, { topics: [n.topic] }));
  await world.user(n.user, { consumer: n.topic, group: n.group });
  await run(admin.setQuota({ user: n.user }, { producerByteRate: 1e6 }));
  await world.user('nobody');
  await world.pass(5_000);
});

async function state(): Promise<object> {
  const { run, admin, cluster } = world;
  const topics = await run(admin.describeTopics([]));
  const all = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partition }) => ({ topic: name, partition })),
  );
  const ends = (['earliest', 'latest'] as const).map((at) =>
    admin.listOffsets(all.map((each) => ({ ...each, at }))),
  );
  return {
    position: cluster.servers.node(1).server!.image.position,
    offsets: await run(Promise.all(ends)),
    queue: await run(admin.describeQueue('secret-queue')),
  };
}

/** Makes the call of a row, and returns all that comes back. */
async function ask([method, , fields]: Row, word: string, authorization: string | undefined) {
  const { servers, addresses } = world.cluster;
  const channel = servers.transport.connect(addresses[0]!, {
    maxMessageBytes: 1e7,
    headers: () => ({ authorization }),
  });
  const request = method.request.encode({
    ...(method.request.decode(NONE) as object),
    ...fields?.(namesWith(word)),
  } as never);
  const responses: unknown[] = [];
  let status: RpcStatus | undefined;
  const onMessage = (bytes: Uint8Array) => void responses.push(method.response.decode(bytes));
  const onClose = (told: RpcStatus): void => {
    status = told;
  };
  if (handlers.streams.has(method.path))
    channel.stream(method.path, { onMessage, onClose, onDrain() {}, onEnd() {} }).send(request);
  else
    channel
      .unary(method.path, request, { timeoutMs: 1000 })
      .then(onMessage, (error: RpcError) => onClose(error.status));
  await world.pass(1000);
  const error = status && errorOfRpcStatus(status).name;
  const told = {
    responses,
    code: status?.code,
    text: JSON.stringify([
      method === watchMethods.watchMetadata ? responses[0] : responses,
      error,
      status?.message,
    ]),
  };
  await world.run(channel.close());
  return told;
}

test('every method has a row', () => {
  const added = Object.values(recordMethods).map(({ path }) => path);
  const served = [...added, ...handlers.unary.keys(), ...handlers.streams.keys()];
  expect(new Set(rows.map(([{ path }]) => path))).toEqual(new Set(served));
});

const titled = rows.map((row) => [row[0].path.split('/')[2]!, row] as const);

test.for(titled)('%s refuses a stranger, with or without a wrong login', async ([, row]) => {
  const before = await state();
  for (const authorization of [undefined, basic('root', 'wrong'), 'Bearer x']) {
    const { responses, code, text } = await ask(row, 'secret', authorization);
    expect({ responses, code }).toEqual({ responses: [], code: RpcCode.UNAUTHENTICATED });
    expect(text).not.toContain('secret');
  }
  expect(await state()).toEqual(before);
});

test.for(titled)('%s tells a user without rights nothing, and changes nothing', async ([, row]) => {
  const before = await state();
  const existing = await ask(row, 'secret', basic('nobody'));
  const missing = await ask(row, 'absent', basic('nobody'));
  // An answer may repeat the names of its request.
  expect(existing.text.replaceAll('secret', 'absent')).toBe(missing.text);
  expect(missing.text).not.toMatch(/secret|__/);
  const errors = new Set(missing.text.match(/(?<=")[A-Z]+(_[A-Z]+)+(?=")/g));
  expect([...errors]).toEqual(row[1] === 'open' ? [] : [`${row[1]}_AUTHORIZATION_FAILED`]);
  if (row[1] !== 'open')
    expect(missing.text).toMatch(/User:nobody lacks the right .* varve acl grant /);
  expect(await state()).toEqual(before);
  expect(world.cluster.errors).toEqual([]);
});
