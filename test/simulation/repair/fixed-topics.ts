import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { connected } from '../actors/scene.ts';
import type { Stage } from './stage.ts';

export const SINGLE = 'single';
export const DELETED = 'deleted';
const PINNED = 'pinned';
const CALL = { timeoutMs: 1_000 };

/**
 * Makes the topics that balancing must leave alone, although it would gain by moving them. If the
 * storm comes first, a seed does without.
 */
export async function createFixedTopics(stage: Stage): Promise<void> {
  const { scene, ids } = stage.world;
  await using client = await connected(scene);
  const admin = client.admin();
  const first = scene.random.fork('pins').below(ids.length - 2);
  const replicaIds = ids.slice(first, first + 3);
  const partitions = [0, 1].map((partition) => ({ topic: PINNED, partition, replicaIds }));
  try {
    await admin.createTopic({ name: PINNED, partitionCount: 2, replicationFactor: 3 }, CALL);
    await outcomesOf(admin.reassignPartitions({ partitions }, { ...CALL, force: true }));
    if (stage.plan.hasSingle)
      await admin.createTopic({ name: SINGLE, partitionCount: 1, replicationFactor: 1 }, CALL);
    if (!stage.plan.hasDeleted) return;
    const spec = { name: DELETED, partitionCount: ids.length, replicationFactor: 1 };
    await admin.createTopic(spec, CALL);
    // The storm must not leave it in use.
    await admin.deleteTopics([DELETED], { timeoutMs: 120_000 });
  } catch (error) {
    if (!VarveError.is(error)) throw error;
  }
}
