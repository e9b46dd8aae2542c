import { deepStrictEqual, match, ok, strictEqual } from 'node:assert/strict';
import { until } from '../../../support/cluster-processes.ts';
import { MAX_WAIT_MS, runImport, startImport } from './import-command.ts';

const COMPACTED = {
  'cleanup.policy': 'compact',
  'segment.ms': 1_000,
  'min.cleanable.dirty.ratio': 0.01,
};

/** `java/Traffic.java` writes to the first five. */
const TOPICS = {
  orders: { partitions: 3 },
  payments: { partitions: 2 },
  stamped: { partitions: 1, configs: { 'message.timestamp.type': 'LogAppendTime' } },
  state: { partitions: 2, configs: COMPACTED },
  // One replica, as another one might still have what this one has removed.
  forgetful: { partitions: 1, copies: 1, configs: { ...COMPACTED, 'delete.retention.ms': 100 } },
  trimmed: { partitions: 3 },
  large: { partitions: 1, configs: { 'max.message.bytes': 6_000_000 } },
};

/**
 * Moves all topics under load, while the command, a broker of Kafka and a node are killed.
 *
 * @param protocols of the groups that read meanwhile
 */
export async function moveUnderLoad(world, protocols: readonly string[]): Promise<void> {
  const { kafka, varve, onKafka } = world;
  const args = ['--all', ...world.from, ...world.to];
  const work = async (rounds = 5) => {
    const goal = (await onKafka('rounds')) + rounds;
    await until('all clients work', async () => (await onKafka('rounds')) >= goal, MAX_WAIT_MS);
  };
  await createTopics(world);
  await onKafka('startTraffic', { compacted: ['state', 'forgetful'], protocols });
  await work(15);
  await onKafka('stopTraffic');
  await writeHistory(world);
  await onKafka('startTraffic', { compacted: ['state'], protocols });
  {
    using slow = startImport([...args, '--rate', '1MiB']);
    await slow.says('MiB from Kafka');
  }
  {
    using following = startImport(args);
    await following.says('has caught up');
    await kafka.kill(1);
    if (kafka.ids.length > 1) await work();
    await kafka.start(1);
    await work();
    // Also the old starts again, as the killed broker may have forgotten them.
    await onKafka('trim', { topic: 'trimmed', offsets: [250, 200, 300] });
    await varve.node(2).kill();
    await work();
    strictEqual(following.child.exitCode, null, 'the import has outlived the failures');
  }
  using finishing = startImport([...args, '--finish']);
  await varve.start(2);
  await finishing.says('Then enter "yes"');
  await varve.node(1).kill();
  await work();
  await varve.start(1);
  finishing.child.stdin.write('yes\n');
  await finishing.says('waiting, as');
  await onKafka('stopTraffic');
  match((await finishing.succeeds()).stdout, /orders is open/);

  const records = await compareTopics(world);
  await compareGroups(world, records, protocols);
  match((await runImport(args)).stdout, /Kafka has got no record since/);
}

async function createTopics({ kafka: { ids }, onKafka }): Promise<void> {
  for (const [topic, { partitions, copies, configs }] of Object.entries(TOPICS)) {
    const replicas = Array.from({ length: partitions }, (_, at) =>
      ids.map((_, rank) => ids[(at + rank) % ids.length]).slice(0, copies),
    );
    await onKafka('create', { topic, replicas, configs });
  }
}

/** What has happened in Kafka before the import begins. */
async function writeHistory({ onKafka }): Promise<void> {
  for (const partition of [0, 1, 2])
    await onKafka('send', { topic: 'trimmed', partition, batches: 3, perBatch: 100 });
  // Inside a batch, between two, and at the end.
  await onKafka('trim', { topic: 'trimmed', offsets: [150, 200, 300] });
  // Far more than a fetch takes, so responses end inside a batch. The record is larger than one, too.
  await onKafka('send', { topic: 'large', batches: 15, perBatch: 70, bytes: 10_000 });
  await onKafka('send', { topic: 'large', bytes: 5_000_000 });
  await onKafka('send', { topic: 'large' });
  await onKafka('commit', { group: 'at-first', topic: 'orders', offsets: [0, 0, 0] });
  await onKafka('commit', { group: 'at-start', topic: 'trimmed', offsets: [250, 200, 300] });

  const settings = { 'isolation.level': 'read_uncommitted' };
  const hasForgotten = async () => {
    // Kafka compacts only closed segments, and only while there is something new.
    await onKafka('send', { topic: 'forgetful' });
    const records = await onKafka('read', { topic: 'forgetful', settings });
    return records.every(({ value }) => value !== null && value !== 'aborted');
  };
  await until('Kafka has removed tombstones and aborted records', hasForgotten, MAX_WAIT_MS);
  const isCompacted = async () => (await onKafka('read', { topic: 'state' }))[0].offset > 0;
  await until('Kafka has compacted', isCompacted, MAX_WAIT_MS);
}

const liveRecords = (records) =>
  [...new Map(records.map((each) => [each.key, each])).values()]
    .filter(({ value }) => value !== null)
    .sort((a, b) => a.partition - b.partition || a.offset - b.offset);

/** A difference of thousands of records would be too long to read. */
export function sameRecords(found, expected, what: string): void {
  ok(expected.length > 0, `${what} has records`);
  for (let at = 0; at < Math.max(found.length, expected.length); at++)
    deepStrictEqual({ [what]: found[at] }, { [what]: expected[at] });
}

/** Returns Kafka's records by topic. */
async function compareTopics({ onKafka, onVarve }) {
  const records = {};
  for (const [topic, { configs }] of Object.entries(TOPICS)) {
    const kept = configs?.['cleanup.policy'] === 'compact' ? liveRecords : (all) => all;
    records[topic] = await onKafka('read', { topic });
    sameRecords(kept(await onVarve('read', { topic })), kept(records[topic]), topic);
  }
  strictEqual(records.trimmed[0].offset, 250);
  match(records.stamped[0].time, /^LogAppendTime/);
  // Not even a reader of uncommitted records finds an aborted one in Varve.
  const all = { topic: 'payments', settings: { 'isolation.level': 'read_uncommitted' } };
  ok((await onKafka('read', all)).some(({ value }) => value === 'aborted'));
  sameRecords(await onVarve('read', all), records.payments, 'payments, uncommitted');
  return records;
}

async function compareGroups({ onKafka, onVarve }, records, protocols): Promise<void> {
  const groups = [
    ...protocols.map((protocol) => [protocol, 'orders', protocol]),
    ['at-first', 'orders'],
    ['at-start', 'trimmed'],
    ...[1, 2, 3].map((id) => [`teller-${id}`, 'payments']),
  ];
  for (const [group, topic, protocol = 'classic'] of groups) {
    const offsets = await onKafka('offsets', { group });
    deepStrictEqual(await onVarve('offsets', { group }), offsets);
    const unread = records[topic].filter(
      ({ partition, offset }) => offset >= offsets[`${topic}-${partition}`]?.offset,
    );
    const settings = { 'group.protocol': protocol };
    sameRecords(await onVarve('read', { topic, group, settings }), unread, `group ${group}`);
  }
}
