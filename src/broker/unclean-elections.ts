import type { ControllerApi } from '../controller/api/controller-api.ts';
import {
  type ElectedLeader,
  type ElectionRequest,
  type Ranking,
  uncleanCandidates,
} from '../controller/partitions/elect-leaders.ts';
import type { Timer, Timers } from '../env/ports.ts';
import { liveTopics, type MetadataImage, topicByName } from '../metadata/image.ts';
import { allowsUncleanElection } from '../metadata/topic-safety.ts';
import { type Caller, nodeCaller } from '../model/caller.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { type NodeId, partitionName, type TopicPartition } from '../model/ids.ts';
import { isEmpty, newestFirst } from '../replication/divergence.ts';
import type { ReplicaEnd } from '../replication/tail-checks.ts';
import type { Background } from '../telemetry/background.ts';
import type { Logger } from '../telemetry/logger.ts';

/** How often the broker checks topics with `unclean.leader.election.enable`. */
const LOOK_MS = 10_000;
/**
 * The most partitions that one request ranks. The controller tells the caller to repeat it for
 * others.
 */
const RANKED_MAX = 1_000;

export interface UncleanElectionParts {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly background: Background;
  readonly controller: Pick<ControllerApi, 'electLeaders'>;
  image(): MetadataImage;
  /** Whether this node is the active controller. */
  isActive(): boolean;
  /** Where the logs of a broker end. Fewer than were asked for if it does not answer. */
  logEnds(nodeId: NodeId, partitions: readonly TopicPartition[]): Promise<readonly ReplicaEnd[]>;
}

interface Candidate extends ReplicaEnd {
  readonly nodeId: NodeId;
  readonly isAdding: boolean;
}

interface Ranked extends Ranking {
  /** True if electing the best replica needs an operator's command, whatever the setting says. */
  readonly needsOperator: boolean;
}

/**
 * Elects a replica that may lack records. The other replicas will truncate their logs to match, so
 * it first asks the brokers which replica has the most (KIP-966).
 */
export class UncleanElections {
  readonly #parts: UncleanElectionParts;
  readonly #stopped = new AbortController();
  #timer: Timer | undefined;

  constructor(parts: UncleanElectionParts) {
    this.#parts = parts;
  }

  /**
   * Starts the automatic elections for topics that allow them. Only the active controller's node
   * holds them.
   */
  start(): void {
    this.#timer = this.#parts.timers.after(LOOK_MS, () => {
      this.start();
      if (this.#parts.isActive()) this.#parts.background('elect leaders', this.#electAllowed());
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#stopped.abort(new ApiError(Errors.BROKER_STOPPING, 'the broker has stopped'));
  }

  async elect(request: ElectionRequest, caller: Caller): Promise<readonly ElectedLeader[]> {
    const asked = request.partitions.length > 0 ? request.partitions : this.#leaderless();
    const rankings = (await this.#rank(asked)).slice(0, RANKED_MAX);
    return await this.#parts.controller.electLeaders({ ...request, rankings }, caller);
  }

  async #electAllowed(): Promise<void> {
    const { controller, logger } = this.#parts;
    const ranked = await this.#rank(this.#leaderless(allowsUncleanElection));
    // Meanwhile the setting may have been switched off.
    const allowed = new Set(this.#leaderless(allowsUncleanElection).map(partitionName));
    const rankings = ranked
      .filter((each) => !each.needsOperator && allowed.has(partitionName(each)))
      .slice(0, RANKED_MAX);
    if (rankings.length === 0) return;
    try {
      const request = { partitions: rankings, rankings, isUnclean: true };
      const elected = await controller.electLeaders(request, {
        ...nodeCaller,
        signal: this.#stopped.signal,
      });
      for (const { leader, error, ...partition } of elected) {
        if (error !== undefined) continue;
        const fields = { partition: partitionName(partition), leader };
        logger.warn(fields, 'a replica that may lack records leads, as its topic allows');
      }
    } catch (err) {
      if (!(err instanceof ApiError)) throw err;
      logger.warn({ err }, 'an unclean election has failed');
    }
  }

  #leaderless(isChosen: typeof allowsUncleanElection = () => true): TopicPartition[] {
    const image = this.#parts.image();
    return liveTopics(image)
      .filter((topic) => isChosen(image, topic))
      .flatMap(({ name: topic, partitions }) =>
        partitions.flatMap(({ leader }, partition) =>
          leader === null ? { topic, partition } : [],
        ),
      );
  }

  /** Leaves out partitions that have no candidate, or one that does not answer. */
  async #rank(partitions: readonly TopicPartition[]): Promise<Ranked[]> {
    const image = this.#parts.image();
    const open = partitions.flatMap(({ topic, partition }) => {
      const state = topicByName(image, topic)?.partitions[partition];
      if (state?.leader !== null) return [];
      const nodes = uncleanCandidates(image, state);
      return { topic, partition, nodes, adding: state.adding, answers: [] as Candidate[] };
    });
    const asking = [...new Set(open.flatMap(({ nodes }) => nodes))].map(async (nodeId) => {
      const held = open.filter(({ nodes }) => nodes.includes(nodeId));
      const ends = await this.#parts.logEnds(nodeId, held);
      for (const [at, { answers, adding }] of held.slice(0, ends.length).entries()) {
        answers.push({ ...ends[at]!, nodeId, isAdding: adding.includes(nodeId) });
      }
    });
    await Promise.all(asking);
    return open
      .filter(({ nodes, answers }) => nodes.length > 0 && answers.length === nodes.length)
      .map(({ topic, partition, answers }) => {
        const ranked = bestFirst(answers);
        // An empty leader loses all records. One that a reassignment is adding can complete it,
        // which deletes the old replicas.
        const needsOperator = isEmpty(ranked[0]!) || ranked[0]!.isAdding;
        return { topic, partition, replicas: ranked.map(({ nodeId }) => nodeId), needsOperator };
      });
  }
}

function bestFirst(candidates: readonly Candidate[]): Candidate[] {
  const byRecords = newestFirst(candidates);
  return candidates.toSorted(
    (a, b) =>
      byRecords(a, b) ||
      Number(isEmpty(b)) - Number(isEmpty(a)) ||
      Number(a.damaged) - Number(b.damaged) ||
      Number(a.isAdding) - Number(b.isAdding) ||
      a.nodeId - b.nodeId,
  );
}
