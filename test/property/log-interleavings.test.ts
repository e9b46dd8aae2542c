import { expect, test } from 'vitest';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import {
  brokerConfig,
  JOURNAL,
  LogWorld,
  makeBatch,
  smallTopic,
} from '../unit/core/log/log-world.ts';

const SEEDS = effort(750);
const STEPS = 90;

/** Begins work on a log without waiting for the work before. Returns what has failed. */
async function interleave(seed: number): Promise<unknown[]> {
  const random = new SimulatedRandom(seed);
  const world = new LogWorld(seed);
  if (random.chance(0.5)) world.config = { ...brokerConfig, ...JOURNAL };
  world.topicConfig = {
    ...smallTopic,
    durability: random.pick(['durable', 'durable', 'replicated']),
    retentionBytes: random.pick([6_000, -1]),
  };
  await world.start();
  const { log } = world;
  const [running, errors] = [[], []];
  const begin = (work) => running.push(work.catch((error) => errors.push(error)));
  // A follower truncates once at a time, and appends nothing meanwhile.
  let isTruncating = false;
  const truncate = (work) => {
    if (isTruncating) return;
    isTruncating = true;
    begin(work().finally(() => (isTruncating = false)));
  };
  const append = () =>
    isTruncating || world.append(makeBatch({ count: random.between(1, 4), valueBytes: 300 }));
  const restart = async (logStartOffset) => {
    await log.truncateFullyAndStartAt(logStartOffset);
    const evictedTo = logStartOffset + random.pick([0, 5]);
    const empty = { uncheckedBefore: 0, epochs: [], files: [] };
    await log.installReplicaSnapshot({ logStartOffset, evictedTo, ...empty });
  };
  const evict = async ({ revision } = log) =>
    log.evict(await log.evictableEnd(1e9, 0, 1e9), revision);
  const steps = [
    ...Array(6).fill(append),
    () => log.commitTo(random.between(0, log.logEndOffset)),
    () => begin(log.advanceLogStart(random.between(0, log.flushedOffset))),
    () => truncate(() => log.truncateTo(random.between(log.localStartOffset, log.logEndOffset))),
    () => random.chance(0.3) && truncate(() => restart(random.below(60))),
    () => begin(log.applyRetention(null, log.highWatermark)),
    () => begin(evict()),
    () => log.roll(),
  ];
  const someCalls = async () => {
    for (let left = random.pick([0, 1, 2, 3, 5, 40]); left > 0; left--)
      await world.env.files.stat('data');
  };
  for (let step = 0; step < STEPS && errors.length === 0; step++) {
    random.pick(steps)();
    if (random.chance(0.25)) await world.settle(random.below(5));
    else await world.run(Promise.race([Promise.all(running), someCalls()]));
  }
  if (isTruncating) await world.run(Promise.all(running));
  begin(log.close());
  await world.run(Promise.all(running));
  return [...errors, ...world.failures];
}

test('no order of appends, truncations, retention and eviction fails an assertion', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++)
    expect(await interleave(seed), `seed ${seed}`).toEqual([]);
});

test('a truncation may overtake a start that would delete its segment', async () => {
  const world = new LogWorld(1);
  await world.start();
  for (let left = 12; left > 0; left--)
    await world.appendDurably(makeBatch({ count: 2, valueBytes: 600 }));
  const { log } = world;
  const raised = log.advanceLogStart(20);
  await world.machine.scheduler.run(() => log.checkpoint().logStartOffset === 20);
  await world.run(Promise.all([raised, log.truncateTo(2)]));
  await world.restartCleanly();
  expect(world.log).toMatchObject({ logStartOffset: 2, logEndOffset: 2, isDamaged: false });
});
