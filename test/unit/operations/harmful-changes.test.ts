import { expect, test } from 'vitest';
import { adminMethods } from '../../../src/rpc/api/services.ts';
import { varve } from '../cli/run-varve.ts';
import { consoleWorld } from '../console/console-world.ts';
import { ConnectionWorld } from '../kafka/connection-world.ts';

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

/**
 * Each harmful change, through each way that can ask for it. Kafka's tools cannot confirm, so with
 * `isExplicit` their request takes effect.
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
];

/** The calls that change something and have no row, by the reason for that. */
const OTHER_CALLS = {
  'the loss is their plain meaning': `purgeTopics deleteRecords beginPartitionAnew refillReplica
    resetQueue discardDeadLetters electLeaders`,
  'they delete no record or job': `allocateProducerId addVoter removeVoter transferLeadership
    unregisterBroker upgradeCluster alterQuotas redriveDeadLetters`,
  'their losses need faults or a bucket, and have tests of their own': `replaceBroker
    reassignPartitions adoptBucket`,
  'the tests of queues and rights cover their effect on jobs': `createQueue alterQueue createAcls
    deleteAcls alterUsers`,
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
  const { admin } = context.session;
  await send(3);
  if (change.prepare) await run(change.prepare(admin));
  const state = async () => {
    await pass(1_000);
    const names = (await run(admin.listTopics())).map(({ name }) => name);
    const topics = await run(admin.describeTopics(names));
    return {
      topics: topics.map(({ topicId, partitions }) => [topicId, partitions.length]),
      settings: await run(admin.describeConfigs(names)),
      queues: await run(admin.listQueues()),
    };
  };
  const before = await state();

  const connect = () => context.connect();
  expect(await run(varve(change.command.split(' '), { connect, env }))).toMatchObject({ code: 4 });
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
