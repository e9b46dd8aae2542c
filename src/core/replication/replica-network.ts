import type { Random, Timers } from '../../base/env/ports.ts';
import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { BrokerEpoch, LeaderEpoch, NodeId } from '../../base/model/ids.ts';
import type { SeedService } from '../../base/rpc/generated/varve/internal/v1/tier.ts';
import type { HandlerTable, TypedStream, TypedStreamEvents } from '../../base/rpc/method.ts';
import type { Channel } from '../../base/rpc/transport.ts';
import type { Background } from '../../base/telemetry/background.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { BrokerImage } from '../metadata/image.ts';
import { type FeedDeps, FollowerFeed } from './follower-feed.ts';
import { IncomingStream } from './incoming-stream.ts';
import { LeaderLink } from './leader-link.ts';
import type { Partition } from './partition.ts';
import { replicateMethod } from './replicate-codec.ts';
import {
  REPLICATE_VERSION,
  type ReplicaPosition,
  type ReplicateRequest,
  type ReplicateResponse,
  type Subscriber,
} from './replicate-messages.ts';

const SILENT_TICKS_MAX = 6;
/** The most ticks between two pings of a healthy follower. */
const PING_TICKS = 3;

/** This broker as the others know it. */
export interface BrokerIdentity {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly brokerEpoch: BrokerEpoch;
  /** Leaders may send readers to this broker. */
  readonly servesReaders: boolean;
}

export interface ReplicaNetworkDeps {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly background: Background;
  /** Limits the rate of followers that copy old records; undefined for no limit. */
  readonly throttleOf?: FeedDeps['throttleOf'];
  /** Opens a separate connection to a node; undefined while its address is unknown. */
  connect(nodeId: NodeId): Channel | undefined;
  replicaSnapshotsOf(leader: NodeId): SeedService;
  /** The partition, or why this broker does not lead it in that epoch. */
  find(position: ReplicaPosition): Partition | ProtocolError;
  /** The incarnation id that this broker's metadata have for a node. */
  incarnationOf(nodeId: NodeId): Pick<BrokerImage, 'brokerEpoch' | 'incarnationId'> | undefined;
  /** A follower has made progress. */
  reported(partition: Partition): void;
}

/** The streams by which replicas get their records: one to each leader, one from each follower. */
export class ReplicaNetwork {
  readonly #self: BrokerIdentity;
  readonly #deps: ReplicaNetworkDeps;
  readonly #links = new Map<NodeId, LeaderLink>();
  /** The leader of each followed partition. */
  readonly #leaders = new Map<Partition, NodeId>();
  /** The newest stream of each follower. */
  readonly #feeds = new Map<NodeId, IncomingStream>();
  #isClosed = false;

  constructor(self: BrokerIdentity, deps: ReplicaNetworkDeps) {
    this.#self = self;
    this.#deps = deps;
  }

  follow(partition: Partition, leader: NodeId, leaderEpoch: LeaderEpoch): void {
    if (this.#leaders.get(partition) !== leader) this.unfollow(partition);
    this.#leaders.set(partition, leader);
    let link = this.#links.get(leader);
    if (link === undefined) {
      link = new LeaderLink(leader, { ...this.#deps, subscriber: (to) => this.#subscriber(to) });
      this.#links.set(leader, link);
    }
    link.follow(partition, leaderEpoch);
  }

  unfollow(partition: Partition): void {
    const leader = this.#leaders.get(partition);
    if (leader === undefined) return;
    this.#leaders.delete(partition);
    this.#links.get(leader)?.unfollow(partition);
  }

  /** A broker is in service again, so the link to it ends its backoff. */
  hasComeBack(node: NodeId): void {
    this.#links.get(node)?.hasComeBack();
  }

  /** Call it twice a second. A follower that is silent for six ticks counts as dead. */
  tick(): void {
    for (const feed of this.#feeds.values()) feed.silentTicks++;
  }

  /**
   * Whether a broker follows this one and is alive. A live follower sends a message every second.
   */
  isFollowerAlive(node: NodeId): boolean {
    const feed = this.#feeds.get(node);
    return feed !== undefined && !feed.isClosed && feed.silentTicks <= SILENT_TICKS_MAX;
  }

  /** Whether a follower has sent no message for more than this many ticks, and has missed a ping. */
  isSilent(node: NodeId, ticks: number): boolean {
    const feed = this.#feeds.get(node);
    return feed === undefined || feed.silentTicks > Math.max(ticks, PING_TICKS);
  }

  /** Whether any follower has sent a message within this many ticks. */
  isAnyFollowerAlive(ticks: number): boolean {
    return [...this.#feeds.values()].some((feed) => feed.silentTicks <= ticks);
  }

  /** See `IncomingStream.echo`. */
  async echo(node: NodeId, partition: Partition): Promise<boolean> {
    return (await this.#feeds.get(node)?.echo(partition)) === true;
  }

  /** Whether readers can be sent to a broker that follows this one. */
  servesReaders(node: NodeId): boolean {
    return this.isFollowerAlive(node) && this.#feeds.get(node)!.servesReaders;
  }

  /** Accepts the stream of a broker that follows partitions which this one leads. */
  accept(
    stream: TypedStream<ReplicateResponse>,
    roundTripMs?: () => number,
  ): TypedStreamEvents<ReplicateRequest> {
    return new IncomingStream(stream, (subscriber, incoming) =>
      this.#admit(subscriber, incoming, roundTripMs),
    );
  }

  close(): void {
    this.#isClosed = true;
    for (const link of this.#links.values()) link.close();
    for (const feed of this.#feeds.values()) feed.fail(Errors.BROKER_STOPPING);
    this.#links.clear();
    this.#leaders.clear();
    this.#feeds.clear();
  }

  #subscriber(leaderId: NodeId): Subscriber {
    return {
      protocolVersion: REPLICATE_VERSION,
      ...this.#self,
      leaderId,
      incarnationId: this.#incarnationId(this.#self.nodeId),
      leaderIncarnationId: this.#incarnationId(leaderId),
    };
  }

  #incarnationId(node: NodeId): string {
    return this.#deps.incarnationOf(node)?.incarnationId ?? '';
  }

  /**
   * Whether the metadata of both brokers have the same incarnation ids for both. A broker epoch is
   * not enough: it is a position in the metadata log, which a copy of a node can have too.
   */
  #isKnown({ nodeId, brokerEpoch, incarnationId, leaderIncarnationId }: Subscriber): boolean {
    if (this.#deps.incarnationOf(nodeId)?.brokerEpoch !== brokerEpoch) return false;
    return (
      incarnationId === this.#incarnationId(nodeId) &&
      leaderIncarnationId === this.#incarnationId(this.#self.nodeId)
    );
  }

  /** @throws ApiError if this broker cannot serve that follower */
  #admit(
    subscriber: Subscriber,
    incoming: IncomingStream,
    roundTripMs?: () => number,
  ): FollowerFeed {
    const { protocolVersion, clusterId, nodeId, brokerEpoch, leaderId } = subscriber;
    const self = this.#self;
    if (this.#isClosed) throw new ApiError(Errors.BROKER_STOPPING);
    if (protocolVersion !== REPLICATE_VERSION) {
      const detail = `node ${self.nodeId} replicates by version ${REPLICATE_VERSION}, not ${protocolVersion}; upgrade the older of the two`;
      throw new ApiError(Errors.UNSUPPORTED_VERSION, detail);
    }
    if (clusterId !== self.clusterId || leaderId !== self.nodeId) {
      const detail = `this is node ${self.nodeId} of cluster ${self.clusterId}, not node ${leaderId} of cluster ${clusterId}`;
      throw new ApiError(Errors.INVALID_REQUEST, detail);
    }
    if (!this.#isKnown(subscriber)) {
      const detail = `brokers ${nodeId} and ${self.nodeId} know each other as other processes: one has just started, or runs on a copy of a data directory`;
      throw new ApiError(Errors.STALE_BROKER_EPOCH, detail);
    }
    this.#feeds.get(nodeId)?.fail(Errors.NETWORK_EXCEPTION);
    this.#feeds.set(nodeId, incoming);
    const { timers, throttleOf, logger, find, reported } = this.#deps;
    return new FollowerFeed(nodeId, brokerEpoch, {
      timers,
      roundTripMs,
      throttleOf,
      find,
      reported,
      failed: (err) => logger.error({ err, follower: nodeId }, 'unexpected error'),
      send: (pushes, sent) => incoming.send(pushes, sent),
    });
  }
}

/** Serves `varve.internal.v1.ReplicationService`. */
export function serveReplicas(
  table: HandlerTable,
  network: () => ReplicaNetwork | undefined,
): void {
  table.onStream(replicateMethod, (stream, { roundTripMs }) => {
    const current = network();
    // This is expected while the broker starts. The follower retries.
    if (current === undefined) throw new ApiError(Errors.LEADER_NOT_AVAILABLE);
    return current.accept(stream, roundTripMs);
  });
}
