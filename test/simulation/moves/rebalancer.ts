import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import { isMoving } from '../../../src/client/admin/partitions.ts';
import type { Admin } from '../../../src/client/api/admin.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { answered, connected, sleep } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { RISKY } from '../cluster/risky-topic.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';

const CALL = { timeoutMs: 3_000 };
/** Every topic of this load is created with so many. */
const REPLICAS = 3;

/**
 * An operator who scatters partitions, rebalances them, and cancels moves. The other checkers see
 * what that loses.
 */
export class Rebalancer {
  readonly counts = { 'moves by hand': 0, 'moves of a plan': 0, 'moves cancelled': 0 };
  readonly violations: Violation[] = [];
  readonly #world: ClusterWorld;
  readonly #random: SimulatedRandom;

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#random = world.scene.random.fork('rebalancer');
  }

  async run(): Promise<void> {
    const { scene } = this.#world;
    const client = await connected(scene);
    const admin = client.admin();
    while (!scene.isOver()) {
      await sleep(scene, this.#random.between(2, 20));
      await this.#act(admin).catch((error) => {
        if (!VarveError.is(error)) throw error;
      });
    }
    // Each move ends by itself.
    for (;;) {
      const partitions = await answered(scene, (options) => partitionsOf(admin, options));
      if (partitions.some(isMoving)) {
        await sleep(scene, 5);
        continue;
      }
      for (const { topic, partition, replicaIds } of partitions) {
        if (replicaIds.length === REPLICAS) continue;
        const problem = `${topic}-${partition} has the replicas ${replicaIds}`;
        this.violations.push({ checker: 'moves keep the number of replicas', problem });
      }
      return await client.close();
    }
  }

  async #act(admin: Admin): Promise<void> {
    const random = this.#random;
    if (random.chance(0.5)) await this.#scatter(admin);
    else {
      // The checker of the risky topic knows its disks.
      const moves = (await admin.planRebalance(CALL)).moves.filter(({ topic }) => topic !== RISKY);
      this.#count('moves of a plan', await outcomesOf(admin.rebalance({ moves }, CALL)));
    }
    if (random.chance(0.3))
      this.#count('moves cancelled', await outcomesOf(admin.cancelMoves(CALL)));
  }

  async #scatter(admin: Admin): Promise<void> {
    const random = this.#random;
    const chosen = (await partitionsOf(admin, CALL)).filter(
      ({ topic }) => topic !== RISKY && random.chance(0.2),
    );
    const partitions = chosen.map(({ topic, partition }) => {
      const free = [...this.#world.ids];
      const replicaIds = Array.from(
        { length: REPLICAS },
        () => free.splice(random.below(free.length), 1)[0]!,
      );
      return { topic, partition, replicaIds };
    });
    this.#count(
      'moves by hand',
      await outcomesOf(admin.reassignPartitions({ partitions }, { ...CALL, force: true })),
    );
  }

  #count(name: keyof Rebalancer['counts'], outcomes: readonly { error: unknown }[]): void {
    const done = outcomes.filter(({ error }) => error === undefined);
    this.counts[name] += done.length;
    this.#world.note(() => `${name}: ${JSON.stringify(done)}`);
  }
}

const partitionsOf = async (admin: Admin, options: object) =>
  (await admin.describeTopics([], options)).flatMap(({ name: topic, partitions }) =>
    partitions.map((each) => ({ topic, ...each })),
  );
