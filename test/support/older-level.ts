import { NEWEST_LEVEL, supportedFeatures } from '../../src/base/model/features.ts';
import type { ClientWorld } from './client-world.ts';

/** Forms a simulated cluster at an older metadata version. */
export async function atLevel<World>(level: number, start: () => Promise<World>): Promise<World> {
  Object.assign(supportedFeatures[0]!, { max: level });
  try {
    return await start();
  } finally {
    Object.assign(supportedFeatures[0]!, { max: NEWEST_LEVEL });
  }
}

/** Restarts the only node, so that it registers with the newest level, and raises that. */
export async function upgrade({ cluster, run, client }: ClientWorld): Promise<void> {
  await cluster.killNode(1);
  await cluster.startNode(1);
  await run(client.admin().upgradeCluster());
}
