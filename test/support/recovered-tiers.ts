import { openClient } from '../../src/client/client.ts';
import { SurvivingNode } from '../../src/server/storage/quorum-recovery.ts';
import { tierCluster } from '../simulation/tiers/tier-cluster.ts';
import { DATA_DIR, hostOf } from './server-cluster.ts';
import { SWEPT_MS } from './tier-world.ts';

export const keyed = (n) => ({ key: `key-${n}-` });

/** The quorum is recovered from node 3, which was down `meanwhile`. */
export async function recovered(configs, meanwhile, before = async (_world) => {}) {
  const world = await tierCluster({ 'min.insync.replicas': '1', ...configs }, false);
  const { servers, run } = world;
  const offline = async (id, work) => {
    const result = await run(SurvivingNode.use(DATA_DIR, servers.node(id).machine.restart(), work));
    servers.crash(id);
    return result;
  };
  await world.lead(1, [1, 2]);
  await world.fill(20, keyed);
  await before(world);
  servers.crash(3);
  await meanwhile(world);
  for (const id of [1, 2]) if (servers.node(id).server) servers.crash(id);
  const clusterId = await offline(3, (node) => node.recover());
  for (const id of [1, 2]) await offline(id, (node) => node.rejoin(clusterId));
  await world.pass(100);
  // Node 1 is to be elected.
  await world.start(1, 3);
  await world.start(2);
  await world.pass(SWEPT_MS);
  const deps = { env: servers.clients.env, transport: servers.transport };
  return { ...world, client: await run(openClient({ brokers: [`${hostOf(1)}:9095`] }, deps)) };
}
