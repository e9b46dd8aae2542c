import { expect, test } from 'vitest';
import { BrokerWorld, item, told } from '../broker/broker-world.ts';
import { makeBatch } from './log-world.ts';

/** Kafka's topic settings with their defaults, from `LogConfig` of 4.4.0. */
const KAFKA = Object.fromEntries(
  `cleanup.policy=delete compression.gzip.level=-1 compression.lz4.level=9 compression.type=producer
  compression.zstd.level=3 delete.retention.ms=86400000 file.delete.delay.ms=60000
  flush.messages=9223372036854775807 flush.ms=9223372036854775807 follower.replication.throttled.replicas=
  index.interval.bytes=4096 leader.replication.throttled.replicas= local.retention.bytes=-2
  local.retention.ms=-2 max.compaction.lag.ms=9223372036854775807 max.message.bytes=1048588
  message.timestamp.after.max.ms=3600000 message.timestamp.before.max.ms=9223372036854775807
  message.timestamp.type=CreateTime min.cleanable.dirty.ratio=0.5 min.compaction.lag.ms=0
  min.insync.replicas=1 preallocate=false remote.log.copy.disable=false remote.log.delete.on.disable=false
  max.decompressed.message.bytes=2147483639 remote.copy.lag.bytes=-1 remote.copy.lag.ms=0
  remote.storage.enable=false retention.bytes=-1 retention.ms=604800000 segment.bytes=1073741824
  segment.index.bytes=10485760 segment.jitter.ms=0 segment.ms=604800000 unclean.leader.election.enable=false`
    .split(/\s+/)
    .map((line) => line.split('=')),
);

async function described(configs) {
  const world = await BrokerWorld.open();
  await world.createTopic('t', 1, configs);
  const entries = world.useCases.describeTopicConfigs('t');
  return { world, values: Object.fromEntries(entries.map(({ name, value }) => [name, value])) };
}

test('a topic takes all settings of Kafka, and has the same defaults but one', async () => {
  expect(Object.keys(KAFKA)).toHaveLength(36);
  const all = {
    ...KAFKA,
    durability: 'durable',
    'key.index': 'none',
    'deletion.protection': 'false',
    'errors.deadletterqueue.group.enable': 'false',
    'retention.ignored.queues': '',
    'allowed.writes': 'all',
    'compression.active': 'false',
    'copy.source': '',
    'copy.source.end': '',
    'copy.cutover': '',
    'copy.incomplete': 'false',
    'deduplication.window.ms': '0',
    'principal.header': 'false',
    'witness.wait.ms': '-1',
  };
  expect((await described(KAFKA)).values).toEqual(all);
  expect((await described({})).values).toEqual({ ...all, 'min.insync.replicas': '2' });
});

test.for([
  ['preallocate', 'True', 'true'],
  ['min.cleanable.dirty.ratio', '1.0E-4', '0.0001'],
  ['retention.ms', '+007', '7'],
  ['retention.bytes', '-5', '-1'],
  ['cleanup.policy', '', ''],
  ['cleanup.policy', 'delete, delete', 'delete'],
  ['compression.type', 'uncompressed', 'uncompressed'],
  ['leader.replication.throttled.replicas', '0:1, 1:2', '0:1,1:2'],
  ['segment.index.bytes', '4', '4'],
])('%s=%s is taken as Kafka takes it, and the topic works', async ([key, text, stored]) => {
  const { world, values } = await described({ [key]: text });
  expect(values[key]).toBe(stored);
  await world.produce([item('t', 0, makeBatch())]);
  expect(told(await world.produce([item('t', 0, makeBatch())]))).toEqual(['1 NONE']);
});

test('an invalid value is refused, also of a setting without effect', async () => {
  await expect(described({ 'flush.ms': 'soon' })).rejects.toThrow('flush.ms');
  const replicas = { 'leader.replication.throttled.replicas': 'all' };
  await expect(described(replicas)).rejects.toThrow('PARTITION:BROKER');
});
