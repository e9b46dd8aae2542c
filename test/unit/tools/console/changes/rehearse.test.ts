import { expect, test } from 'vitest';
import { emptyImage, replay } from '../../../../../src/core/metadata/image.ts';
import {
  openRehearsal,
  type ServingNode,
} from '../../../../../src/server/listeners/console-client.ts';
import type { ChangeName } from '../../../../../src/tools/console/api.ts';
import { consoleWorld } from '../console-world.ts';

/** Three nodes, so that most calls go to a controller, coordinator or leader on another one. */
async function world() {
  const made = await consoleWorld([1, 2, 3]);
  const { cluster, context, send, pass } = made;
  const { admin } = context.session;
  const fill = async () => {
    await admin.transferLeadership(2);
    await admin.createTopic({ name: 'gone' });
    await admin.deleteTopic('gone');
    await admin.createTopic({ name: 'table', configs: { 'cleanup.policy': 'compact' } });
    await admin.createEventStore('store', { configs: { 'allowed.writes': 'appends' } });
    await admin.resetGroupOffsets('g', [{ topic: 't', to: 'earliest' }]);
    await admin.createUser('ann', 'nna');
    await admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } });
    await admin.createQueue('q', { topics: ['t'] });
    await context.session.client
      .producer()
      .schedule({ topic: 't', id: 's', value: '', delayMs: 1e9 });
    return (await admin.listDeletedTopics())[0]!.topicId;
  };
  await send(3);
  const topicId = await cluster.run(fill());
  await pass(1_000);
  return { ...made, admin, gone: { topic: 'gone', topicId } };
}

test('a preview is refused where its confirmation would be', async () => {
  const { cluster, context, preview, gone, pass } = await world();
  const consumer = context.session.client.consumer({ group: 'g', topics: ['t'] });
  await cluster.run(consumer[Symbol.asyncIterator]().next());
  await pass(1_000);
  const refused: [ChangeName, object, RegExp][] = [
    ['undeleteTopic', { ...gone, newName: 't' }, /exists|in use|taken/],
    ['undeleteTopic', { ...gone, newName: 'no spaces' }, /no spaces/],
    ['deleteGroup', { group: 'g' }, /has members/],
    ['deleteOffsets', { group: 'g', topic: 't' }, /members of the group read/],
    ['produce', { topic: 'table', value: 'v' }, /key/],
    ['produce', { topic: 'store', key: 'k', value: 'v' }, /allowed.writes/],
    ['produce', { topic: '__consumer_offsets', value: 'v' }, /coordinators/],
    ['electUnclean', { topic: 'none', partition: 0 }, /none/],
    ['removeBroker', { nodeId: 3 }, /broker 3/],
    ['replaceBroker', { nodeId: 3 }, /stop it first/],
    ['transferLeadership', { nodeId: 9 }, /not a voter/],
    ['createUser', { user: 'a:b', password: 'p' }, /colon/],
    ['setQuota', { user: 'ann', connectionCreationRate: 1 }, /connection_creation_rate/],
  ];
  for (const [change, input, reason] of refused)
    await expect.soft(preview(change, input), change).rejects.toThrow(reason);
});

test('a preview changes nothing', async () => {
  const { cluster, admin, call, preview, gone, pass } = await world();
  const state = async () => {
    await pass(1_000);
    const { leaderId, members } = await cluster.run(admin.describeQuorum());
    const { topics, access, queues } = cluster.node(1).server!.image;
    return {
      ...{ leaderId, topics, access, queues, roles: members.map(({ role }) => role) },
      group: await cluster.run(admin.describeGroup('g')),
      jobs: await cluster.run(admin.listJobs('q')),
      schedules: await call('schedules', { topic: 't' }),
      records: (await call('topic', { topic: 't' })).records,
    };
  };
  const before = await state();
  const changes: [ChangeName, object][] = [
    ['createTopic', { topic: 'new' }],
    ['deleteTopic', { topic: 't' }],
    ['deleteTopic', { topic: '__consumer_offsets' }],
    ['undeleteTopic', { ...gone, newName: 'back' }],
    ['purgeTopic', gone],
    ['produce', { topic: 't', value: 'v' }],
    ['resetOffsets', { group: 'g', to: 'latest' }],
    ['deleteOffsets', { group: 'g', topic: 't' }],
    ['deleteGroup', { group: 'g' }],
    ['cancelSchedule', { topic: 't', id: 's' }],
    ['pauseQueue', { queue: 'q' }],
    ['dropJob', { queue: 'q', id: 't/0/0' }],
    ['dropJob', { queue: 'q', id: 't/1/0' }],
    ['reassign', { topic: 't', partition: 0, replicaIds: [1] }],
    ['grant', { user: 'ann', admin: true }],
    ['removeVoter', { nodeId: 2 }],
    ['removeVoter', { nodeId: 3 }],
    ['transferLeadership', { nodeId: 1 }],
    ['createUser', { user: 'bob', password: 'p' }],
    ['setPassword', { user: 'ann', password: 'p' }],
    ['deleteUser', { user: 'ann' }],
    ['setQuota', { user: 'ann', producerByteRate: 1 }],
  ];
  for (const [change, input] of changes) {
    await preview(change, input);
    expect(await state(), change).toEqual(before);
  }
});

test('nothing is rehearsed at a level whose nodes might make the change', async () => {
  const image = replay(
    emptyImage,
    { type: 'feature-level', name: 'metadata.version', level: 8 },
    1,
  );
  const node = { broker: { services: { metadata: { image } } } } as ServingNode;
  expect(await openRehearsal(node, { principal: 'User:ann', host: '::1' })).toBeUndefined();
});
