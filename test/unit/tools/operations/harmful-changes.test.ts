import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { openClient } from '../../../../src/client/client.ts';
import { Session } from '../../../../src/tools/console/login/session.ts';
import { SimulatedBucket } from '../../../simulation/env/simulated-bucket.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { ConnectionWorld } from '../../api/kafka/connection-world.ts';
import { varve } from '../../cli/run-varve.ts';
import { consoleWorld } from '../console/console-world.ts';

const [TOPIC, BROKER] = [2, 4];
const SHORT = { 'retention.ms': '365' };

const altering = (resourceType: number, resourceName: string, set: Record<string, string>) => [
  'AlterConfigs',
  2,
  {
    resources: [
      {
        resourceType,
        resourceName,
        configs: Object.entries(set).map(([name, value]) => ({ name, value })),
      },
    ],
    validateOnly: false,
  },
];

const moving = (name: string, replicas: number[]) => [
  'AlterPartitionReassignments',
  0,
  { timeoutMs: 1000, topics: [{ name, partitions: [{ partitionIndex: 0, replicas }] }] },
];

async function restart(cluster, settings: Record<string, string>) {
  await cluster.stop(1);
  await cluster.run(cluster.start(1, settings));
}

async function join(cluster, ...ids: number[]) {
  await cluster.run(Promise.all(ids.map((id) => cluster.start(id))));
  await cluster.pass(3_000);
}

/** Each partition of `t` has 300 kB, and the new node 2 has a disk of 10 GB with so much free. */
const withDisk =
  (spaceLeft: number, diskBytes = 1e10) =>
  async (_, { cluster, context }) => {
    const producer = (await cluster.run(context.connect())).producer();
    const value = cluster.clients.env.random.bytes(300_000);
    for (const partition of [0, 1, 2])
      await cluster.run(producer.send({ topic: 't', partition, value }));
    await join(cluster, 2);
    Object.assign(cluster.node(2).machine.disk.faults, { spaceLeft, diskBytes });
  };

/** Only node 1 has the bucket of `t`. */
async function withoutBucket(admin, { cluster }) {
  cluster.node(1).bucket = new SimulatedBucket();
  await restart(cluster, {});
  await cluster.run(admin.alterConfigs([{ name: 't', set: { 'remote.storage.enable': true } }]));
  await join(cluster, 2);
}

/** After a power cut, node 2 is elected for `w`, and waits for node 3. */
async function withWait(admin, { cluster }) {
  await join(cluster, 2, 3, 4);
  await cluster.run(admin.createTopic({ name: 'w', partitionCount: 1, replicationFactor: 3 }));
  const partitions = [{ topic: 'w', partition: 0, replicaIds: [2, 3, 4] }];
  await cluster.run(admin.reassignPartitions({ partitions }));
  await cluster.pass(3_000);
  for (const id of [4, 3, 2]) {
    cluster.crash(id, 'power');
    await cluster.pass(3_000);
  }
  await join(cluster, 2, 4);
}

const WORKER = { user: 'worker', consumer: 't', group: 'q' };
const READS_T = {
  principal: 'User:worker',
  host: '*',
  permission: 'allow',
  operation: 'Read',
  resource: 'topic',
  name: 't',
  pattern: 'literal',
};

/** One user may work on the queue `q`, which no admin has created. */
async function withWorker(admin, { cluster, context }) {
  await cluster.run(admin.createQueue('q', { topics: ['t'] }));
  for (const user of ['boss', 'worker']) await cluster.run(admin.createUser(user, 'secret'));
  await restart(cluster, { 'access.mode': 'enforce', 'super.users': 'User:boss' });
  const { env, logger } = context;
  const options = {
    brokers: [`${hostOf(1)}:9095`],
    auth: { username: 'boss', password: 'secret' },
  };
  context.connect = () => openClient(options, { env, transport: cluster.transport });
  const client = await cluster.run(context.connect());
  context.session = new Session({ client, polling: client }, '', env, logger);
  context.who = { ...context.who, principal: 'User:boss' };
  await cluster.run(client.admin().grant(WORKER));
}

/**
 * Each harmful change, through each way that can ask for it. Kafka's tools cannot confirm, so with
 * `isExplicit` their request takes effect. `arrange` is a `prepare` that runs the cluster itself.
 */
const CHANGES = [
  {
    name: 'a retention without its unit',
    call: 'alterConfigs',
    command: 'topic alter t --config retention.ms=365',
    api: (admin) => admin.alterConfigs([{ name: 't', set: SHORT }]),
    console: ['setTopicSetting', { topic: 't', name: 'retention.ms', value: '365' }],
    kafka: altering(TOPIC, 't', SHORT),
    isExplicit: true,
  },
  {
    name: 'the reset of an endless retention',
    call: 'alterConfigs',
    prepare: (admin) => admin.alterConfigs([{ name: 't', set: { 'retention.ms': -1 } }]),
    command: 'topic alter t --unset retention.ms',
    api: (admin) => admin.alterConfigs([{ name: 't', unset: ['retention.ms'] }]),
    console: ['setTopicSetting', { topic: 't', name: 'retention.ms' }],
    kafka: altering(TOPIC, 't', {}),
  },
  {
    name: 'a short retention for a protected topic',
    call: 'alterConfigs',
    prepare: (admin) => admin.alterConfigs([{ name: 't', set: { 'deletion.protection': true } }]),
    command: 'topic alter t --config retention.ms=365 --yes',
    api: (admin) => admin.alterConfigs([{ name: 't', set: SHORT }], { force: true }),
    console: ['setTopicSetting', { topic: 't', name: 'retention.ms', value: '365' }],
    kafka: altering(TOPIC, 't', SHORT),
    isForbidden: true,
  },
  {
    name: 'a short retention for all topics',
    call: 'alterBrokerConfigs',
    command: 'config set log.retention.ms=365',
    api: (admin) => admin.alterBrokerConfigs({ set: { 'log.retention.ms': 365 } }),
    console: ['setBrokerSetting', { name: 'log.retention.ms', value: '365' }],
    kafka: altering(BROKER, '', { 'log.retention.ms': '365' }),
    isExplicit: true,
  },
  {
    name: 'an undelete with a short retention',
    call: 'undeleteTopic',
    prepare: (admin) => admin.deleteTopic('t'),
    command: 'topic undelete t --config retention.ms=365',
    api: (admin) => admin.undeleteTopic('t', { configs: SHORT }),
  },
  {
    name: 'the deletion of all offsets',
    call: 'deleteTopics',
    prepare: (admin) => admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]),
    command: 'topic delete __consumer_offsets',
    api: (admin) => admin.deleteTopic('__consumer_offsets'),
    console: ['deleteTopic', { topic: '__consumer_offsets' }],
    kafka: ['DeleteTopics', 5, { topics: [], topicNames: ['__consumer_offsets'], timeoutMs: 1000 }],
  },
  {
    name: 'the deletion of a queue with jobs',
    call: 'deleteQueue',
    prepare: (admin) => admin.createQueue('q', { topics: ['t'] }),
    command: 'queue delete q',
    api: (admin) => admin.deleteQueue('q'),
  },
  {
    name: 'a reset of a queue to a place after unfinished jobs',
    call: 'resetQueue',
    prepare: (admin) => admin.createQueue('q', { topics: ['t'] }),
    command: 'queue reset q --to 1',
    api: (admin) => admin.resetQueue('q', { to: { offset: 1 } }),
  },
  {
    name: 'more partitions under jobs in key order',
    call: 'createPartitions',
    prepare: (admin) => admin.createQueue('q', { topics: ['t'], order: 'key' }),
    command: 'topic alter t --partitions 5',
    api: (admin) => admin.createPartitions([{ name: 't', totalCount: 5 }]),
    console: ['addPartitions', { topic: 't', partitions: 5 }],
    kafka: [
      'CreatePartitions',
      3,
      {
        topics: [{ name: 't', count: 5, assignments: null }],
        timeoutMs: 1000,
        validateOnly: false,
      },
    ],
  },
  {
    name: 'a new store in place of a deleted one',
    call: 'createTopics',
    prepare: (admin) => admin.createEventStore('s').then(() => admin.deleteTopic('s')),
    command: 'events create s',
    api: (admin) => admin.createEventStore('s'),
  },
  {
    name: 'a drain to a disk that is too small',
    call: 'reassignPartitions',
    arrange: withDisk(200_000),
    command: 'broker drain 1 --no-wait',
    api: (admin) => admin.reassignPartitions({ drainedIds: [1] }),
    console: ['drainBroker', { nodeId: 1 }],
    kafka: moving('t', [2]),
  },
  {
    name: 'a move that leaves a disk nearly full',
    call: 'reassignPartitions',
    arrange: withDisk(2_100_000, 1e7),
    command: 'partition reassign t 0 2',
    api: (admin) =>
      admin.reassignPartitions({ partitions: [{ topic: 't', partition: 0, replicaIds: [2] }] }),
    console: ['reassign', { topic: 't', partition: 0, replicaIds: [2] }],
    kafka: moving('t', [2]),
    isExplicit: true,
  },
  {
    name: 'a rebalance to a disk that is too small',
    call: 'reassignPartitions',
    arrange: withDisk(200_000),
    command: 'cluster rebalance --no-wait',
    api: async (admin) => admin.rebalance(await admin.planRebalance()),
    console: ['rebalance', {}],
  },
  {
    name: 'more copies than a disk has room for',
    call: 'reassignPartitions',
    arrange: withDisk(800_000),
    command: 'topic alter t --replication-factor 2',
    api: (admin) => admin.reassignPartitions({ topics: [{ topic: 't', replicationFactor: 2 }] }),
  },
  {
    name: 'a drain of a tiered topic to a node without the bucket',
    call: 'reassignPartitions',
    arrange: withoutBucket,
    command: 'broker drain 1 --no-wait',
    api: (admin) => admin.reassignPartitions({ drainedIds: [1] }),
    console: ['drainBroker', { nodeId: 1 }],
  },
  {
    name: 'a move away from an awaited witness',
    call: 'reassignPartitions',
    arrange: withWait,
    command: 'partition reassign w 0 2,4,1',
    api: (admin) => admin.reassignPartitions({ drainedIds: [3] }),
    console: ['drainBroker', { nodeId: 3 }],
    kafka: moving('w', [2, 4, 1]),
    isExplicit: true,
  },
  {
    name: 'the replacement of an awaited witness',
    call: 'replaceBroker',
    arrange: withWait,
    command: 'broker replace 3',
    api: (admin) => admin.replaceBroker(3),
    console: ['replaceBroker', { nodeId: 3 }],
  },
  {
    name: 'a setting that ends the wait for a witness',
    call: 'alterConfigs',
    arrange: withWait,
    command: 'topic alter w --config min.insync.replicas=1',
    api: (admin) => admin.alterBrokerConfigs({ set: { 'unclean.leader.election.enable': true } }),
    console: ['setTopicSetting', { topic: 'w', name: 'min.insync.replicas', value: '1' }],
    kafka: altering(TOPIC, 'w', { 'min.insync.replicas': '1' }),
    isExplicit: true,
  },
  {
    name: 'an unclean election in all topics',
    call: 'electLeaders',
    arrange: withWait,
    command: 'partition elect --unclean',
    api: (admin) => admin.electLeaders([], { unclean: true }),
  },
  {
    name: 'the end of a hold on retention',
    call: 'alterQueue',
    prepare: (admin) => admin.createQueue('q', { topics: ['t'] }),
    command: 'queue alter q --no-hold-retention',
    api: (admin) => admin.alterQueue('q', { holdRetention: false }),
  },
  {
    name: 'the removal of a topic with jobs from its queue',
    call: 'alterQueue',
    prepare: (admin) =>
      admin.createTopic({ name: 'u' }).then(() => admin.createQueue('q', { topics: ['t', 'u'] })),
    command: 'queue alter q --remove-topic t',
    api: (admin) => admin.alterQueue('q', { removeTopics: ['t'] }),
  },
  {
    name: 'a revocation that ends a hold',
    call: 'deleteAcls',
    arrange: withWorker,
    command: 'acl revoke worker --all',
    api: (admin) => admin.revoke(WORKER),
    console: ['revoke', READS_T],
  },
  {
    name: 'a denial that ends a hold',
    call: 'createAcls',
    arrange: withWorker,
    command: 'acl grant worker --admin --deny',
    api: (admin) => admin.grant({ ...WORKER, deny: true }),
  },
  {
    name: 'the deletion of the last worker',
    call: 'alterUsers',
    arrange: withWorker,
    command: 'user delete worker',
    api: (admin) => admin.deleteUser('worker'),
    console: ['deleteUser', { user: 'worker' }],
  },
  {
    name: 'a deletion that nobody can take back',
    call: 'deleteTopics',
    arrange: (_, { cluster }) => restart(cluster, { 'delete.topic.retention.ms': '0' }),
    command: 'topic delete t',
    api: (admin) => admin.deleteTopic('t'),
    console: ['deleteTopic', { topic: 't' }],
    kafka: ['DeleteTopics', 5, { topics: [], topicNames: ['t'], timeoutMs: 1000 }],
    isExplicit: true,
  },
];

/** The calls that change something and have no row, by the reason for that. */
const OTHER_CALLS = {
  'the loss is their plain meaning': `purgeTopics deleteRecords beginPartitionAnew refillReplica
    discardDeadLetters`,
  'they delete no record or job': `allocateProducerId addVoter removeVoter transferLeadership
    unregisterBroker upgradeCluster alterQuotas redriveDeadLetters`,
  'it has a `force` and tests of its own': 'adoptBucket',
  'a declaration keeps what it omits': 'createQueue',
};

test('every call of the admin service that changes something has a row, or a reason', () => {
  const changing = Object.keys(adminMethods).filter(
    (name) => !/^(get|list|describe|count|explain|verify)/.test(name),
  );
  const known = [
    ...CHANGES.map(({ call }) => call),
    ...Object.values(OTHER_CALLS).join(' ').split(/\s+/),
  ];
  expect(new Set(changing)).toEqual(new Set(known));
});

test.for(CHANGES)('$name does not happen unconfirmed', async (change) => {
  const { cluster, context, env, send, pass, preview } = await consoleWorld();
  const run = <T>(promise: Promise<T>) => cluster.run(promise);
  await send(3);
  if (change.prepare) await run(change.prepare(context.session.admin));
  await change.arrange?.(context.session.admin, { cluster, context });
  const { admin } = context.session;
  const state = async () => {
    await pass(1_000);
    const names = (await run(admin.listTopics())).map(({ name }) => name);
    const topics = await run(admin.describeTopics(names));
    return {
      topics: topics.map(({ topicId, partitions }) => [
        topicId,
        partitions.map(({ replicaIds, isrIds }) => [replicaIds, isrIds]),
      ]),
      acls: await run(admin.listAcls()),
      settings: await run(admin.describeConfigs(names)),
      queues: await run(admin.listQueues()),
    };
  };
  const before = await state();

  const connect = () => context.connect();
  const command = (line: string) => run(varve(line.split(' '), { connect, env }));
  expect(await command(change.command)).toMatchObject({ code: 4 });
  await expect(run(change.api(admin))).rejects.toMatchObject({ code: 'POLICY_VIOLATION' });
  if (change.console) {
    const previewed = preview(...change.console);
    if (change.isForbidden) await expect(previewed).rejects.toThrow('deletion.protection');
    else
      expect(await previewed).toMatchObject({
        typed: expect.any(String),
        warnings: [expect.any(String)],
      });
  }
  expect(await state()).toEqual(before);
  if (change.arrange && !change.isExplicit && !change.kafka)
    expect(await command(`${change.command} --yes`)).toMatchObject({ code: 0 });
  if (!change.kafka) return;

  const { broker } = cluster.node(1).server;
  const until = async (isDone: () => boolean) => {
    while (!isDone()) await pass(10);
  };
  const kafka = new ConnectionWorld({ broker, machine: { env }, settings: new Map(), pass, until });
  expect(JSON.stringify(await kafka.ask(...change.kafka))).toMatch(/"errorCode":(0|44)\b/);
  if (change.isExplicit) expect(await state()).not.toEqual(before);
  else expect(await state()).toEqual(before);
});

test('`queue create` leaves alone what it omits', async () => {
  const { cluster, context, env } = await consoleWorld();
  const connect = () => context.connect();
  const create = (options: string) =>
    cluster.run(varve(`queue create q --topic t --json${options}`.split(' '), { connect, env }));
  const first = await create(' --order key --attempts 20 --concurrency 3 --no-hold-retention');
  expect(JSON.parse(first.stdout)).toMatchObject({ order: 'key', attempts: 20 });
  expect((await create('')).stdout).toBe(first.stdout);
});

test('of two changes at once that are harmful only together, one is refused', async () => {
  const { cluster, context, send } = await consoleWorld();
  const refusals = async (...changes) =>
    (await cluster.run(Promise.allSettled(changes))).flatMap(({ reason }) => reason?.code ?? []);
  let { admin } = context.session;
  await cluster.run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': -1 } }]));
  await cluster.run(admin.alterBrokerConfigs({ set: { 'log.retention.ms': -1 } }));
  await send(3);
  expect(
    await refusals(
      admin.alterConfigs([{ name: 't', unset: ['retention.ms'] }]),
      admin.alterBrokerConfigs({ set: { 'log.retention.ms': 1000 } }),
    ),
  ).toEqual(['POLICY_VIOLATION']);

  await cluster.run(
    admin.alterConfigs([{ name: 't', set: { 'retention.ms': '7d' } }], { force: true }),
  );
  await withWorker(admin, { cluster, context });
  ({ admin } = context.session);
  await cluster.run(admin.createUser('second', 'secret'));
  await cluster.run(admin.grant({ ...WORKER, user: 'second' }));
  expect(await refusals(admin.deleteUser('worker'), admin.deleteUser('second'))).toEqual([
    'POLICY_VIOLATION',
  ]);
});
