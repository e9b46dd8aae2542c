import { expect, test } from 'vitest';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import { changesText, headlineOf } from '../../../../../src/base/model/event-text.ts';
import { StateBudget } from '../../../../../src/base/model/state-budget.ts';
import { silentLogger } from '../../../../../src/base/telemetry/logger.ts';
import { GroupHistory } from '../../../../../src/core/broker/groups/group-history.ts';
import { simulatedEnv } from '../../../../simulation/env/simulated-env.ts';
import { shareWorld } from '../../../features/queues/broker/share/share-world.ts';
import { BrokerWorld } from '../broker-world.ts';

const SETTINGS = {
  'offsets.topic.num.partitions': '1',
  'group.initial.rebalance.delay.ms': '0',
  'group.consumer.session.timeout.ms': '10000',
  'group.consumer.heartbeat.interval.ms': '3000',
};
const ANN = 'User:ann at 192.0.2.7 asked for it';
const MIB = 1024 ** 2;
/** A classic consumer's subscription to the topic `t`. */
const SUBSCRIPTION = Buffer.from('0000' + '00000001' + '000174' + 'ffffffff', 'hex');

/** The group `g` and the topic `t`, as the user ann reaches them. */
async function groupWorld() {
  const world = await BrokerWorld.open(SETTINGS);
  await world.createTopic('t', 2);
  const caller = { ...nodeCaller, principal: 'User:ann', host: '192.0.2.7', clientId: 'tool' };
  const ann = world.broker.api.as(caller);
  await world.run(ann.findCoordinator('g'));
  const origin = { instanceId: null, clientId: 'app', clientHost: 'h' };
  let told = 0;
  const history = () => world.run(ann.groupHistory('g'));
  return {
    world,
    ann,
    history,
    beat: (memberId, memberEpoch, more = {}) =>
      world.run(
        ann.heartbeatModern({
          ...origin,
          groupId: 'g',
          memberId,
          memberEpoch,
          rackId: null,
          serverAssignor: null,
          subscribedTopicRegex: null,
          rebalanceTimeoutMs: memberEpoch === 0 ? 4_000 : null,
          subscribedTopicNames: memberEpoch === 0 ? ['t'] : null,
          ownedPartitions: memberEpoch === 0 ? [] : null,
          ...more,
        }),
      ),
    join: (more = {}) =>
      ann.joinGroup('g', {
        ...origin,
        memberId: '',
        protocolType: 'consumer',
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs: 4_000,
        protocols: [{ name: 'range', metadata: SUBSCRIPTION }],
        ...more,
      }),
    sync: ({ memberId, generation }, instanceId = null) =>
      world.run(
        ann.syncGroup('g', {
          ...{ memberId, instanceId, generation, protocolType: null, protocol: null },
          assignments: new Map(),
        }),
      ),
    reset: (offset, more = {}, group = 'g') =>
      world.run(
        ann.commitOffsets(group, {
          ...{ memberId: '', instanceId: null, generation: -1 },
          offsets: [
            {
              partition: { topic: 't', partition: 0 },
              offset,
              leaderEpoch: -1,
              metadata: '',
              ...more,
            },
          ],
        }),
      ),
    /** The events since the last call, without random ids and durations. */
    async news() {
      const { events } = await history();
      const fresh = events.slice(told);
      told = events.length;
      return fresh.map((event) =>
        `${headlineOf(event)}: ${[changesText(event), event.reason].filter(Boolean).join('; ')}`
          .replaceAll(/-[\w-]{22}\b/g, '')
          .replace(/^a rebalance ended: all members have their partitions, after .*/, 'ended'),
      );
    },
    logged: (message) =>
      world.lines.filter((line) => line.message === message).map(({ fields }) => fields),
  };
}

test('a member that dies is logged with its host, and so is the rebalance that it causes', async () => {
  const { world, beat, news, logged } = await groupWorld();
  await beat('a', 0, { subscribedTopicNames: ['other'] });
  expect(await news()).toEqual([
    `member a joined: ${ANN}, as client app`,
    'a rebalance began: member a joined',
    'ended',
  ]);
  await beat('b', 0);
  await beat('a', 1);
  await news();
  await world.pass(6_000);
  await beat('a', 2);
  expect(await news()).toEqual([]);
  await world.pass(6_000);
  const reason = 'it sent no heartbeat for 10 seconds; it ran at h, as client app';
  expect(logged('a member of a group expired')).toEqual([{ group: 'g', member: 'b', reason }]);
  expect(await news()).toEqual([
    `member b expired: ${reason}`,
    'a rebalance began: member b expired',
  ]);
  await beat('a', 2);
  expect(await news()).toEqual(['ended']);
  await beat('a', 3, { subscribedTopicNames: ['t'] });
  await world.run(world.useCases.createPartitions([{ name: 't', totalCount: 3 }], false, 'all'));
  await beat('a', -1);
  expect(await news()).toEqual([
    'member a rejoined: its subscription has changed',
    'a rebalance began: member a rejoined',
    'ended',
    'a rebalance began: its topics or their partitions changed',
    `member a left: ${ANN}, as client app`,
  ]);
});

test('a member that keeps its partitions for too long expires for that reason', async () => {
  const { world, beat, news } = await groupWorld();
  await beat('a', 0);
  await beat('b', 0);
  await beat('a', 1);
  await news();
  await world.pass(5_000);
  expect(await news()).toEqual([
    'member a expired: it did not give up its partitions within 4 seconds; it ran at h, as client app',
  ]);
});

test('a static member leaves and returns without a rebalance, and an operator removes it', async () => {
  const { world, ann, beat, news } = await groupWorld();
  await beat('a', 0, { instanceId: 'i' });
  await news();
  await beat('a', -2, { instanceId: 'i' });
  await beat('b', 0, { instanceId: 'i' });
  await beat('c', 0, { instanceId: 'i', takesOverInstance: true });
  await world.run(ann.leaveGroup('g', [{ memberId: '', instanceId: 'i', reason: 'it hangs' }]));
  expect(await news()).toEqual([
    `member a left: ${ANN}, as client app; its partitions wait for it`,
    `member b joined: ${ANN}, as client app`,
    'member b left: a new member has taken over its instance id',
    `member c joined: ${ANN}, as client app`,
    `member c left: ${ANN}, as client tool: it hangs`,
  ]);
});

test('a classic group tells its joins, expiries and rebalances', async () => {
  const { world, ann, join, sync, news } = await groupWorld();
  const first = await world.run(join());
  await sync(first);
  await sync(await world.run(join({ memberId: first.memberId })));
  expect(await news()).toEqual([
    `member app joined: ${ANN}, as client app`,
    'a rebalance began: member app joined',
    'ended',
    'member app rejoined: it leads the group, and may have seen its topics change',
    'a rebalance began: member app rejoined',
    'ended',
  ]);
  await sync(await world.run(join({ clientId: 'new' })));
  await world.pass(11_000);
  expect(await news()).toEqual([
    `member new joined: ${ANN}, as client new`,
    'a rebalance began: member new joined',
    'member app expired: the rebalance timeout passed before it joined again; it ran at h, as client app',
    'ended',
    'member new expired: it sent no heartbeat for 10 seconds; it ran at h, as client new',
  ]);
  const { memberId } = await world.run(join());
  const reason = 'consumer poll timeout has expired.';
  await world.run(ann.leaveGroup('g', [{ memberId, instanceId: null, reason }]));
  expect((await news()).at(-1)).toBe(`member app left: ${ANN}, as client tool: ${reason}`);
});

test('a change of the protocol makes no member join or leave', async () => {
  const { world, ann, join, sync, beat, news } = await groupWorld();
  const classic = await world.run(join());
  await sync(classic);
  await news();
  await beat('modern', 0);
  await beat('modern', -1);
  await world.run(ann.heartbeatClassic('g', { ...classic, instanceId: null }, classic.generation));
  expect((await world.run(ann.describeClassicGroup('g'))).members).toHaveLength(1);
  expect((await news()).filter((line) => line.startsWith('member'))).toEqual([
    `member modern joined: ${ANN}, as client app`,
    `member modern left: ${ANN}, as client app`,
  ]);
});

test('the only member of a share group expires although nobody asks', async () => {
  const { world, beat } = await shareWorld();
  await beat('m', 0, ['t']);
  await beat('n', 0, ['t']);
  await beat('n', -1);
  await world.pass(60_000);
  const lines = world.lines.filter(({ fields }) => fields.member !== undefined);
  expect(lines.map(({ message, fields }) => `${fields.member}: ${message}`)).toEqual([
    'm: a member joined a group',
    'n: a member joined a group',
    'n: a member left a group',
    'm: a member of a group expired',
  ]);
  expect(lines[0].fields.reason).toMatch(/^User:ANONYMOUS .*asked for it/);
});

test('resets and deletions name who made them, and refused ones are no events', async () => {
  const { world, ann, reset, beat, news, logged } = await groupWorld();
  const who = `${ANN}, as client tool`;
  for (const offset of [7, 7, 2]) await reset(offset);
  await world.run(
    ann.deleteOffsets(
      'g',
      [0, 1].map((partition) => ({ topic: 't', partition })),
    ),
  );
  await world.run(ann.deleteGroup('g'));
  expect(await news()).toEqual([
    `1 offset was reset: t-0: none -> 7; ${who}`,
    `1 offset was reset: t-0: 7 -> 2; ${who}`,
    `1 offset was deleted: t-0: 2 -> none; ${who}`,
    `the group was deleted: ${who}`,
  ]);
  await beat('a', 0);
  await news();
  await reset(9);
  await world.run(ann.deleteGroup('g'));
  expect(await news()).toEqual([]);
  expect(logged('offsets of a group were reset')).toMatchObject([
    {},
    { group: 'g', count: 1, changes: ['t-0: 7 -> 2'], reason: who },
  ]);
});

test('a Kafka consumer without membership does not fill the history with its commits', async () => {
  const { world, reset, news } = await groupWorld();
  for (let offset = 1; offset <= 40; offset++) {
    await reset(offset, { isOfKafka: true });
    await world.pass(5_000);
  }
  expect(await news()).toHaveLength(3);
  await reset(10, { isOfKafka: true });
  await world.pass(61_000);
  await reset(90, { isOfKafka: true });
  expect(await news()).toEqual([
    expect.stringMatching('40 -> 10'),
    expect.stringMatching('10 -> 90'),
  ]);
});

test('the offsets of a topic are hidden from who may not describe it', async () => {
  const { world, reset, history } = await groupWorld();
  await reset(7);
  world.broker.services.access.shows = (_, { resource }) => resource !== 'topic';
  expect((await history()).events).toMatchObject([{ kind: 'offsets-reset', changes: [] }]);
});

test('who has added partitions is hidden from who may not see the events of the cluster', async () => {
  const { world, reset, history } = await groupWorld();
  await reset(7);
  const growth = { kind: 'partitions-added', subject: 't', count: 1, changes: [] };
  world.broker.services.events.record(1, [growth], ANN);
  const added = async () => (await history()).events.find(({ subject }) => subject === 't');
  expect(await added()).toMatchObject({ kind: 'partitions-added', reason: ANN });
  world.broker.services.access.shows = (_, { resource }) => resource !== 'cluster';
  expect(await added()).toMatchObject({ kind: 'partitions-added', reason: 'it was asked for' });
});

test('the log has limits for each group and for the node, and counts the rest', async () => {
  const { world, reset, beat, history, logged } = await groupWorld();
  for (let offset = 1; offset <= 60; offset++) await reset(offset);
  const { events, sinceMs } = await history();
  expect([events.length, events[0].changes[0].after]).toEqual([50, '11']);
  expect(sinceMs).toBeLessThanOrEqual(events[0].timeMs);
  expect(logged('offsets of a group were reset')).toHaveLength(20);
  for (let at = 0; at < 200; at++) await reset(1, {}, `g${at}`);
  expect(logged('offsets of a group were reset')).toHaveLength(200);
  await beat('a', 0);
  expect(logged('a member joined a group')).toHaveLength(1);
  await world.pass(60_000);
  expect(logged('further events of groups were not logged')).toMatchObject([
    { kind: 'offsets-reset', count: 60, groups: { 0: 'g', 1: 'g180', length: 10 } },
  ]);
  await reset(0);
  expect(logged('offsets of a group were reset')).toHaveLength(201);
});

test('events are counted in the budget, have a limit, give way, and end with their shard', () => {
  const deferred = [];
  const limits = { heapBytes: 10 * MIB, offHeapBytes: 0, tlsBytes: 0 };
  const stateBudget = new StateBudget(limits, (work) => deferred.push(work));
  const { env } = simulatedEnv({ seed: 1 });
  const shard = new GroupHistory({ ...env, logger: silentLogger, stateBudget }).open();
  const used = () => stateBudget.heap.bytesByKind().get('group-events') ?? 0;
  const long = 'x'.repeat(32_000);
  for (let at = 0; at < 3_000; at++) {
    for (const group of [`g${at}`, 'busy'])
      shard.note(group, { kind: 'member-joined', subject: long, reason: long });
  }
  expect(used()).toBeGreaterThan(3.9 * MIB);
  expect(used()).toBeLessThanOrEqual(4 * MIB);
  const counts = () => ['g0', 'g2000', 'busy'].map((group) => shard.of(group).events.length);
  expect(counts()).toEqual([0, 1, 50]);
  stateBudget.heap.charge({ kind: 'jobs', name: 'q' }, 9 * MIB);
  deferred.shift()();
  expect(used()).toBeLessThanOrEqual(MIB);
  expect(counts()).toEqual([0, 0, 50]);
  shard.end();
  shard.note('busy', { kind: 'member-left', subject: 'm', reason: 'late' });
  expect([used(), counts()]).toEqual([0, [0, 0, 0]]);
});
