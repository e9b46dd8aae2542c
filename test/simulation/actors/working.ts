import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { isBalanced } from '../checkers/rebalances-end.ts';
import type { SimulatedTopic } from '../history.ts';
import { sendIdOf } from '../values.ts';
import { answered, type Scene, sleep } from './scene.ts';
import type { TopicOwner } from './topic-owner.ts';

const GROUP = 'workers';
/** Several times the longest session of a member that is gone. */
const REBALANCE_MS = 30_000;

/**
 * Works in a group on the records of a topic, again and again as it leaves it, until the group has
 * done all of them.
 */
export async function work(
  name: string,
  scene: Scene,
  client: Client,
  topic: SimulatedTopic,
): Promise<void> {
  const random = scene.random.fork(name);
  const { history } = scene;
  while (!(scene.isOver() && (await isAllDone(scene, client, topic)))) {
    const slowness = random.pick([0, 0.02, 0.1]);
    const consumer = client.consumer({
      group: GROUP,
      topics: [topic.name],
      clientId: name,
      sessionTimeoutMs: random.pick([2_000, 6_000]),
      commitIntervalMs: random.pick([20, 500]),
      instanceId: random.pick(['', name]),
    });
    let hasLeft = false;
    const leaving = leaveSometime(scene, client, topic, random.between(20, 200), () => hasLeft);
    void leaving.then(() => consumer.stop());
    try {
      for await (const { partition, offset, value } of consumer) {
        if (random.chance(slowness) && !scene.isOver()) await sleep(scene, random.below(30));
        history.processed.push({ topic: topic.key, partition, offset, sendId: sendIdOf(value) });
      }
    } catch (error) {
      // Who was expelled under its instance id, or comes back too early, has to begin anew.
      if (!VarveError.is(error)) throw error;
    }
    hasLeft = true;
    await consumer.close();
    await leaving;
    await sleep(scene, random.between(1, 20));
  }
}

/** Lets three members join and stay, and writes into the history what becomes of the group. */
export async function settleGroup(
  scene: Scene,
  client: Client,
  { topic, partitionCount }: Pick<TopicOwner, 'topic' | 'partitionCount'>,
): Promise<void> {
  const { clock } = scene.env;
  const describe = () => answered(scene, (options) => client.admin().describeGroup(GROUP, options));
  const members = [1, 2, 3].map(() => client.consumer({ group: GROUP, topics: [topic.name] }));
  const look = async () => ({
    partitionCount,
    state: (await describe()).state,
    shares: members.map(({ assignment }) => assignment.map(({ partition }) => partition)),
  });
  const endMs = clock.monotonicMs() + REBALANCE_MS;
  let seen: Awaited<ReturnType<typeof look>>;
  do {
    await sleep(scene, 10);
    seen = await look();
  } while (!isBalanced(seen) && clock.monotonicMs() < endMs);
  await Promise.all(members.map((member) => member.close()));
  const { partitions } = await describe();
  const offsets = new Map(partitions.map(({ partition, offset }) => [partition, offset]));
  scene.history.group.settled = { ...seen, offsets };
}

/** Resolves when a member is to leave. When the load is over, it stays until everything is done. */
async function leaveSometime(
  scene: Scene,
  client: Client,
  topic: SimulatedTopic,
  afterMs: number,
  hasLeft: () => boolean,
): Promise<void> {
  await sleep(scene, afterMs);
  while (scene.isOver() && !hasLeft() && !(await isAllDone(scene, client, topic))) {
    await sleep(scene, 20);
  }
}

/** Whether each record that is there was processed. */
async function isAllDone(scene: Scene, client: Client, topic: SimulatedTopic): Promise<boolean> {
  const done = new Set(
    scene.history.processed.map(({ partition, offset }) => `${partition} ${offset}`),
  );
  return await answered(scene, async () => {
    const [found] = await client.admin().describeTopics([topic.name]);
    for (const { partition } of found!.partitions) {
      const [latest] = await client
        .admin()
        .listOffsets([{ topic: topic.name, partition, at: 'latest' }]);
      if (latest!.error !== undefined) throw latest!.error;
      for (let offset = 0; offset < latest!.offset; offset++) {
        if (!done.has(`${partition} ${offset}`)) return false;
      }
    }
    return true;
  });
}
