import { tappedTransport } from '../simulation/actors/member-tap.ts';
import { answered, connected, type Scene, sleep } from '../simulation/actors/scene.ts';
import { settleGroup, work } from '../simulation/actors/working.ts';
import { ClusterFaults } from '../simulation/cluster/cluster-faults.ts';
import { drawPlan } from '../simulation/cluster/cluster-plan.ts';
import { ClusterWorld, textOf } from '../simulation/cluster/cluster-world.ts';
import type { History, SimulatedTopic } from '../simulation/history.ts';

const topic: SimulatedTopic = {
  key: 'work',
  name: 'work',
  durability: 'durable',
  expiry: 'never',
  hasAppendTime: false,
};
const partitionCount = 4;
const FINISHING_MS = 120_000;

/**
 * A busy group on a cluster with a fifth of the usual faults. In the full storm of the cluster
 * simulation a group is seldom served; here it rebalances and commits all the time.
 */
export async function runGroupCluster(seed: number): Promise<History> {
  const plan = drawPlan(seed);
  const world = new ClusterWorld(plan, null);
  const { cluster, ids } = world;
  const faults = new ClusterFaults(world);
  for (const id of ids) world.start(id);
  await cluster.scheduler.run(() => ids.every((id) => cluster.node(id).server !== undefined));
  let isDone = false;
  void useGroup({ ...world.scene, ease: 10 })
    .catch((error: unknown) => world.complain(textOf(error)))
    .then(() => {
      isDone = true;
    });
  faults.schedule(plan.faults.filter((_, at) => at % 5 === 0));
  await cluster.pass(plan.shape.stormMs);
  faults.heal();
  world.endLoad();
  const endMs = world.nowMs + FINISHING_MS;
  await cluster.scheduler.run(() => isDone || world.nowMs > endMs);
  if (!isDone) world.complain('the group has not processed all records');
  for (const error of cluster.errors) world.complain(textOf(error));
  return world.history;
}

async function useGroup(scene: Scene): Promise<void> {
  const client = await connected({ ...scene, transport: tappedTransport(scene) });
  // A repeated request may find the topic there already, which is an outcome here and no exception.
  await answered(scene, async (options) => {
    const [made] = await client
      .admin()
      .createTopics([{ name: topic.name, partitionCount }], options);
    if (made!.error !== undefined && made!.error.code !== 'TOPIC_ALREADY_EXISTS') throw made!.error;
  });
  const produce = async (): Promise<void> => {
    const producer = client.producer({ value: 'string' });
    const sends: Promise<unknown>[] = [];
    while (!scene.isOver()) {
      const partition = sends.length % partitionCount;
      // The group has to process what is stored, whatever the producer hears.
      sends.push(producer.send({ topic: topic.name, partition, value: 'v' }).catch(() => {}));
      await sleep(scene, 8);
    }
    await Promise.all(sends);
  };
  await Promise.all([
    produce(),
    ...['a', 'b', 'c', 'd'].map((name) => work(name, scene, client, topic)),
  ]);
  await settleGroup(scene, client, { topic, partitionCount });
  await client.close();
}
