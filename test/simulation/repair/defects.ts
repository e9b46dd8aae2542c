import { nodeId } from '../../../src/base/model/ids.ts';
import type { HealthProblem } from '../../../src/client/main.ts';
import { isCordoned } from '../../../src/core/controller/brokers/cordon.ts';
import { isActive, type TopicImage, topicState } from '../../../src/core/metadata/image.ts';
import { isMoving, targetOf } from '../../../src/core/metadata/partition-health.ts';
import { marksOf } from '../../../src/core/metadata/repair-state.ts';
import { VOTERS } from '../cluster/cluster-plan.ts';
import type { Mishaps } from './mishaps.ts';
import type { Stage } from './stage.ts';

/** A way in which the cluster is not whole. */
export interface Defect {
  readonly what: string;
  /** Set if the cluster cannot end it by itself: health must have a problem of one of these kinds. */
  readonly namedBy?: readonly string[] | undefined;
  /** The node that this problem must name. */
  readonly nodeId?: number;
}

const UNSERVED = ['partition-offline', 'partition-waiting', 'deleted-topic-waiting'];
const NEEDED = ['repair-needed'];

/**
 * What the cluster lacks, and whether it owes the repair. It asks health only what the metadata
 * cannot tell: whether a controller answers, and which leaders wait.
 */
export class Defects {
  readonly #stage: Stage;
  readonly #mishaps: Mishaps;
  readonly #problems: readonly HealthProblem[];
  readonly #isOn: boolean;
  /** The nodes that are lost, or lack the disk that the cluster knows. */
  readonly #absent: readonly number[];
  readonly #takers: readonly number[];

  constructor(stage: Stage, mishaps: Mishaps, problems: readonly HealthProblem[]) {
    const { world, plan, image } = stage;
    this.#stage = stage;
    this.#mishaps = mishaps;
    this.#problems = problems;
    this.#isOn = plan.mode !== 'off';
    this.#absent = [...mishaps.lost, ...world.ids.filter((id) => mishaps.volumes.isOpen(id))];
    this.#takers = world.ids.filter(
      (id) => !this.#absent.includes(id) && !isCordoned(image, nodeId(id)),
    );
  }

  all(): Defect[] {
    if (this.#problems.some(({ kind }) => kind === 'no-controller')) return [this.#ofQuorum()];
    const partitions = [...this.#stage.image.topics.values()].flatMap((topic) =>
      topic.partitions.flatMap((_, index) => this.#ofPartition(topic, index)),
    );
    return [...this.#ofNodes(), ...this.#ofVoters(), ...partitions];
  }

  #ofQuorum(): Defect {
    const { voters, image } = this.#stage;
    const away = voters.filter((id) => this.#absent.includes(id)).length;
    // A change of the voters counts before it is committed.
    const mayChange = image.repair?.owedVote || [...image.brokers.values()].some((b) => b.lostAs);
    const isStuck = 2 * away >= voters.length || (mayChange && this.#absent.length > 0);
    return { what: 'no controller answers', namedBy: isStuck ? ['no-controller'] : undefined };
  }

  *#ofNodes(): Iterable<Defect> {
    const stage = this.#stage;
    for (const id of stage.world.ids) {
      if (stage.serves(id) && isActive(stage.image.brokers.get(nodeId(id)))) continue;
      if (this.#mishaps.volumes.isRejected(id)) {
        yield { what: `node ${id} runs with its old disk`, namedBy: NEEDED, nodeId: id };
        continue;
      }
      if (!this.#mishaps.volumes.isMissed(id)) {
        yield { what: `node ${id} is out of service` };
        continue;
      }
      const isOwed =
        this.#isOn &&
        [...stage.image.topics.values()].every((topic) =>
          topic.partitions.every(
            ({ replicas }, index) => !replicas.includes(nodeId(id)) || this.#isServed(topic, index),
          ),
        );
      const namedBy = isOwed ? undefined : NEEDED;
      yield { what: `node ${id} waits with an empty disk`, namedBy, nodeId: id };
    }
  }

  *#ofVoters(): Iterable<Defect> {
    const { voters, spread, image } = this.#stage;
    for (const id of voters) {
      if (!this.#mishaps.lost.has(id)) continue;
      // The controller leaves the vote of a disk that was given up to its replacement.
      const isKept = image.brokers.get(nodeId(id))?.lostAs === 'voter';
      const isOwed = this.#isOn && !isKept && spread.gain(voters, id, this.#takers) >= 0;
      const namedBy = isOwed ? undefined : [...NEEDED, 'voter-missing'];
      yield { what: `voter ${id} is lost`, namedBy, nodeId: id };
    }
    if (voters.length === VOTERS.length) return;
    const isAwaited = this.#absent.some(
      (id) => image.brokers.get(nodeId(id))?.lostAs === 'voter' || image.repair?.owedVote,
    );
    yield { what: `the voters are ${voters}`, namedBy: isAwaited ? NEEDED : undefined };
  }

  #ofPartition(topic: TopicImage, index: number): Defect[] {
    const { spread, plan } = this.#stage;
    const state = topic.partitions[index]!;
    const { replicas, isr } = state;
    const { heldFor, isPinned } = marksOf(topic, index);
    const name = `${topic.name}-${index}`;
    const isLive = topicState(topic) === 'live';
    const target = targetOf(state);
    const away = replicas.filter((id) => this.#absent.includes(id));
    if (!this.#isServed(topic, index))
      return [{ what: `nobody serves ${name}`, namedBy: away.length > 0 ? UNSERVED : undefined }];
    const lost = target.filter((id) => this.#mishaps.lost.has(id));
    if (lost.length > 0)
      return lost.map((id) => {
        const isOwed =
          this.#isOn && heldFor.length === 0 && spread.gain(target, id, this.#takers) >= 0;
        const what = `${name} on ${target} has a replica on the lost node ${id}`;
        return { what, namedBy: isOwed ? undefined : NEEDED, nodeId: id };
      });
    // The node is a defect of its own.
    if (target.some((id) => away.includes(id))) return [];
    if (isMoving(state) || isr.length < replicas.length)
      return [{ what: `${name} on ${replicas} moves to ${target}, and has ${isr} in sync` }];
    if (isPinned || !isLive || target.every((id) => spread.gain(target, id, this.#takers) <= 0))
      return [];
    // Balancing waits for a move that cannot end.
    const isOwed = plan.mode === 'balance' && !this.#isAnyMoving;
    const namedBy = isOwed ? undefined : ['replicas-together'];
    return [{ what: `${name} on ${target} could be spread better`, namedBy }];
  }

  get #isAnyMoving(): boolean {
    return [...this.#stage.image.topics.values()].some((topic) => topic.partitions.some(isMoving));
  }

  #isServed({ name, partitions, deletion }: TopicImage, index: number): boolean {
    const { leader, replicas } = partitions[index]!;
    const waits = ({ kind, partitions: names }: HealthProblem): boolean =>
      deletion === undefined
        ? kind === 'partition-waiting' && names.includes(`${name}-${index}`)
        : kind === 'deleted-topic-waiting' && replicas.some((id) => this.#absent.includes(id));
    return leader !== null && !this.#absent.includes(leader) && !this.#problems.some(waits);
  }
}

export const isNamed = ({ namedBy, nodeId: id }: Defect, problems: readonly HealthProblem[]) =>
  problems.some(
    ({ kind, nodeIds }) => namedBy?.includes(kind) && (id === undefined || nodeIds.includes(id)),
  );
