import { hostOf } from '../../support/server-cluster.ts';
import type { Scene } from '../actors/scene.ts';
import { SimulatedBucket } from '../env/simulated-bucket.ts';
import type { Company } from '../whole/company.ts';
import { OLD_ACCESS_FILE } from './users.ts';

const ACCESS_PATH = '/old-access.json';

/** An empty cluster on the same clock and network. It has the old access file, and no faults. */
export async function startSecondCluster({
  world,
  random,
}: Company): Promise<Scene & AsyncDisposable> {
  const { cluster } = world;
  const ids = random.chance(0.2) ? [201, 202, 203] : [201];
  const settings = {
    ...world.settings,
    'default.replication.factor': `${ids.length}`,
    'controller.quorum.voters': ids.map((id) => `${id}@${hostOf(id)}:9093`).join(),
    'access.file': ACCESS_PATH,
  };
  const bucket = new SimulatedBucket();
  const start = async (id: number) => {
    const node = cluster.add(id);
    node.bucket = bucket;
    const file = await node.machine.env.files.open(ACCESS_PATH, 'create');
    await file.write(0, [Buffer.from(OLD_ACCESS_FILE)]);
    await file.close();
    const starting = cluster.start(id, settings);
    // Faults and checks of the original go through that list.
    cluster.nodes.delete(id);
    return await starting;
  };
  const servers = await Promise.all(ids.map(start));
  return {
    ...world.scene,
    brokers: ids.map((id) => `${hostOf(id)}:9095`),
    async [Symbol.asyncDispose]() {
      await Promise.all(servers.map((server) => server.close()));
    },
  };
}
