import { expect, test } from 'vitest';
import { hangingIn, scanTransactions } from '../../../src/client/admin/transaction-scan.ts';
import { effort } from '../../support/effort.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import { written } from './one-partition.ts';

/**
 * Random histories in which only `__transaction_state` loses records. It is on nodes 1 and 2, and
 * the data are on nodes 3 and 4.
 */

const IDS = [...'abcdefghijkl'];
const PARTITIONS = 4;
const TIMEOUT_MS = 20_000;
const SEEDS = Array.from({ length: effort(20, 3) }, (_, index) => index + 1);

interface Attempt {
  readonly id: string;
  readonly values: string[];
  asksToCommit?: boolean;
  /** `committed`, `abandoned`, or an error code. */
  outcome?: string;
  /** Its decision may have been lost before all its markers were written. */
  mayBeTorn?: boolean;
}

async function setUp(random: SimulatedRandom) {
  const world = await written();
  const { cluster, client, admin } = world;
  const sleep = (ms) => new Promise((wake) => cluster.clients.env.timers.after(ms, wake));
  const open = (transactionalId) =>
    client.producer({ transactionalId, transactionTimeoutMs: TIMEOUT_MS, value: 'string' });
  const place = async (topic, replicasOf) => {
    const partitions = (await admin.describeTopic(topic)).partitions.map(({ partition }) => ({
      topic,
      partition,
      replicaIds: replicasOf(partition),
    }));
    await admin.reassignPartitions({ partitions });
  };
  await cluster.run(admin.createTopic({ name: 'data', partitionCount: PARTITIONS }));
  await cluster.run(open('creates the topic').transaction(() => {}));
  await cluster.run(place('__transaction_state', () => [1, 2]));
  await cluster.run(place('data', (partition) => [3 + (partition % 2)]));
  await world.settle();

  const producers = new Map(IDS.map((id) => [id, open(id)]));
  const history: Attempt[] = [];
  async function transact(id: string, commits: boolean) {
    const attempt: Attempt = { id, values: [] };
    const name = `${id}${history.push(attempt)}`;
    const done = producers.get(id).transaction(async (tx) => {
      for (let left = random.between(2, 4); left > 0; left--) {
        const value = `${name}.${left}`;
        attempt.values.push(value);
        await tx.send({ topic: 'data', partition: random.below(PARTITIONS), value });
        await sleep(random.pick([0, 10, 100, 2_000]));
      }
      if (!commits) throw new Error('abandoned');
      attempt.asksToCommit = true;
    });
    attempt.outcome = await done.then(
      () => 'committed',
      (error) => error.code ?? error.message,
    );
    return attempt.outcome;
  }
  /** Runs transactions of all ids, some by new producers, until the result is called. */
  function startLoad() {
    let isRunning = true;
    const loops = IDS.map(async (id) => {
      while (isRunning) {
        if (random.chance(0.1)) producers.set(id, open(id));
        await transact(id, random.chance(0.75));
        await sleep(random.pick([0, 0, 100, 2_000]));
      }
    });
    return () => {
      isRunning = false;
      return cluster.run(Promise.all(loops));
    };
  }
  return { ...world, history, transact, startLoad };
}

test.for(SEEDS)('transactions survive unclean elections of coordinators: seed %i', async (seed) => {
  const random = new SimulatedRandom(seed);
  const { cluster, client, admin, history, ...world } = await setUp(random.fork('load'));
  const pause = () => cluster.pass(random.below(random.pick([30, 500, 3_000])));
  const cutPoint = () => ({
    rollBack: world.snapshot(2),
    kept: new Set(history.filter(({ outcome }) => outcome === 'committed')),
  });
  /** While node 3 is down, decisions wait for their markers. */
  async function atRandomMoment(act: () => void) {
    await pause();
    const delaysMarkers = random.chance(0.6);
    if (delaysMarkers) cluster.crash(3);
    await pause();
    act();
    if (delaysMarkers) await cluster.run(cluster.start(3)).then(pause);
  }
  async function abortHanging() {
    const survey = await scanTransactions(admin, cluster.clients.env.clock.wallMs(), {});
    for (const each of survey.stray.filter(({ isHanging }) => isHanging))
      await admin.abortHangingTransaction(hangingIn(survey, each));
  }

  let cut = cutPoint();
  const stopLoad = world.startLoad();
  for (let elections = 0; elections < 3; elections++) {
    // Otherwise the log goes back to before the previous election, or before all ids.
    if (random.chance(0.8)) await atRandomMoment(() => (cut = cutPoint()));
    await atRandomMoment(() => {
      for (const node of [1, 2]) cluster.crash(node, 'power');
      for (const id of IDS) {
        // A transaction can write only when the one before it has all its markers.
        const last = history.findLast((each) => each.id === id && each.asksToCommit);
        if (last !== undefined && !cut.kept.has(last)) last.mayBeTorn = true;
      }
    });
    await world.settle();
    cut.rollBack();
    await world.start(2);
    await cluster.run(admin.electLeaders([], { unclean: true, force: true }));
    await world.start(1);
    if (random.chance(0.5)) await cluster.run(abortHanging());
  }
  await stopLoad();

  for (const id of IDS) {
    // This may be the producer's first transaction since the election.
    await cluster.run(world.transact(id, true));
    expect(await cluster.run(world.transact(id, true))).toBe('committed');
  }
  await world.settle();
  await cluster.run(abortHanging());
  expect((await cluster.run(admin.listOpenTransactions())).transactions).toEqual([]);

  const options = { topics: ['data'], from: 'earliest', until: 'end', value: 'string' };
  const records = await cluster.run(Array.fromAsync(client.consumer(options)));
  const visible = new Set(records.map(({ value }) => value));
  expect(visible.size, 'no record is there twice').toBe(records.length);
  for (const attempt of history) {
    const count = attempt.values.filter((value) => visible.has(value)).length;
    const seen = count === 0 ? 'none' : count === attempt.values.length ? 'all' : 'part';
    expect(allowedFor(attempt), JSON.stringify(attempt)).toContain(seen);
  }
  expect([...cluster.errors, ...cluster.nodes.values().flatMap(({ fatal }) => fatal)]).toEqual([]);
});

/** How much of a transaction readers may see. No other outcome is expected. */
function allowedFor({ outcome, mayBeTorn }: Attempt): string[] {
  if (outcome === 'abandoned' || outcome === 'TRANSACTION_ABORTED') return ['none'];
  if (outcome !== 'committed' && outcome !== 'OUTCOME_UNKNOWN') return [];
  if (mayBeTorn) return ['all', 'part', 'none'];
  return outcome === 'committed' ? ['all'] : ['all', 'none'];
}
