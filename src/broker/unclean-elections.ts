import type { ControllerApi } from '../controller/controller-api.ts';
import {
  type ElectedLeader,
  type ElectionRequest,
  type Ranking,
  uncleanCandidates,
} from '../controller/elect-leaders.ts';
import type { Timer, Timers } from '../env/ports.ts';
import { type MetadataImage, topicByName } from '../metadata/image.ts';
import { allowsUncleanElection } from '../metadata/topic-safety.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { type NodeId, partitionName, type TopicPartition } from '../model/ids.ts';
import type { LogEnd } from '../replication/divergence.ts';
import type { Background } from '../telemetry/background.ts';
import type { Logger } from '../telemetry/logger.ts';

/** How often topics with `unclean.leader.election.enable` are looked at. */
const LOOK_MS = 10_000;
/** The most partitions that one request ranks. The controller tells the caller to repeat it for others. */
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
  logEnds(nodeId: NodeId, partitions: readonly TopicPartition[]): Promise<readonly LogEnd[]>;
}

interface Ranked extends Ranking {
  readonly bestHasRecords: boolean;
}

/**
 * Elections of a replica that may lack records. All others will cut their logs to match, so the
 * brokers are first asked which replica has the most (as in KIP-966).
 */
export class UncleanElections {
  readonly #parts: UncleanElectionParts;
  #timer: Timer | undefined;

  constructor(parts: UncleanElectionParts) {
    this.#parts = parts;
  }

  /** From now on the active controller's node elects by itself where a topic allows it. */
  start(): void {
    this.#timer = this.#parts.timers.after(LOOK_MS, () => {
      this.start();
      if (this.#parts.isActive()) this.#parts.background('elect leaders', this.#electAllowed());
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** @throws ApiError REQUEST_TIMED_OUT if a broker in service does not say what it has */
  async elect(request: ElectionRequest, signal?: AbortSignal): Promise<readonly ElectedLeader[]> {
    const asked = request.partitions.length > 0 ? request.partitions : this.#leaderless();
    const rankings = await this.#rank(asked);
    return await this.#parts.controller.electLeaders({ ...request, rankings }, signal);
  }

  async #electAllowed(): Promise<void> {
    const { controller, logger } = this.#parts;
    const image = this.#parts.image();
    const allowed = this.#leaderless().filter(({ topic }) =>
      allowsUncleanElection(image, topicByName(image, topic)!),
    );
    try {
      // Only an operator may give up all records. And a new replica that leads can end the move,
      // which deletes the old ones.
      const rankings = (await this.#rank(allowed)).filter(
        ({ topic, partition, replicas, bestHasRecords }) =>
          bestHasRecords &&
          !topicByName(image, topic)!.partitions[partition]!.adding.includes(replicas[0]!),
      );
      if (rankings.length === 0) return;
      const request = { partitions: rankings, rankings, isUnclean: true };
      for (const { leader, error, ...partition } of await controller.electLeaders(request)) {
        if (error !== undefined) continue;
        const fields = { partition: partitionName(partition), leader };
        logger.warn(fields, 'a replica that may lack records leads, as its topic allows');
      }
    } catch (err) {
      if (!(err instanceof ApiError)) throw err;
      logger.warn({ err }, 'an unclean election is tried again later');
    }
  }

  #leaderless(): TopicPartition[] {
    return [...this.#parts.image().topics.values()].flatMap(({ name: topic, partitions }) =>
      partitions.flatMap(({ leader }, partition) => (leader === null ? { topic, partition } : [])),
    );
  }

  async #rank(partitions: readonly TopicPartition[]): Promise<Ranked[]> {
    const image = this.#parts.image();
    const open = partitions
      .map(({ topic, partition }) => {
        const state = topicByName(image, topic)?.partitions[partition];
        const replicas = state?.leader === null ? uncleanCandidates(image, state) : [];
        return { topic, partition, replicas, ends: new Map<NodeId, LogEnd>() };
      })
      .filter(({ replicas }) => replicas.length > 0)
      .slice(0, RANKED_MAX);
    const asking = [...new Set(open.flatMap(({ replicas }) => replicas))].map(async (nodeId) => {
      const held = open.filter(({ replicas }) => replicas.includes(nodeId));
      const found = await this.#parts.logEnds(nodeId, held);
      if (found.length < held.length) {
        const detail = `broker ${nodeId} has not said how many records it has; no leader was elected`;
        throw new ApiError(Errors.REQUEST_TIMED_OUT, detail);
      }
      for (const [at, { ends }] of held.entries()) ends.set(nodeId, found[at]!);
    });
    await Promise.all(asking);
    return open.map(({ topic, partition, replicas, ends }) => {
      const ranked = replicas.toSorted((a, b) => newestFirst(ends.get(a)!, ends.get(b)!));
      const bestHasRecords = ends.get(ranked[0]!)!.lastEpoch >= 0;
      return { topic, partition, replicas: ranked, bestHasRecords };
    });
  }
}

const newestFirst = (a: LogEnd, b: LogEnd): number =>
  b.lastEpoch - a.lastEpoch || b.nextOffset - a.nextOffset;
