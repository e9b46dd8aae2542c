import type { Clock } from '../../base/env/ports.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import type { RpcStatus } from '../../base/rpc/transport.ts';
import type { VarveError } from '../errors.ts';
import type { ClientLogger } from '../warnings.ts';
import type { BrokerChannels } from './broker-channels.ts';
import type { BrokerStream, StreamLink } from './broker-stream.ts';
import type { ClusterMetadata } from './cluster-metadata.ts';
import type { Watcher } from './fence-watch.ts';

/** What producers, readers and key stores share with their client. */
export interface ClusterDeps {
  readonly channels: BrokerChannels;
  readonly metadata: ClusterMetadata;
  readonly logger: ClientLogger;
}

/** Only streams with a `watchMs` need `metadata`. */
export interface StreamsOwner<Stream> extends Partial<ClusterDeps> {
  readonly channels: BrokerChannels;
  /** A loss is logged, and starts the broker's backoff. For owners that have no pause of their own. */
  readonly backsOff?: boolean;
  /** Returns the partitions whose leaders to look up again; by default the awaited ones. */
  onFenced?(stream: Stream): readonly TopicPartition[];
  /** Not called for a stream that was released. */
  onLost?(stream: Stream, error: VarveError, status: RpcStatus): void;
}

/** Why `open` has opened nothing. */
export interface NoStream {
  /** The end of the broker's backoff. */
  readonly retryAtMs: number;
  readonly lacksAddress: boolean;
}

/**
 * Keeps the streams of a producer, reader, key router, worker or member: opens them, ends those
 * whose broker is silent or fenced, and reports each loss.
 */
export class BrokerStreams<Stream extends BrokerStream> {
  /** A change replaces the list, so streams may close during a loop over it. */
  all: readonly Stream[] = [];
  readonly #clock: Clock;
  readonly #owner: StreamsOwner<Stream>;
  /** By interval. */
  readonly #watchers = new Map<number, Watcher>();
  #byNode = new Map<number, Stream[]>();

  constructor(clock: Clock, owner: StreamsOwner<Stream>) {
    this.#clock = clock;
    this.#owner = owner;
  }

  /** The oldest stream to a broker. */
  to(nodeId: number): Stream | undefined {
    return this.#byNode.get(nodeId)?.[0];
  }

  open(nodeId: number, make: (link: StreamLink) => Stream): Stream | NoStream {
    const { channels, backsOff } = this.#owner;
    const nowMs = this.#clock.monotonicMs();
    const retryAtMs = backsOff ? channels.health.reconnectAtMs(nodeId) : nowMs;
    if (nowMs < retryAtMs) return { retryAtMs, lacksAddress: false };
    const channel = channels.channelOf(nodeId);
    if (channel === undefined) {
      const retryAtMs = backsOff ? channels.health.streamFailed(nodeId, nowMs) : nowMs;
      return { retryAtMs, lacksAddress: true };
    }
    const stream: Stream = make({
      nodeId,
      channel,
      name: channels.streamName(nodeId),
      watch: () => this.#watch(stream),
      onClosed: (error, status) => this.#lost(stream, error, status),
    });
    this.#keep([...this.all, stream]);
    this.#watch(stream);
    return stream;
  }

  /** For an owner that sends heartbeats, so that the process wakes only once for both. */
  tick(intervalMs: number): void {
    for (const stream of this.all) stream.checkSilence(intervalMs, this.#clock.monotonicMs());
  }

  /** Returns the streams, which the caller must end. */
  release(streams: readonly Stream[] = this.all): readonly Stream[] {
    if (streams.length > 0) this.#keep(this.all.filter((each) => !streams.includes(each)));
    if (this.all.length === 0)
      for (const watcher of this.#watchers.values())
        this.#owner.channels.fenceWatch.remove(watcher);
    return streams;
  }

  #keep(streams: readonly Stream[]): void {
    this.all = streams;
    this.#byNode = Map.groupBy(streams, ({ nodeId }) => nodeId);
  }

  #watch({ watchMs: intervalMs }: Stream): void {
    if (intervalMs === undefined) return;
    const watcher = this.#watchers.get(intervalMs) ?? {
      intervalMs,
      silent: () => this.#silentBrokers(intervalMs),
      onFenced: (nodeId) => void this.#leave(nodeId),
    };
    this.#watchers.set(intervalMs, watcher);
    this.#owner.channels.fenceWatch.add(watcher);
  }

  #silentBrokers(intervalMs: number): number[] | undefined {
    const nowMs = this.#clock.monotonicMs();
    const watched = this.all.filter(
      (stream) => stream.watchMs === intervalMs && stream.checkSilence(intervalMs, nowMs),
    );
    if (watched.length === 0) return undefined;
    return watched.filter((stream) => stream.isSuspect(nowMs)).map(({ nodeId }) => nodeId);
  }

  /** Stops waiting for a fenced broker once another one leads. Until then a response may come. */
  async #leave(nodeId: number): Promise<void> {
    const { metadata, onFenced } = this.#owner;
    const awaited = (stream: Stream) => stream.awaitedPartitions?.() ?? [];
    const streams = this.#byNode.get(nodeId) ?? [];
    await metadata!.refreshAll(streams.flatMap(onFenced ?? awaited), nodeId);
    for (const stream of streams) {
      if (awaited(stream).some((place) => metadata!.hasMoved(place, nodeId)))
        stream.abandon('the broker is out of service');
    }
  }

  #lost(stream: Stream, error: VarveError, status: RpcStatus): void {
    if (!this.all.includes(stream)) return;
    this.release([stream]);
    const { channels, logger, backsOff, onLost } = this.#owner;
    const { nodeId, hasSpoken } = stream;
    if (backsOff) {
      // The backoff applies to the broker. A partition that gets another leader continues at once.
      channels.health.streamFailed(nodeId, this.#clock.monotonicMs(), hasSpoken);
      logger?.info({ nodeId, code: error.code, reason: status.message }, 'stream lost');
    }
    onLost?.(stream, error, status);
  }
}
