import { closingWith } from './stream-owner.ts';
import {
  type CallOptions,
  type Channel,
  type MessageStream,
  type Routing,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from './transport.ts';

/**
 * Keeps one shared connection for each key, and replaces it without cancelling its calls. Nodes use
 * it for their peers (`NodeChannels`, `PeerChannels`), and clients behind a load balancer
 * (`BalancedChannel`).
 *
 * A replaced connection drains: it gets no new calls, and closes after its last one. A cancelled
 * write would be retried, and might be stored twice.
 */
export class ConnectionPool<Key> {
  readonly #connect: (key: Key) => Channel;
  readonly #shouldReplace: ((status: RpcStatus) => boolean) | undefined;
  readonly #current = new Map<Key, PooledConnection>();
  readonly #draining = new Set<PooledConnection>();
  #isClosed = false;

  /** @param shouldReplace gets the status of each failed call and ended stream of a current one */
  constructor(connect: (key: Key) => Channel, shouldReplace?: (status: RpcStatus) => boolean) {
    this.#connect = connect;
    this.#shouldReplace = shouldReplace;
  }

  /** The connection for a new call, opened on first use. After `close` it is a closed one. */
  get(key: Key): PooledConnection {
    return this.#current.get(key) ?? this.#open(key);
  }

  replaceAll(): void {
    for (const key of this.#current.keys()) this.#replace(key);
  }

  /** Cancels all calls, also those of draining connections. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const all = [...this.#current.values(), ...this.#draining];
    this.#draining.clear();
    await Promise.all(all.map((connection) => connection.close()));
  }

  #open(key: Key): PooledConnection {
    const connection = new PooledConnection(this.#connect(key), (status) => {
      if (this.#current.get(key) !== connection) this.#closeIfDrained(connection);
      else if (status !== undefined && this.#shouldReplace?.(status)) this.#replace(key);
    });
    this.#current.set(key, connection);
    if (this.#isClosed) void connection.close();
    return connection;
  }

  #replace(key: Key): void {
    if (this.#isClosed) return;
    const connection = this.#current.get(key)!;
    this.#current.delete(key);
    this.#draining.add(connection);
    this.#closeIfDrained(connection);
  }

  #closeIfDrained(connection: PooledConnection): void {
    if (connection.isIdle && this.#draining.delete(connection)) void connection.close();
  }
}

/** A connection that counts its calls and streams, and tells its pool how each has ended. */
export class PooledConnection implements Channel {
  readonly #channel: Channel;
  readonly #onCallEnd: (status: RpcStatus | undefined) => void;
  #callCount = 0;

  constructor(channel: Channel, onCallEnd: (status: RpcStatus | undefined) => void) {
    this.#channel = channel;
    this.#onCallEnd = onCallEnd;
  }

  get isIdle(): boolean {
    return this.#callCount === 0;
  }

  unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    return this.use((channel) => channel.unary(path, request, options));
  }

  stream(path: string, events: StreamEvents, routing?: Routing): MessageStream {
    return this.useForStream(events, (channel, counted) => channel.stream(path, counted, routing));
  }

  close(): Promise<void> {
    return this.#channel.close();
  }

  /** Counts `work` as one call, so the connection stays open between its steps. */
  async use<T>(work: (channel: Channel) => Promise<T>): Promise<T> {
    let failure: RpcStatus | undefined;
    this.#callCount++;
    try {
      return await work(this.#channel);
    } catch (error) {
      if (error instanceof RpcError) failure = error.status;
      throw error;
    } finally {
      this.#callCount--;
      this.#onCallEnd(failure);
    }
  }

  /** Like `use`, until the events that `open` gets are told of the stream's close. */
  useForStream(
    events: StreamEvents,
    open: (channel: Channel, events: StreamEvents) => MessageStream,
  ): MessageStream {
    const counted = closingWith(events, (status) => {
      this.#callCount--;
      this.#onCallEnd(status);
      return status;
    });
    const stream = open(this.#channel, counted);
    this.#callCount++;
    return stream;
  }
}
