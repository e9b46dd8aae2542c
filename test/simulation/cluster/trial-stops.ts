import { isWarning } from '../../../src/base/model/problems.ts';
import { orNothing } from '../../../src/client/admin/briefly.ts';
import type { HealthProblem } from '../../../src/client/main.ts';
import { liveTopics, type MetadataImage } from '../../../src/core/metadata/image.ts';
import { minInSyncOf } from '../../../src/core/metadata/topic-safety.ts';
import { connected } from '../actors/scene.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import type { ClusterWorld } from './cluster-world.ts';

/** Several elections. */
const PATIENCE_MS = 15_000;
const STEP_MS = 100;

/** The partitions that have a replica to spare at full strength, and now take no writes. */
const blockedIn = (image: MetadataImage): string[] =>
  liveTopics(image).flatMap((topic) =>
    topic.partitions.flatMap((state, index) => {
      const minimum = minInSyncOf(image, topic, state);
      const hasSpare = state.replicas.length - state.adding.length > minimum;
      const isBlocked = state.leader === null || state.isr.length < minimum;
      return hasSpare && isBlocked ? `${topic.name}-${index}` : [];
    }),
  );

interface Stage {
  readonly world: ClusterWorld;
  /** The newest metadata. */
  readonly image: MetadataImage;
  readonly voters: readonly number[];
  count(name: string, detail: string): void;
  violate(checker: string, problem: string): void;
}

/** Takes the next step of a rolling restart whenever health allows it. */
export class TrialStops {
  readonly #stage: Stage;
  readonly #random: SimulatedRandom;
  readonly #tried = new Set<string>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#random = stage.world.scene.random.fork('trial stops');
  }

  /** Each list of warnings is tried once, or the cluster would never rest. True if a node was stopped. */
  async afterCheck(problems: readonly HealthProblem[]): Promise<boolean> {
    const stage = this.#stage;
    const { world } = stage;
    const verdict = `${problems.map(({ kind, nodeIds }) => `${kind} ${nodeIds}`)}`;
    const serving = world.ids.filter((id) => world.cluster.nodes.get(id)?.server !== undefined);
    if (!problems.every(isWarning) || this.#tried.has(verdict)) return false;
    this.#tried.add(verdict);
    // A quorum that never could survive a stop gets only a warning.
    const isWeak = problems.some(({ kind }) => kind === 'voters-too-few');
    const candidates = serving.filter((id) => stage.voters.includes(id) !== isWeak);
    if (candidates.length === 0) return false;
    const id = this.#random.pick(isWeak || this.#random.chance(0.75) ? candidates : serving);
    stage.count(`trial stops ${problems.length > 0 ? 'with' : 'without'} warnings`, `node ${id}`);
    await world.cluster.run(new Promise<void>((stopped) => world.stop(id, stopped)));
    const harm = await this.#lastingHarm();
    if (harm !== undefined)
      stage.violate(
        'a node may stop while health succeeds',
        `without node ${id}, ${harm}; health had said: ${problems.map(({ cause }) => cause).join('; ') || 'all is well'}`,
      );
    world.start(id);
    return true;
  }

  async #lastingHarm(): Promise<string | undefined> {
    const { world } = this.#stage;
    const survey = async () => {
      const { admin } = world.cluster;
      await using client = await connected(world.scene, admin && { auth: admin });
      return await client.admin().surveyCluster();
    };
    for (const endMs = world.nowMs + PATIENCE_MS; ; await world.cluster.pass(STEP_MS)) {
      const hasQuorum = (await world.cluster.run(orNothing(survey())))?.isStale === false;
      const blocked = blockedIn(this.#stage.image);
      // A repair could mend a partition later, and hide that it was blocked.
      if (hasQuorum) return blocked.length > 0 ? `${blocked} take no writes` : undefined;
      if (world.nowMs > endMs) return 'no controller answers';
    }
  }
}
