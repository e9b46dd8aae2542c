import { sleep } from '../actors/scene.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { KeyScene } from './key-actors.ts';
import { COMPACTION_LAG_MS, TABLE } from './key-topics.ts';
import type { KeyUser } from './key-users.ts';

/** A record is old enough for compaction after two steps. */
const STEP_MS = 0.6 * COMPACTION_LAG_MS;

/**
 * Moves all wall clocks ahead, so that the table is compacted. It keeps the two conditions that the
 * checkers need: a record outlasts the repeats of its append, and the history has it before it goes.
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
  for (let count = 0; !scene.isOver(); count++) {
    await sleep(scene, 10);
    await Promise.all(scene.writing);
    // All records from before the last step lie before this one.
    const id = `aging/${count}`;
    const records = [{ key: 'aging', value: id }];
    const write = keys.begin({ id, topic: TABLE, records, conditions: new Map() });
    const version = (await user.write(write))?.get('aging');
    await user.settled?.();
    if (typeof version !== 'number') continue;
    while (keys.log(TABLE, 0).length <= version && !scene.isOver()) await sleep(scene, 1);
    if (scene.isOver()) break;
    steps++;
    setClocks();
  }
  await setting;
}
