import type { Client } from '../../../src/client/api/client.ts';
import { topicByName } from '../../../src/core/metadata/image.ts';
import { sleep } from '../actors/scene.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { QUEUE, type QueueHistory, TOPIC } from './queue-history.ts';

/** Longer than an election and the grace after it. */
const RUN_MS = 10_000;

/**
 * Ends the leader of running jobs when all else is calm. Their workers must keep them.
 *
 * @param send stores one job in a partition
 */
export async function changeLeader(
  world: ClusterWorld,
  client: Client,
  history: QueueHistory,
  send: (value: string, partition: number) => Promise<void>,
): Promise<void> {
  const { scene, cluster } = world;
  const pass = (ms: number): Promise<void> => sleep(scene, ms / scene.ease);
  const random = scene.random.fork('handover');
  const { partitions } = topicByName(cluster.node(1).server!.image, TOPIC)!;
  const queue = client.queue(QUEUE, { key: 'string', value: 'string' });
  const before = history.runs.length;
  // The second worker has room for a job that the first one loses.
  const working = [2, 4].map((concurrency) =>
    queue.run({ concurrency }, async (job) => {
      const run = history.begin(job);
      await pass(RUN_MS);
      run.isDone = true;
    }),
  );
  await Promise.all(partitions.map((_, partition) => send(`long job ${partition}`, partition)));
  while (history.runs.length < before + partitions.length) await pass(100);
  await pass(500);
  const id = random.pick(partitions).leader!;
  if (random.chance(0.7)) world.crash(id, 'process');
  else await new Promise<void>((resolve) => world.stop(id, resolve));
  await pass(random.pick([100, 4_000]));
  world.start(id);
  await pass(RUN_MS);
  queue.stop();
  await Promise.all(working);
  while (!world.isWhole) await pass(100);
  history.keptRuns = history.runs.slice(before);
  history.count('calm changes of leader');
}
