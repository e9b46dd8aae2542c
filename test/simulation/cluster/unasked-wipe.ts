import { nodeId } from '../../../src/base/model/ids.ts';
import type { ClusterPlan } from './cluster-plan.ts';
import type { ClusterWorld } from './cluster-world.ts';

const POLL_MS = 100;
/** After the storm the controller has this long to replace the disk. */
const PATIENCE_MS = 12_000;

/** About half of the seeds lose disks with no command: those in which no copy could stand in. */
export function withUnaskedWipes(plan: ClusterPlan): ClusterPlan {
  const hasCopy = plan.faults.some(({ kind }) => kind === 'copy beside');
  return { ...plan, shape: { ...plan.shape, wipesUnasked: !hasCopy } };
}

/**
 * Starts a node that is down with an empty disk. If the controller does not give up the old one,
 * which may have the only copy of a record, it was not lost, and serves again in the end.
 */
export async function wipeUnasked(world: ClusterWorld, id: number): Promise<void> {
  const { cluster } = world;
  const old = cluster.node(id).machine.disk.state.clone();
  world.copies.endOf(id);
  world.replaceDisk(id);
  world.start(id);
  let wasGivenUp = false;
  for (
    let calmMs = 0;
    cluster.node(id).server === undefined;
    calmMs += world.isHealed ? POLL_MS : 0
  ) {
    wasGivenUp ||= world.ids.some(
      (each) => cluster.node(each).server?.image.brokers.get(nodeId(id))?.lostAs !== undefined,
    );
    if (calmMs >= PATIENCE_MS && !wasGivenUp) {
      world.note(() => `node ${id} has its old disk again`);
      world.replacedDisks--;
      if (world.isAlive(id)) world.crash(id, 'process');
      cluster.add(id, old);
      return world.start(id);
    }
    await new Promise<void>((resolve) => void cluster.scheduler.after(POLL_MS, resolve));
  }
}
