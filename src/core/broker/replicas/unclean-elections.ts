import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import type { Timers } from '../../../base/env/ports.ts';
import { type Caller, nodeCaller } from '../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { type NodeId, partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { refuse } from '../../../base/model/refusal.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { ControllerApi } from '../../controller/api/controller-api.ts';
import {
  type ElectedLeader,
  type ElectionRequest,
  type Ranking,
  uncleanCandidates,
} from '../../controller/partitions/elect-leaders.ts';
import {
  isActive,
  liveTopics,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import { allowsUncleanElection } from '../../metadata/topic-safety.ts';
import { isEmpty, newestFirst } from '../../replication/divergence.ts';
import type { ReplicaEnd } from '../../replication/log-ends.ts';

/** How often the broker checks topics with `unclean.leader.election.enable`. */
const LOOK_MS = 10_000;
/**
 * The most partitions that one request ranks. The controller tells the caller to repeat it for
 * others.
 */
const RANKED_MAX = 1_000;

export interface UncleanElectionDeps {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly background: Background;
  readonly controller: Pick<ControllerApi, 'electLeaders'>;
  image(): MetadataImage;
  /** Whether this node is the active controller. */
  isActive(): boolean;
  /** Where the logs of a broker end. Fewer than were asked for if it does not respond. */
  logEnds(nodeId: NodeId, partitions: readonly TopicPartition[]): Promise<readonly ReplicaEnd[]>;
}

interface Candidate extends ReplicaEnd {
  readonly nodeId: NodeId;
  readonly isAdding: boolean;
  readonly isLeader: boolean;
}

interface Surveyed extends TopicPartition {
  readonly state: PartitionImage;
  readonly nodes: readonly NodeId[];
  readonly responses: readonly Candidate[];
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
  readonly #deps: UncleanElectionDeps;
  readonly #stopped = new AbortController();

  constructor(deps: UncleanElectionDeps) {
    this.#deps = deps;
  }

  /**
   * Starts the automatic elections for topics that allow them. Only the active controller's node
   * holds them.
   */
  start(): void {
    new PeriodicTask(this.#deps, {
      name: 'elect leaders',
      intervalMs: LOOK_MS,
      run: () => this.#deps.isActive() && this.#electAllowed(),
      signal: this.#stopped.signal,
    }).start();
  }

  stop(): void {
    this.#stopped.abort(new ApiError(Errors.BROKER_STOPPING, 'the broker has stopped'));
  }

  async elect(request: ElectionRequest, caller: Caller): Promise<readonly ElectedLeader[]> {
    const asked = request.partitions.length > 0 ? request.partitions : this.#partitions(() => true);
    const surveyed = await this.#survey(asked);
    const rankings = surveyed.flatMap(rank).slice(0, RANKED_MAX);
    const elected = await this.#deps.controller.electLeaders({ ...request, rankings }, caller);
    // Without a ranking that it accepts, the controller takes a waiting leader for one that serves.
    const results = new Map(elected.map((each) => [partitionName(each), each]));
    for (const { topic, partition, state } of surveyed.filter(isWaiting)) {
      const name = partitionName({ topic, partition });
      const result = results.get(name);
      if (result && result.error?.error !== Errors.ELECTION_NOT_NEEDED) continue;
      const detail = `${name} may still wait; ask again, when all its replicas in service respond`;
      const error = refuse('ELIGIBLE_LEADERS_NOT_AVAILABLE', detail);
      results.set(name, { topic, partition, leader: state.leader, error });
    }
    return request.partitions.length > 0
      ? elected.map((each) => (each.error ? results.get(partitionName(each))! : each))
      : [...results.values()];
  }

  async #electAllowed(): Promise<void> {
    const { controller, logger } = this.#deps;
    const ranked = (await this.#survey(this.#allowed())).flatMap(rank);
    // Meanwhile the setting may have been switched off.
    const allowed = new Set(this.#allowed().map(partitionName));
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

  /** A leader needs no help while another replica that is in sync or eligible is in service. */
  #allowed(): TopicPartition[] {
    const image = this.#deps.image();
    return this.#partitions(
      (topic, { leader, replicas, isr, eligible }) =>
        replicas.length > 1 &&
        allowsUncleanElection(image, topic) &&
        (leader === null ||
          ![...isr, ...eligible].some(
            (node) => node !== leader && isActive(image.brokers.get(node)),
          )),
    );
  }

  #partitions(isChosen: (topic: TopicImage, state: PartitionImage) => boolean): TopicPartition[] {
    return liveTopics(this.#deps.image()).flatMap((topic) =>
      topic.partitions.flatMap((state, partition) =>
        isChosen(topic, state) ? { topic: topic.name, partition } : [],
      ),
    );
  }

  /** Asks the candidates of each partition where their logs end. */
  async #survey(partitions: readonly TopicPartition[]): Promise<Surveyed[]> {
    const image = this.#deps.image();
    const open = partitions.flatMap(({ topic, partition }) => {
      const state = topicByName(image, topic)?.partitions[partition];
      if (state === undefined) return [];
      const nodes = uncleanCandidates(image, state);
      return { topic, partition, nodes, state, responses: [] as Candidate[] };
    });
    const asking = [...new Set(open.flatMap(({ nodes }) => nodes))].map(async (nodeId) => {
      const held = open.filter(({ nodes }) => nodes.includes(nodeId));
      const ends = await this.#deps.logEnds(nodeId, held);
      for (const [at, { responses, state }] of held.slice(0, ends.length).entries()) {
        responses.push({
          ...ends[at]!,
          nodeId,
          isAdding: state.adding.includes(nodeId),
          isLeader: nodeId === state.leader,
        });
      }
    });
    await Promise.all(asking);
    return open;
  }
}

const isWaiting = ({ responses }: Surveyed): boolean =>
  responses.some(({ isLeader, unchecked }) => isLeader && unchecked);

/** Nothing for a partition that is served, has no candidate, or has one that has not responded. */
function rank(surveyed: Surveyed): Ranked | [] {
  const { topic, partition, state, nodes, responses } = surveyed;
  if (state.leader !== null && !isWaiting(surveyed)) return [];
  if (nodes.length === 0 || responses.length < nodes.length) return [];
  const ranked = bestFirst(responses);
  const best = ranked[0]!;
  // An empty leader loses all records. One that a reassignment is adding can complete it, which
  // deletes the old replicas.
  const needsOperator = !best.isLeader && (isEmpty(best) || best.isAdding);
  const replicas = ranked.map(({ nodeId }) => nodeId);
  const waitingEpoch = state.leader === null ? undefined : state.partitionEpoch;
  return { topic, partition, replicas, waitingEpoch, needsOperator };
}

function bestFirst(candidates: readonly Candidate[]): Candidate[] {
  const byRecords = newestFirst(candidates);
  return candidates.toSorted(
    (a, b) =>
      byRecords(a, b) ||
      Number(isEmpty(b)) - Number(isEmpty(a)) ||
      Number(a.damaged) - Number(b.damaged) ||
      Number(b.isLeader) - Number(a.isLeader) ||
      Number(a.isAdding) - Number(b.isAdding) ||
      a.nodeId - b.nodeId,
  );
}
