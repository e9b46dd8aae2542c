import { PeriodicTask } from '../../env/periodic-task.ts';
import type { Warning } from '../../model/client-warnings.ts';
import { Errors } from '../../model/errors.ts';
import { rpcStatusOfError } from '../error-message.ts';
import { closingWith } from '../stream-owner.ts';
import {
  type CallOptions,
  type Channel,
  type ConnectOptions,
  type MessageStream,
  type Routing,
  RpcCode,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from '../transport.ts';
import { type ConnectionEnv, closedStream, GrpcConnection } from './grpc-connection.ts';

const MAX_CONNECTIONS = 64;
/** Streams last, so they must leave capacity for unary calls. */
const MAX_CONNECTIONS_OF_STREAMS = 60;
/** What a connection is taken to carry until a peer has said it. HTTP/2 recommends no less. */
const USUAL_MAX_OPEN = 100;
/** A peer counts a stream a little longer than this side does, and resets one beyond its limit. */
const USED_SHARE = 0.9;
/** A further connection is closed when it has had no call for one or two times this long. */
const UNUSED_MS = 10_000;

/**
 * The client's half of `GrpcTransport`: the HTTP/2 connections to one address, not shared with other
 * channels. HTTP/2 lets a call beyond the peer's limit wait without a word, for as long as the
 * streams before it last. So such a call gets a further connection, or an error.
 */
export class GrpcChannel implements Channel {
  readonly #address: string;
  readonly #options: ConnectOptions;
  readonly #env: ConnectionEnv;
  /** A call takes the first with capacity, so that the last ones fall out of use. */
  #connections: GrpcConnection[];
  /** The connections that have had a call since the last sweep. */
  readonly #used = new Set<GrpcConnection>();
  readonly #sweep: PeriodicTask;
  /** How many calls a connection gets, by the limit that the peer has told last. */
  #maxOpen = USUAL_MAX_OPEN * USED_SHARE;
  #streamCount = 0;
  #closed = false;

  constructor(address: string, options: ConnectOptions, env: ConnectionEnv) {
    this.#address = address;
    this.#options = options;
    this.#env = env;
    this.#connections = [new GrpcConnection(address, options, env)];
    this.#sweep = new PeriodicTask(env, {
      name: 'close unused connections',
      intervalMs: UNUSED_MS,
      run: () => this.#closeUnused(),
      isNeeded: () => this.#connections.length > 1,
    });
  }

  async unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const connection = this.#connectionWithCapacity();
    if (connection === undefined) throw new RpcError(this.#overloaded());
    try {
      return await connection.unary(path, request, options);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      const status = this.#explained(connection, error.status);
      throw status === error.status ? error : new RpcError(status);
    }
  }

  stream(path: string, events: StreamEvents, routing?: Routing): MessageStream {
    const { reportUnexpected } = this.#env;
    const connection = this.#connectionWithCapacity();
    if (this.#streamCount >= MAX_CONNECTIONS_OF_STREAMS * this.#maxOpen)
      return closedStream(events, this.#tooManyStreams(), reportUnexpected);
    if (connection === undefined) return closedStream(events, this.#overloaded(), reportUnexpected);
    const counted = closingWith(events, (status) => {
      this.#streamCount--;
      return this.#explained(connection, status);
    });
    const stream = connection.stream(path, counted, routing);
    this.#streamCount++;
    return stream;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#sweep.stop();
    await Promise.all(this.#connections.map((connection) => connection.close()));
  }

  #connectionWithCapacity(): GrpcConnection | undefined {
    // A closed connection refuses the call.
    if (this.#closed) return this.#connections[0];
    const connection = this.#connections.find((each) => this.#hasCapacity(each)) ?? this.#add();
    if (connection !== undefined) this.#used.add(connection);
    return connection;
  }

  #hasCapacity({ openCount, maxOpenCount }: GrpcConnection): boolean {
    if (maxOpenCount === 0) return false;
    if (maxOpenCount !== undefined)
      this.#maxOpen = Math.max(1, Math.floor(maxOpenCount * USED_SHARE));
    return openCount < this.#maxOpen;
  }

  #add(): GrpcConnection | undefined {
    if (this.#connections.length >= MAX_CONNECTIONS) return undefined;
    const connection = new GrpcConnection(this.#address, this.#options, this.#env);
    this.#connections.push(connection);
    this.#sweep.start();
    return connection;
  }

  #closeUnused(): void {
    const unused = this.#connections.filter(
      (each, at) => at > 0 && each.openCount === 0 && !this.#used.has(each),
    );
    this.#connections = this.#connections.filter((each) => !unused.includes(each));
    this.#used.clear();
    for (const connection of unused) void connection.close();
  }

  /** Readers and workers try again for ever, so only a warning tells their application. */
  #explained(failed: GrpcConnection, status: RpcStatus): RpcStatus {
    const [first] = this.#connections;
    const isFurther = failed !== first && first!.maxOpenCount !== undefined;
    // A peer that is only slow gives no cause.
    const { code, cause, neverSent, isRefused } = status;
    const isShutOut =
      code === RpcCode.UNAVAILABLE && cause !== undefined && neverSent && !isRefused;
    if (!isFurther || !isShutOut) return status;
    const advice: Warning = `the connections to ${this.#address} are full, and it takes no further one; raise its max.connections, max.connections.per.ip or grpc.connection.max.streams`;
    this.#options.warn?.(advice);
    return { ...status, message: `${status.message}; ${advice}` };
  }

  #overloaded(): RpcStatus {
    const detail = `${MAX_CONNECTIONS} connections to ${this.#address} are full of calls of this client; make fewer at a time`;
    return { ...rpcStatusOfError(Errors.BROKER_OVERLOADED, detail), neverSent: true };
  }

  #tooManyStreams(): RpcStatus {
    const detail = `a client has at most ${MAX_CONNECTIONS_OF_STREAMS * this.#maxOpen} streams to ${this.#address}, ${this.#maxOpen} on each of ${MAX_CONNECTIONS_OF_STREAMS} connections; close queues, consumers or producers, use a further client, or raise grpc.connection.max.streams`;
    return { ...rpcStatusOfError(Errors.TOO_MANY_STREAMS, detail), neverSent: true };
  }
}
