import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { COORDINATOR_TOPICS, topicByName } from '../../../../src/core/metadata/image.ts';
import { restoreBackup } from '../../../../src/features/backup/restore.ts';
import { anotherClient } from '../../../support/client-world.ts';
import { passwordOf } from '../../../support/secured-world.ts';
import { backupWorld, large, strings } from './backup-world.ts';
import { drain, offsetsOf } from './restore/readers.ts';

test('records keep offsets and times, and the topic its settings and its start', async () => {
  const world = await backupWorld({ settings: { 'log.retention.ms': '-1' } });
  const configs = { 'max.message.bytes': '2000000' };
  await world.run(world.admin.createTopic({ name: 't', partitionCount: 2, configs }));
  const batch = [1, 2, 3].map((n) => ({ topic: 't', partition: 0, value: `${n}`, timestampMs: n }));
  await world.send('t', ['a=0']);
  await world.run(world.producer.sendBatch(batch));
  await world.send('t', ['b=1'], { partition: 1 });
  await world.cluster.deleteRecords('t', 0, 2);
  await world.cluster.deleteRecords('t', 1, 1);
  await world.backUp();
  const other = await world.another({ nodes: 3 });
  await other.restore({ replicationFactor: 3 });
  // The default of this cluster would have deleted them by now.
  await other.pass(400_000);
  expect(await other.cluster.records('t')).toEqual(await world.cluster.records('t'));
  const sent = await other.run(other.producer.send({ topic: 't', partition: 1, value: 'x' }));
  expect(sent.offset).toBe(1);
  expect(other.log('t', 3).config).toMatchObject({ maxMessageBytes: 2e6, retentionMs: -1 });
  expect(other.log('t', 3).logStartOffset).toBe(2);
});

test('a restored topic has higher leader epochs, and takes no new record for a repeat', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['a=1']);
  await world.backUp();
  const other = await world.another();
  // This producer has the id that the batch in the backup names.
  await other.restore({ topic: 't' });
  await other.send('t', ['b=2']);
  expect([...other.log('t').producers][0]!.id).toBe([...world.log('t').producers][0]!.id);
  expect(await other.read('t')).toEqual(['0:a=1', '1:b=2']);
  expect(other.log('t').leaderEpochs.epochAt(0 as never)).toBe(1_000_000);
});

test('groups, queues and scheduled records go on where they were', async () => {
  const world = await backupWorld();
  const { run, admin, producer } = world;
  for (const name of ['t', 'later']) await world.cluster.addTopic(name);
  await world.send('t', ['k=done', 'k=fails']);
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: { offset: 1 } }]));
  await run(admin.createQueue('q', { topics: ['t'], backoff: { firstMs: 20_000 } }));
  await run(admin.createQueue('new', { topics: ['t'], from: 'latest' }));
  await drain(world, 'q', (value) => value === 'fails');
  await world.send('t', ['k=waits']);
  const headers = { h: 'v' };
  for (const [id, delayMs] of Object.entries({ past: 1, soon: 30_000, cancelled: 30_000 }))
    await run(producer.schedule({ topic: 'later', id, key: id, value: 'x', headers, delayMs }));
  await world.pass(1_000);
  await world.backUp();

  const other = await world.another({ settings: { 'offsets.topic.num.partitions': '3' } });
  await other.restore();
  expect(await offsetsOf(other, 'g')).toEqual([1]);
  await other.run(other.producer.cancel({ topic: 'later', id: 'cancelled' }));
  expect(await other.read('later')).toEqual(['0:past=x']);
  await other.pass(60_000);
  expect(await other.read('later')).toEqual(['0:past=x', '1:soon=x']);
  expect(await drain(other, 'q')).toEqual(['fails#2', 'waits#1']);
  expect(await drain(other, 'new')).toEqual(['waits#1']);
});

test('a topic that was undeleted under another name comes back with all its state', async () => {
  const world = await backupWorld();
  const { run, admin, producer } = world;
  const schedule = (topic: string, id = 'x') =>
    run(producer.schedule({ topic, id, key: topic, value: '', delayMs: 20_000 }));
  await world.cluster.addTopic('t');
  await world.send('t', ['a=1']);
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await schedule('t');
  await schedule('t', 'y');
  await run(admin.deleteTopic('t'));
  await run(admin.undeleteTopic('t', { newName: 'u' }));
  // It replaces the record that has this id from the time under the old name.
  await schedule('u');
  await world.backUp();
  const other = await world.another();
  await other.restore();
  expect(await offsetsOf(other, 'g')).toEqual([1]);
  await world.pass(30_000);
  await other.pass(30_000);
  expect(await other.read('u')).toHaveLength(3);
  expect(await world.read('u')).toHaveLength(3);
});

test('users, rights and quotas come back, and hold before any record is there', async () => {
  const world = await backupWorld();
  const { run, admin } = world;
  await world.cluster.addTopic('t');
  for (const name of ['root', 'ann', 'copier'])
    await run(admin.createUser(name, passwordOf(name).password));
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }));
  await run(admin.grant({ user: 'root', admin: true }));
  await run(admin.grant({ user: 'ann', producer: 't' }));
  await run(admin.grant({ user: 'copier', operation: 'ClusterAction', cluster: true }));
  await run(admin.setQuota({ user: 'ann' }, { producerByteRate: 1e6 }));
  const auth = passwordOf('root');
  const root = (await anotherClient(world, { auth })).admin();
  await run(
    root.alterBrokerConfigs({ set: { 'access.mode': 'enforce', 'log.segment.bytes': '2MiB' } }),
  );
  await expect(world.backUp({ auth: passwordOf('ann') })).rejects.toThrow('ClusterAction');
  await world.backUp({ auth: passwordOf('copier') });

  const other = await world.another();
  await expect(other.restore()).rejects.toThrow('run the command again as one of its admins');
  expect(await other.run(other.admin.listTopics())).toEqual([]);
  await other.restore({ auth });
  const newRoot = (await anotherClient(other, { auth })).admin();
  for (const list of ['listAcls', 'listQuotas', 'listUsers'] as const)
    expect(await other.run(newRoot[list]())).toEqual(await run(root[list]()));
  expect(other.log('t').config.segmentBytes).toBe(2 * 1024 * 1024);
  const ann = await anotherClient(other, { auth: passwordOf('ann') });
  await other.run(ann.producer().send({ topic: 't', value: 'x' }));
  await expect(other.run(ann.admin().listUsers())).rejects.toThrow('lacks the right');
});

test('a half-restored topic serves nobody, and the next run completes the same backup', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', large(30));
  await world.run(world.admin.createQueue('q', { topics: ['t'] }));
  await world.run(world.producer.schedule({ topic: 't', key: 'due', value: 'x', delayMs: 2_000 }));
  const first = await world.backUp();
  const { id } = await world.backUp({ rate: 256 * 1024, full: true });
  const expected = (await world.read('t')).slice(0, 30);

  const other = await world.another();
  world.store.failAt(10);
  await expect(other.restore()).rejects.toThrow('the store has failed');
  world.store.heal();
  expect(other.log('t').logEndOffset).toBeGreaterThan(0);
  expect((await other.run(other.admin.describeTopic('t'))).restore?.isRunning).toBe(true);
  await expect(other.read('t')).rejects.toThrow('is being restored');
  await expect(other.send('t', ['a=1'])).rejects.toThrow('is being restored');
  expect(await drain(other, 'q')).toEqual([]);
  await expect(other.restore({ backup: first.id })).rejects.toThrow(`go on with --backup ${id}`);

  await world.backUp();
  const { manifest, copied } = await other.restore();
  expect(manifest.id).toBe(id);
  expect(copied).toBeLessThan(2_500_000);
  await other.pass(3_000);
  expect(await other.read('t')).toEqual([...expected, '30:due=x']);
  await expect(other.restore({ backup: id })).rejects.toThrow(`from backup ${id} already`);
});

test('a restore outlives a leader', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t', 3);
  for (const partition of [0, 1, 2]) await world.send('t', large(8), { partition });
  await world.backUp();
  const other = await world.another({ nodes: 3 });
  const deps = other.depsOf(other.client, 256 * 1024);
  const restoring = restoreBackup(deps, { replicationFactor: 3 });
  await other.pass(3_000);
  await other.cluster.killNode(2);
  await other.run(restoring);
  for (const partition of [0, 1, 2])
    expect(await other.read('t', partition)).toEqual(await world.read('t', partition));
});

test('a restore stops when its topic is deleted, and retention waits for its end', async () => {
  const world = await backupWorld({ settings: { 'log.retention.check.interval.ms': '500' } });
  await world.cluster.addTopic('t');
  await world.send('t', large(20));
  await world.backUp();
  const options = { topic: 't', as: 'u', configs: { 'retention.ms': '1' }, force: true };
  const restoring = restoreBackup(world.depsOf(world.client, 256 * 1024), options);
  restoring.catch(() => {});
  await world.pass(4_000);
  expect(world.log('u').logEndOffset).toBeGreaterThan(0);
  expect(world.log('u').logStartOffset).toBe(0);
  await world.run(world.admin.deleteTopic('u'));
  expect((await world.failure(restoring)).message).toBe('topic u was deleted during its restore');
});

test('the metadata of backups and restores survive a snapshot', async () => {
  const world = await backupWorld();
  const { topicId } = await world.cluster.addTopic('t', 2);
  await world.send('t', ['a=1']);
  const { timeMs } = await world.backUp();
  await world.restore({ topic: 't', as: 'u' });
  // A dump is a snapshot, encoded and replayed.
  const { image } = await world.run(world.depsOf(world.client).cluster.snapshot());
  expect(image.backupMs).toBe(timeMs);
  expect(topicByName(image, 'u')!.restore).toMatchObject({
    isRunning: false,
    origins: [{ topicId, ends: [1, 0] }],
  });
});

test('a restore overwrites nothing, and names what stands in its way', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['a=1']);
  await world.run(world.admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await expect(world.restore()).rejects.toThrow('has no complete backup');
  await world.backUp();
  await expect(world.restore()).rejects.toThrow('the cluster is not empty: it has topic t');
  await expect(world.restore({ topic: 't' })).rejects.toThrow('topic t exists');
  await expect(world.restore({ topic: 'u' })).rejects.toThrow('has no topic u');
  await world.cluster.removeTopic('t');
  await world.cluster.addTopic('u');
  const member = world.client.consumer({ group: 'g', topics: ['u'] });
  const running = member.run(() => {});
  await world.pass(1_000);
  await expect(world.restore({ topic: 't' })).rejects.toThrow('group g has members');
  await expect(world.read('t')).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' });
  await world.run(Promise.all([member.close(), running]));
  await world.restore({ topic: 't' });
  expect((await offsetsOf(world, 'g'))[0]).toBe(1);
});

test('a finished restore is not repeated with other settings', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['a=1']);
  await world.backUp();
  await world.restore({ topic: 't', as: 'u' });
  const again = world.restore({ topic: 't', as: 'u', configs: { 'retention.ms': '-1' } });
  await expect(again).rejects.toMatchObject({ code: 'TOPIC_ALREADY_EXISTS' });
});

test('a restore warns of settings and times that cost records, and leaves internal names alone', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['a=1']);
  await world.backUp();
  await world.restore({
    topic: 't',
    as: 'u',
    configs: { 'cleanup.policy': 'compact' },
    force: true,
  });
  await world.restore({ topic: 't', as: 'v', untilMs: 1 });
  expect(world.warnings).toEqual([
    expect.stringContaining('topic u will keep only the newest record of each key'),
    expect.stringContaining('so the topic will be empty'),
  ]);
  await expect(world.restore({ topic: 't', as: '__scheduled' })).rejects.toThrow('belong to the');
});

test('the queues of a restore that was given up keep another backup out', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', large(3));
  const older = await world.backUp();
  await world.run(world.admin.createQueue('q', { topics: ['t'] }));
  await world.backUp();
  const other = await world.another();
  await other.restore();
  const names = (await other.run(other.admin.listTopics())).map(({ name }) => name);
  const ofQueue = names.filter((name) => !COORDINATOR_TOPICS.has(name));
  await other.run(other.admin.deleteTopics(ofQueue, { force: true }));
  await expect(other.restore({ backup: older.id })).rejects.toThrow('it has queue q');
});

test('a restored cluster counts the age of its last backup from the one that has filled it', async () => {
  const world = await backupWorld();
  const { timeMs } = await world.backUp();
  const other = await world.another();
  await other.restore();
  expect((await other.run(other.depsOf(other.client).cluster.snapshot())).image.backupMs).toBe(
    timeMs,
  );
});

test('a checkpoint of the original fits up to the ends of the backup, and a later one never', async () => {
  const world = await backupWorld();
  const { topicId } = await world.cluster.addTopic('t');
  await world.send('t', ['a=0', 'a=1']);
  await world.backUp();
  const replayFrom = (offset: number) => {
    const from = { topic: 't', topicId, offsets: [offset] };
    const replay = world.client.replay('t', { from, until: 'end', ...strings });
    return world.run(Array.fromAsync(replay, ({ value }) => value));
  };
  for (const more of [['a=new'], []]) {
    await world.cluster.removeTopic('t');
    await world.restore({ topic: 't' });
    await world.send('t', more);
    expect(await replayFrom(1)).toEqual(['1', 'new']);
    await expect(replayFrom(3)).rejects.toThrow('a backup that is older than the checkpoint');
    await world.backUp();
  }
});

test('a restore to a time ends within a batch, holds groups back, and applies later erase markers', async () => {
  const world = await backupWorld();
  const { run, admin, client, env } = world;
  await world.cluster.addTopic('t');
  const nowMs = env.clock.wallMs();
  const times = [-3, -2, 9, -1].map((n) => ({
    topic: 't',
    key: 'k',
    value: `${n}`,
    timestampMs: nowMs + n,
  }));
  await run(world.producer.sendBatch(times));
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await run(admin.createEventStore('e'));
  const events = client.eventStore('e', { value: 'string' });
  const both = ['ann', 'bob'].map((key) => ({ key, events: [key], expected: 'any' as const }));
  await run(events.appendMany(both));
  const untilMs = env.clock.wallMs();
  await world.pass(1_000);
  await run(events.append('bob', ['later'], { expected: 1 }));
  await run(events.erase('ann'));
  await world.backUp();

  const other = await world.another();
  await other.restore({ topic: 't', untilMs: nowMs });
  await other.send('t', ['k=new']);
  expect(await other.read('t')).toEqual(['0:k=-3', '1:k=-2', '2:k=new']);
  expect(await offsetsOf(other, 'g')).toEqual([2]);
  await other.restore({ topic: 'e', untilMs });
  expect(await other.read('e')).toEqual(['1:bob=bob']);
  await other.run(other.client.eventStore('e').append('bob', ['x'], { expected: 1 }));
  await other.restore({ topic: 'e', as: 'all' });
  // The first marker keeps the id of the erased append, which is still recent.
  expect(await other.read('all')).toEqual(['0:ann=null', '1:bob=bob', '2:bob=later', '3:ann=null']);
});

test('a transaction that is open at the cut, or at the time, is left out as a whole', async () => {
  const world = await backupWorld();
  const { run, env } = world;
  await world.cluster.addTopic('t', 2);
  const producer = world.client.producer({ transactionalId: 'x', ...strings });
  const aborted = producer.transaction(async (tx) => {
    await tx.send({ topic: 't', partition: 0, key: 'aborted', value: '0' });
    throw new Error('abort');
  });
  await world.failure(aborted);
  const slow = producer.transaction(async (tx) => {
    await tx.send({ topic: 't', partition: 0, key: 'slow', value: '0' });
    await tx.commitOffsets('g', [{ topic: 't', partition: 0, nextOffset: 1 }]);
    await delay(5_000, env.timers);
    await tx.send({ topic: 't', partition: 1, key: 'slow', value: '1' });
  });
  await world.pass(1_000);
  await world.send('t', ['plain=0']);
  const untilMs = env.clock.wallMs();
  const early = await world.backUp();
  await run(slow);
  await world.pass(100);
  await world.backUp();
  const contentOf = async (options: object) => {
    const other = await world.another();
    await other.restore(options);
    const { groups } = await other.run(other.admin.listGroups());
    return [...(await other.read('t')), ...(await other.read('t', 1)), groups.length];
  };
  expect(await contentOf({ backup: early.id })).toEqual(['3:plain=0', 0]);
  expect(await contentOf({ topic: 't', untilMs, recordsOnly: true })).toEqual(['3:plain=0', 0]);
  expect(await contentOf({})).toEqual(['2:slow=0', '3:plain=0', '0:slow=1', 1]);
});
