import { expect, test } from 'vitest';
import { ConnectionWorld } from '../connection-world.ts';

async function opened(settings = {}) {
  const world = await ConnectionWorld.open({ 'offset.metadata.max.bytes': '4', ...settings });
  await world.world.createTopic('t', 2);
  await world.ask('FindCoordinator', 0, { key: 'g' });
  const commit = (partitions, more = {}, version = 9) =>
    world.ask('OffsetCommit', version, {
      groupId: 'g',
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1,
      topics: partitions.map(([name, partitionIndex, committedMetadata]) => ({
        name,
        partitions: [
          { partitionIndex, committedOffset: 1, committedLeaderEpoch: -1, committedMetadata },
        ],
      })),
      ...more,
    });
  return { world, commit };
}

const outcomes = ({ topics }) =>
  topics.map(({ name, partitions: [{ partitionIndex, errorCode }] }) => [
    ...[name, partitionIndex, errorCode],
  ]);

test.each([2, 6, 9])('in version %i each partition has its own outcome', async (version) => {
  const { commit } = await opened();
  const asked = [
    ['t', 2, ''],
    ['t', 1, 'long!'],
    ['who', 0, ''],
    ['t', 0, null],
  ];
  expect(outcomes(await commit(asked, {}, version))).toEqual([
    ['t', 2, 3],
    ['t', 1, 12],
    ['who', 0, 3],
    ['t', 0, 0],
  ]);
});

test('a refusal of the group holds for each partition', async () => {
  const { commit } = await opened();
  const asked = [
    ['t', 0, ''],
    ['t', 1, ''],
  ];
  const codes = async (more) => outcomes(await commit(asked, more)).map(([, , code]) => code);
  expect(await codes({ generationIdOrMemberEpoch: 3, memberId: 'm' })).toEqual([22, 22]);
  expect(await codes({ groupId: 'g'.repeat(1_025) })).toEqual([24, 24]);
});

test('a retention time of the commit counts instead of that of the broker, shorter or longer', async () => {
  const { world, commit } = await opened({
    'offsets.retention.minutes': '1',
    'offsets.retention.check.interval.ms': '1000',
  });
  await commit([['t', 0, '']], { retentionTimeMs: 5_000 }, 4);
  await commit([['t', 1, '']], { retentionTimeMs: 100_000 }, 4);
  const keptAfter = async (ms: number) => {
    await world.world.pass(ms);
    const offsets = await world.world.run(world.world.useCases.fetchOffsets('g'));
    return offsets.map(({ partition }) => partition.partition).sort();
  };
  expect(await keptAfter(3_000)).toEqual([0, 1]);
  expect(await keptAfter(5_000)).toEqual([1]);
  expect(await keptAfter(80_000)).toEqual([1]);
  expect(await keptAfter(20_000)).toEqual([]);
});

test.each([
  [
    'stay by default',
    {},
    [
      [1, 0],
      [1, 0],
      [1, 0],
    ],
  ],
  [
    'expire if that is set, with a warning before and after',
    { 'offsets.retention.minutes': '10080' },
    [
      [1, 0],
      [1, 1],
      [0, 2],
    ],
  ],
])('the offsets of a Kafka client %s', async (_, settings, expected) => {
  const { world: connection, commit } = await opened({
    'group.lag.max.series': '0',
    'offsets.topic.num.partitions': '1',
    ...settings,
  });
  const { world } = connection;
  await commit([['t', 0, '']]);
  await world.crashAndStart();
  const after = async (days: number) => {
    world.machine.env.clock.jumpWall(days * 86_400_000);
    await world.pass(1_800_000);
    const told = world.lines.filter(({ message }) => message.includes('idle group'));
    return [(await world.run(world.useCases.fetchOffsets('g'))).length, told.length];
  };
  expect([await after(5.5), await after(1), await after(1)]).toEqual(expected);
});
