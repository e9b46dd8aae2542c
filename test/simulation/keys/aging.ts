import { sleep } from '../actors/scene.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { KeyScene } from './key-actors.ts';
import {
  COMPACTION_LAG_MS,
  ERASED_PARTITION,
  EVENTS,
  type KeyTopic,
  spareKeyOf,
  TABLE,
} from './key-topics.ts';
import type { KeyUser } from './key-users.ts';

/** A record is old enough for compaction after two steps. */
const STEP_MS = 0.6 * COMPACTION_LAG_MS;

/**
 * Moves all wall clocks ahead, so that the cleaner removes old values and erased events. It keeps
 * the two conditions that the checkers need: a record outlasts the repeats of its append, and the
 * history has it before it goes.
 */
export async function age(world: ClusterWorld, scene: KeyScene, user: KeyUser): Promise<void> {
  const { keys } = scene;
  const stepsOf = new WeakMap<object, number>();
  let steps = 0;
  const setClocks = (): void => {
    for (const id of world.ids) {
      const clock = world.cluster.nodes.get(id)?.machine.clock;
      if (clock === undefined) continue;
      clock.jumpWall((steps - (stepsOf.get(clock) ?? 0)) * STEP_MS);
      stepsOf.set(clock, steps);
    }
  };
  // A machine that replaces another one begins with the time of the first day.
  const setting = (async () => {
    for (; !scene.isOver(); setClocks()) await sleep(scene, 0.5);
  })();
  /**
   * Appends a record, and waits until the history has it. So it has all records from before the
   * last step.
   */
  const copyAll = async (topic: KeyTopic, partition: number, id: string): Promise<boolean> => {
    const key = spareKeyOf(topic, partition);
    const write = keys.begin({ id, topic, records: [{ key, value: id }], conditions: new Map() });
    const version = (await user.write(write))?.get(key);
    await user.settled?.();
    if (typeof version !== 'number') return false;
    while (keys.log(topic, partition).length <= version && !scene.isOver()) await sleep(scene, 1);
    return !scene.isOver();
  };
  for (let count = 0; !scene.isOver(); count++) {
    await sleep(scene, 3);
    await Promise.all(scene.writing);
    const id = `aging/${count}`;
    const copied = await Promise.all([
      copyAll(TABLE, 0, id),
      copyAll(EVENTS, ERASED_PARTITION, id),
    ]);
    if (copied.includes(false)) continue;
    steps++;
    setClocks();
  }
  await setting;
}
