import { expect, test } from 'vitest';
import { SurvivingNode } from '../../src/server/storage/quorum-recovery.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { DATA_DIR, hostOf, ServerCluster } from '../support/server-cluster.ts';

const SEEDS = effort(16);
const RESTORED = [1, 2];

/**
 * Two of three voters are restored from a backup, and go their own way while the third runs on, cut
 * off. Raft promises nothing then. The third must still keep what it knows to be committed.
 * Returns whether it was the hardest case: their only snapshot ends exactly where its log does.
 */
async function restoreMajority(seed: number): Promise<boolean> {
  const random = new SimulatedRandom(seed);
  const cluster = await ServerCluster.started(seed);
  const settings = { 'metadata.snapshot.interval.entries': random.pick(['3', '10000']) };
  const restart = async (ids: number[]) => {
    for (const id of ids) cluster.crash(id);
    await cluster.run(Promise.all(ids.map((id) => cluster.start(id, settings))));
  };
  await cluster.pass(500);
  const backup = RESTORED.map((id) => cluster.node(id).machine.disk.state.clone());
  if (random.chance(0.5)) await restart([1, 2, 3]);
  expect(await cluster.createTopic(3, 'kept')).toBe('ok');
  await cluster.pass(500);
  for (const id of RESTORED) {
    cluster.crash(id);
    cluster.add(id, backup[id - 1]);
    cluster.wires.cut(hostOf(id), hostOf(3));
  }
  await restart(RESTORED);
  for (let left = random.pick([3, 12]); left > 0; left--) await cluster.createTopic(1, `t${left}`);
  await cluster.pass(500);
  const end = cluster.node(3).server.broker.services.replicas.image.position - 1;
  // A leader that has restarted has only its snapshot for a follower that is behind.
  const isRestarted = random.chance(0.5);
  const snapshots = cluster.node(1).log.flatMap(({ fields }) => fields.lastIndex ?? []);
  if (isRestarted) await restart(RESTORED);
  cluster.wires.mend();
  await cluster.pass(45_000);
  const { fatal, log, machine } = cluster.node(3);
  // It ends if their controller has told it, before the refusal, that another process has its id.
  const unexpected = fatal.filter(
    ({ name, error }) => (error?.name ?? name) !== 'STALE_BROKER_EPOCH',
  );
  expect([...unexpected, ...cluster.errors], `seed ${seed}`).toEqual([]);
  const reasons = log.map(({ fields }) => fields.reason).join();
  expect(reasons, `seed ${seed}`).toContain('contradict those of node');
  cluster.crash(3);
  const { partitions } = await cluster.run(
    SurvivingNode.use(DATA_DIR, machine.restart(), async ({ report }) => report),
  );
  expect(Object.values(partitions).flat(), `seed ${seed}`).toEqual(['kept-0']);
  return isRestarted && snapshots.at(-1) === end;
}

test('a node refuses voters that were restored from a backup, and says why', async () => {
  let hasHardest = false;
  for (let seed = firstSeed; seed < firstSeed + SEEDS || !hasHardest; seed++) {
    expect(seed, 'the hardest case occurs').toBeLessThan(firstSeed + SEEDS + 100);
    if (await restoreMajority(seed)) hasHardest = true;
  }
});
