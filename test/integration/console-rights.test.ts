import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ChangeName, UserApi } from '../../src/tools/console/api.ts';
import { calls, changes } from '../../src/tools/console/calls.ts';
import { loginCalls } from '../../src/tools/console/login/login-calls.ts';
import { until } from '../support/cluster-processes.ts';
import { type Browser, consoleNode } from './console-node.ts';

type Node = Awaited<ReturnType<typeof consoleNode>>;

/**
 * A caller has to name these. All others have `secret` in their names, and no answer may hold that
 * word.
 */
const topic = 'known-topic';
const group = 'known-group';
const queue = 'known-queue';
const place = { topic, partition: 0 };
const job = { queue, id: `${topic}/0/0` };
const acl = {
  principal: 'User:bob',
  host: '*',
  permission: 'allow',
  operation: 'Read',
  resource: 'topic',
  name: topic,
  pattern: 'literal',
};

/** The input, and the status for a user without rights. */
const CALLS: Record<keyof UserApi, readonly [input: object, status: number]> = {
  cluster: [{}, 200],
  health: [{}, 200],
  contact: [{}, 200],
  events: [{}, 403],
  broker: [{ nodeId: 1 }, 200],
  quorum: [{}, 403],
  brokerSettings: [{ nodeId: 1 }, 403],
  topics: [{}, 200],
  deletedTopics: [{}, 200],
  topic: [{ topic }, 403],
  topicSettings: [{ topic }, 403],
  schedules: [{ topic }, 403],
  messages: [{ topic, order: 'newest' }, 403],
  message: [{ ...place, offset: 0 }, 403],
  exportMessages: [{ topic, places: [{ partition: 0, offset: 0 }] }, 403],
  groups: [{}, 200],
  group: [{ group }, 403],
  queues: [{}, 200],
  queue: [{ queue }, 403],
  jobs: [{ queue, state: 'waiting' }, 403],
  job: [job, 403],
  deadLetters: [{ queue }, 403],
  queueActivity: [{ queue }, 403],
  workers: [{ queue }, 403],
  transactions: [{}, 200],
  users: [{}, 403],
  acls: [{}, 403],
  quotas: [{}, 403],
  explain: [{ user: 'bob', operation: 'Read', resource: 'topic', name: topic }, 403],
  preview: [{ change: 'deleteTopic', input: { topic } }, 403],
  confirm: [{ token: 'guess' }, 403],
};

const CHANGES: Record<ChangeName, object> = {
  createTopic: { topic: 'new' },
  deleteTopic: { topic },
  undeleteTopic: { topic, topicId: 'A'.repeat(22), newName: topic },
  purgeTopic: { topic, topicId: 'A'.repeat(22) },
  addPartitions: { topic, partitions: 2 },
  setReplicationFactor: { topic, replicationFactor: 1 },
  setTopicSetting: { topic, name: 'retention.ms', value: '1' },
  produce: { topic, value: 'v' },
  resetOffsets: { group, to: 'latest' },
  deleteOffsets: { group, topic },
  deleteGroup: { group },
  pauseQueue: { queue },
  resumeQueue: { queue },
  alterQueue: { queue, changes: { concurrency: 1 } },
  retryJob: job,
  retryAllJobs: { queue },
  dropJob: job,
  redrive: { queue },
  redriveChosen: { queue, ids: ['0-0-a'] },
  discardChosen: { queue, ids: ['0-0-a'] },
  discardAll: { queue },
  cancelSchedule: { topic, id: 'known-id' },
  abortTransaction: { id: 'known-id' },
  abortHangingTransaction: { ...place, producerId: 0 },
  reassign: { ...place, replicaIds: [1] },
  electPreferred: {},
  electUnclean: place,
  recreatePartition: place,
  setBrokerSetting: { name: 'access.mode', value: 'off' },
  drainBroker: { nodeId: 1 },
  removeBroker: { nodeId: 1 },
  replaceBroker: { nodeId: 1 },
  addVoter: { nodeId: 2 },
  removeVoter: { nodeId: 1 },
  transferLeadership: { nodeId: 1 },
  upgradeCluster: {},
  rebalance: {},
  cancelMoves: {},
  createUser: { user: 'new', password: 'hush-new' },
  setPassword: { user: 'root', password: 'hush-new' },
  deleteUser: { user: 'root' },
  grant: { user: 'nobody', admin: true },
  revoke: acl,
  setQuota: { user: 'root', producerByteRate: 1 },
};

async function fill({ admin, client }: Node): Promise<void> {
  await admin.createTopics(
    [topic, 'secret-topic', 'shop-a', 'shop-b'].map((name) => ({ name, partitionCount: 1 })),
  );
  await using producer = client.producer();
  for (const each of [topic, 'secret-topic', 'shop-a', 'shop-b'])
    await producer.send({ topic: each, key: 'k', value: each === 'shop-a' ? 'v' : 'secret' });
  const read = (id: string, topics: string[]) =>
    admin.resetGroupOffsets(
      id,
      topics.map((each) => ({ topic: each, to: 'earliest' })),
    );
  await read(group, [topic, 'secret-topic']);
  await read('secret-group', ['secret-topic']);
  await read('shop', ['shop-a', 'shop-b', 'secret-topic']);
  await admin.createQueue(queue, { topics: ['secret-topic'] });
  await admin.createQueue('secret-queue', { topics: [topic] });
  await admin.createQueue('shop-jobs', { topics: ['shop-a'], deadLetters: 'morgue' });
  await admin.createUser('secret-user', 'hush-secret');
  await admin.grant([
    { user: 'secret-user', producer: 'secret-*' },
    { user: 'bob', consumer: topic },
    { user: 'ann', consumer: 'shop-*', group: 'shop*' },
  ]);
  await admin.setQuota({ user: 'secret-user' }, { producerByteRate: 1e6 });
}

const stateOf = ({ admin }: Node): Promise<unknown> =>
  Promise.all([
    ...[admin.describeTopics([]), admin.describeConfigs([topic]), admin.describeGroup(group)],
    ...[admin.listQueues(), admin.listUsers(), admin.listAcls(), admin.listQuotas()],
    ...[admin.describeBrokerConfigs(), admin.describeQuorum().then((each) => each.commitIndex)],
  ]);

describe('the walk of all calls and changes', () => {
  let node: Node;
  let nobody: Browser;
  let before: unknown;
  beforeAll(async () => {
    node = await consoleNode();
    await fill(node);
    // The samples of this user are there while the others ask.
    const root = await node.browser().logIn('root');
    await until('the groups are sampled', async () =>
      (await root.call('groups')).text.includes('secret-topic'),
    );
    nobody = await node.browser().logIn('nobody');
    before = await stateOf(node);
  });
  afterAll(() => node[Symbol.asyncDispose]());

  test('has a row for each', () => {
    expect(Object.keys(CALLS).sort()).toEqual(Object.keys(calls).sort());
    expect(Object.keys(CHANGES).sort()).toEqual(Object.keys(changes).sort());
    expect(Object.keys(loginCalls)).toEqual([
      'visitor',
      'login',
      'logout',
      'beginOidc',
      'finishOidc',
    ]);
  });

  test.each(Object.keys(loginCalls))('%s tells a stranger nothing', async (name) => {
    const { text, set } = await node.browser().call(name);
    expect(text + set).not.toMatch(new RegExp(`secret|known|root|nodeId|${node.server.clusterId}`));
  });

  test.each(Object.entries(CALLS))('a stranger cannot call %s', async (name, [input]) => {
    const { status, body } = await node.browser().call(name, input);
    expect([status, body]).toEqual([401, { error: 'the console needs a login' }]);
  });

  test.each(Object.entries(CALLS))(
    '%s shows a user without rights no name',
    async (name, [input, status]) => {
      // The second time it counts as polling.
      for (const response of [await nobody.call(name, input), await nobody.call(name, input)]) {
        expect(response.status, response.text).toBe(status);
        expect(response.text).not.toMatch(status === 200 ? /secret|known|shop/ : /secret/);
      }
    },
  );

  test.each(Object.entries(CHANGES))('a stranger cannot %s', async (change, input) => {
    expect((await node.browser().make(change, input)).status).toBe(401);
  });

  test.each(Object.entries(CHANGES))(
    'a user without rights gets no preview of %s',
    async (change, input) => {
      const { status, text } = await nobody.call('preview', { change, input });
      expect([status, text]).toEqual([403, expect.stringContaining('User:nobody lacks the right')]);
      expect(text).not.toMatch(/secret|hush/);
      expect(await stateOf(node)).toEqual(before);
    },
  );
});

test('two users share no cached view, and a revocation reaches the samples', async () => {
  await using node = await consoleNode();
  await fill(node);
  const [root, ann] = [await node.browser().logIn('root'), await node.browser().logIn('ann')];
  const shop = async (browser: Browser) =>
    (await browser.call('groups')).body.groups.find(({ groupId }) => groupId === 'shop');
  await until(
    'both have samples',
    async () => (await shop(root)).lag === 3 && (await shop(ann)).lag !== null,
  );
  expect(await shop(ann)).toMatchObject({ topics: ['shop-a', 'shop-b'], lag: 2 });
  expect((await ann.call('cluster')).body).toMatchObject({ topicCount: 2, records: 2 });
  const { rights } = (await ann.call('visitor')).body.inside;
  await node.admin.grant({ user: '*', operation: 'All', topic: 'shop-b', deny: true });
  expect((await shop(ann)).topics).not.toContain('shop-b');
  expect((await ann.call('group', { group: 'shop' })).body.lags[1]).not.toContain(2);
  expect((await ann.call('messages', { topic: 'shop-b', order: 'newest' })).status).toBe(403);
  expect((await ann.call('visitor')).body.inside.rights).not.toBe(rights);
});

test('a user with few rights sees their part, and a denial is logged once, with their address', async () => {
  await using node = await consoleNode({ 'console.trusted.proxies': '127.0.0.1' });
  await fill(node);
  await node.admin.grant({ user: 'ann', operation: 'Describe', topic });
  const ann = await node
    .browser({ 'x-forwarded-for': '192.0.2.1', 'x-forwarded-proto': 'https' })
    .logIn('ann');
  await until('the queue is sampled', async () => (await ann.call('queues')).body[0].waiting === 1);
  expect((await ann.call('queues')).body).toMatchObject([{ dead: null, isHeldUp: false }]);
  for (let poll = 0; poll < 3; poll++) {
    for (const name of ['cluster', 'quorum', 'topics', 'groups', 'queues']) await ann.call(name);
    const { body } = await ann.call('messages', { topic, order: 'newest' });
    expect(body.error).toContain(`User:ann lacks the right Read on topic "${topic}"`);
  }
  expect(node.audit('denial')).toMatchObject([
    { principal: 'User:ann', host: '192.0.2.1', operation: 'Read' },
  ]);
  expect(await (await fetch(`${node.server.consoleUrl}metrics`)).text()).toContain(
    'event="denial",ok="false"} 1\n',
  );
  expect((await ann.call('queue', { queue: 'shop-jobs' })).text).toContain(
    'lacks the right Describe',
  );
  const found = await ann.call('messages', { topic: 'shop-a', order: 'newest', key: 'k' });
  expect(found.body.messages).toHaveLength(1);
});

test('users, rights and quotas are changed by preview, and no password is told', async () => {
  await using node = await consoleNode();
  const root = await node.browser().logIn('root');
  const responses: string[] = [];
  async function make(change: ChangeName, input: object, status = 200): Promise<void> {
    const response = await root.make(change, input);
    expect(response.status, response.text).toBe(status);
    responses.push(response.text);
  }
  await make('createUser', { user: 'cy', password: 'hush-old' });
  await make('createUser', { user: 'cy', password: 'hush-old' }, 409);
  await make('setPassword', { user: 'cy', password: 'hush'.repeat(300) }, 400);
  await make('setPassword', { user: 'dee', password: 'hush-cy' }, 404);
  await make('setPassword', { user: 'cy', password: 'hush-cy' });
  const cy = await node.browser().logIn('cy');
  await make('grant', { user: 'cy' }, 400);
  await make('grant', { user: 'cy', operation: 'Read', topic: ['a-*'] });
  const request = { operation: 'Describe', resource: 'topic', name: 'a-1' };
  expect((await cy.call('explain', request)).body.allowed).toBe(true);
  const { rows } = (await root.call('acls', { user: 'cy', name: 'a-1' })).body;
  await make('revoke', rows[0]);
  await make('revoke', rows[0], 404);
  expect((await cy.call('explain', request)).body.allowed).toBe(false);
  await make('setQuota', { user: 'cy', producerByteRate: 0 }, 400);
  await make('setQuota', { user: 'cy', producerByteRate: 1000, consumerByteRate: null });
  expect((await root.call('quotas')).body.rows).toEqual([{ user: 'cy', producerByteRate: 1000 }]);
  await node.admin.grant({
    user: 'cy',
    operation: 'Read',
    topic: Array.from({ length: 600 }, (_, n) => `t${n}`),
  });
  expect((await root.call('acls')).body).toMatchObject({ rows: { length: 500 }, hasMore: true });
  expect(await node.admin.listAcls({}, { limit: 3 })).toHaveLength(3);
  await make('deleteUser', { user: 'cy' });
  expect((await root.call('users', { part: 'CY' })).body.rows).toEqual([]);
  expect(node.audit('change').at(-1)).toMatchObject({ principal: 'User:root', host: '127.0.0.1' });
  expect(JSON.stringify([responses, node.lines])).not.toContain('hush');
});

test('who may only read gets no preview of a change', async () => {
  await using node = await consoleNode();
  await fill(node);
  await using producer = node.client.producer();
  await producer.schedule({ topic, id: 'known-id', value: 'v', delayMs: 1e9 });
  await node.admin.grant({ user: 'bob', operation: 'Describe', group });
  const bob = await node.browser().logIn('bob');
  const refused = ['produce', 'cancelSchedule', 'deleteTopic', 'deleteGroup'] as const;
  for (const change of refused) {
    const { status, text } = await bob.call('preview', { change, input: CHANGES[change] });
    expect.soft([status, text]).toEqual([403, expect.stringContaining('User:bob lacks the right')]);
  }
});

test('an undelete that gives a topic new readers says so, and is confirmed by a word', async () => {
  await using node = await consoleNode();
  const { topicId } = await node.admin.createTopic({ name: 'payroll' });
  await node.admin.deleteTopic('payroll');
  await node.admin.grant({ user: 'ann', consumer: 'shop-*' });
  const root = await node.browser().logIn('root');
  const input = { topic: 'payroll', topicId, newName: 'shop-pay' };
  const { body } = await root.call('preview', { change: 'undeleteTopic', input });
  expect(body).toMatchObject({ typed: 'confirm', warnings: [expect.stringContaining('ann')] });
  expect(await node.admin.listDeletedTopics()).toHaveLength(1);
  expect((await root.call('confirm', { token: body.token })).body.done).toContain('Undeleted');
});

test("another user's preview token is worth nothing", async () => {
  await using node = await consoleNode();
  const [root, ann] = [await node.browser().logIn('root'), await node.browser().logIn('ann')];
  const input = { user: 'ann', admin: true };
  const { token } = (await root.call('preview', { change: 'grant', input })).body;
  expect((await ann.call('confirm', { token })).status).toBe(403);
  expect(await node.admin.listAcls({ principal: 'ann' })).toEqual([]);
  expect((await root.call('confirm', { token })).status).toBe(200);
});

test('says when counts cover only the topics of a team, and offers no undelete that cannot be', async () => {
  await using own = await consoleNode({ 'delete.topic.retention.ms': '0' });
  await own.admin.createTopics([{ name: 'mine' }, { name: 'theirs' }]);
  await own.admin.grant({ user: 'ann', operation: 'All', topic: 'mine' });
  const [team, operator] = [await own.browser().logIn('ann'), await own.browser().logIn('root')];
  expect((await team.call('cluster')).body).toMatchObject({ isPartial: true, topicCount: 1 });
  expect((await operator.call('cluster')).body).toMatchObject({ isPartial: false, topicCount: 2 });
  expect((await team.call('broker', { nodeId: 1 })).body).toMatchObject({
    isPartial: true,
    isDenied: true,
    warning: '',
  });
  expect((await team.call('users')).body.error).toMatch(/^User:ann lacks the right/);
  const { body } = await team.call('preview', { change: 'deleteTopic', input: { topic: 'mine' } });
  expect(body.summary).toMatch(/This cannot be undone.$/);
});

test('the audit log has the snapshots that go with a store', async () => {
  await using own = await consoleNode();
  await own.admin.createEventStore('s', { snapshots: true });
  await (await own.browser().logIn('root')).make('deleteTopic', { topic: 's' });
  expect(own.audit('change').at(-1)).toMatchObject({
    action: 'deleteTopics',
    subject: { topic: 's.snapshots', store: 's' },
  });
});

test('who may only describe a queue sees its workers, but no job, and steers nothing', async () => {
  await using node = await consoleNode();
  await fill(node);
  await node.admin.grant([
    { user: 'nobody', operation: 'Describe', group: queue },
    { user: 'nobody', operation: 'Describe', topic: ['secret-topic', `${queue}.dead-letters`] },
  ]);
  const viewer = await node.browser().logIn('nobody');
  const job = { queue, id: 'secret-topic/0/0' };
  await until(
    'the job waits',
    async () => (await viewer.call('queue', { queue })).body.waiting === 1,
  );
  expect((await viewer.call('workers', { queue })).body.rows).toEqual([]);
  const { body: activity } = await viewer.call('queueActivity', { queue });
  expect(activity).toMatchObject({ jobs: [], schedules: [] });
  expect(activity.warnings[0]).toContain('User:nobody lacks the right');
  for (const { status, text } of [
    await viewer.call('jobs', { queue, state: 'waiting' }),
    await viewer.call('job', job),
    await viewer.call('deadLetters', { queue }),
    await viewer.make('dropJob', job),
    await viewer.make('retryAllJobs', { queue }),
    await viewer.make('pauseQueue', { queue }),
  ])
    expect([status, text]).toEqual([403, expect.stringContaining('User:nobody lacks the right')]);
  expect((await (await node.browser().logIn('root')).make('dropJob', job)).status).toBe(200);
  expect(node.audit('change').at(-1)).toMatchObject({ principal: 'User:root', action: 'dropJobs' });
});
