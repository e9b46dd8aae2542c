import { expect, test } from 'vitest';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { accessOf } from '../support/access-world.ts';
import { KafkaFetcher, type Position } from '../support/kafka-fetcher.ts';
import { firstSeed } from '../support/property-seed.ts';
import { ConnectionWorld } from '../unit/api/kafka/connection-world.ts';
import { item } from '../unit/core/broker/broker-world.ts';
import { TransactionWorld } from '../unit/core/broker/transactions/transaction-world.ts';
import { makeBatch } from '../unit/core/log/log-world.ts';

const SEEDS = 8;
const STEPS = 120;
const keyOf = ({ topic, partition }: Position): string => `${topic}-${partition}`;

async function run(seed: number, seen: Set<string>): Promise<void> {
  const random = new SimulatedRandom(seed);
  const transactions = await TransactionWorld.open({
    'access.mode': 'enforce',
    'log.retention.ms': '-1',
  });
  const { world, api } = transactions;
  const { grant, revoke } = accessOf(world);
  await grant({ user: '*', consumer: '*' });
  await world.createTopic('other', 2);
  const producer = await transactions.producer();
  const connection = new ConnectionWorld(world);
  const version = seed % 2 === 0 ? random.between(7, 12) : random.between(13, 17);
  const [session, plain] = [0, 1].map(
    () => new KafkaFetcher(connection.ask.bind(connection), version),
  );
  const positions = new Map<string, Position>();
  /** The offsets that the client was last told. */
  const known = new Map<string, string>();
  let changed: Position[] = [];
  let isolationLevel = random.below(2);
  let isInTransaction = false;
  let denial: object | undefined;
  const anyTopic = () => random.pick(['orders', 'other']);
  const seek = (name = anyTopic()) => {
    const topic = version < 13 ? name : api.findTopic(name).topicId;
    changed.push({ topic, partition: random.below(2), fetchOffset: random.below(3) });
  };
  const actions = [
    seek,
    seek,
    () => world.produce([item(anyTopic(), random.below(2), makeBatch())]),
    () => world.run(api.deleteRecords(anyTopic(), random.below(2), -1)),
    () => {
      isolationLevel = random.below(2);
    },
    async () => {
      if (isInTransaction) await producer.finish(random.chance(0.5));
      else await world.run(producer.send('x', random.below(2)));
      isInTransaction = !isInTransaction;
    },
    async () => {
      if (denial !== undefined) await revoke(denial);
      denial = denial ? undefined : { user: '*', consumer: anyTopic(), deny: true };
      if (denial !== undefined) await grant(denial);
    },
    async () => {
      if (random.chance(0.7)) return;
      await world.run(api.deleteTopics([{ name: 'other' }]));
      await world.createTopic('other', 2);
    },
  ];
  seek();
  for (let step = 0; step < STEPS; step++) {
    await random.pick(actions)();
    for (const each of changed) positions.set(keyOf(each), each);
    const forgotten =
      positions.size > 3 && random.chance(0.2) ? [random.pick([...positions.values()])] : [];
    for (const each of forgotten) for (const map of [positions, known]) map.delete(keyOf(each));
    const got = await session.fetch(changed, { isolationLevel }, forgotten);
    const full = await plain.fetch([...positions.values()], { isolationLevel, sessionEpoch: -1 });
    const news = full.partitions.filter((each) => {
      const state = `${[each.highWatermark, each.lastStableOffset, each.logStartOffset]}`;
      const isNew = known.get(keyOf(each)) !== state;
      known.set(keyOf(each), state);
      const kind = each.errorCode
        ? `error ${each.errorCode}`
        : each.records
          ? 'records'
          : isNew
            ? 'offsets'
            : 'nothing';
      seen.add(kind);
      return kind !== 'nothing';
    });
    const byKey = (all) => Object.groupBy(all, keyOf);
    expect([got.errorCode, byKey(got.partitions)], `seed ${seed}, step ${step}`).toEqual([
      0,
      byKey(news),
    ]);
    changed = news
      .filter(({ records }) => records !== '' && random.chance(0.8))
      .map(({ topic, partition, lastStableOffset, highWatermark }) => ({
        topic,
        partition,
        fetchOffset: isolationLevel === 1 ? lastStableOffset : highWatermark,
      }));
    for (const { topic, partition } of news.filter(({ errorCode }) => errorCode === 1)) {
      const name = version < 13 ? topic : api.findTopicById(topic).name;
      changed.push({
        topic,
        partition,
        fetchOffset: transactions.partition(partition, name).log.logStartOffset,
      });
    }
  }
}

test('a fetch in a session has exactly what is new in a fetch without one', async () => {
  const seen = new Set<string>();
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) await run(seed, seen);
  expect([...seen]).toEqual(
    expect.arrayContaining(['records', 'offsets', 'nothing', 'error 1', 'error 29', 'error 100']),
  );
});
