import type { Clock } from '../../env/ports.ts';
import { FORWARDING_LEVEL } from '../../model/features.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import { isOfTheWay } from '../../rpc/error-message.ts';
import { call } from '../../rpc/method.ts';
import { closingWith } from '../../rpc/stream-owner.ts';
import {
  type CallOptions,
  type Channel,
  type MessageStream,
  RpcCode,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from '../../rpc/transport.ts';
import { DeferredStream } from './deferred-stream.ts';

export interface BalancedDeps {
  readonly clock: Clock;
  connect(address: string): Channel;
  /** The brokers in service. */
  nodeIds(): readonly number[];
  warn(text: string): void;
}

interface Connection {
  readonly channel: Channel;
  /** Its calls and streams. */
  openCount: number;
  isChecked: boolean;
  /** The check for streams that is under way. Thousands of them may open at once. */
  check?: Promise<void> | undefined;
}

const CHECK: CallOptions = { timeoutMs: 5_000 };
/** While a node is down, its callers must not flood the balancer with connections. */
const RECONNECT_MS = 250;

/**
 * Reaches one node through addresses at which any node may answer, and forward the call. That node
 * may hang or be cut off from the others. So after a failure, new calls get a new connection.
 */
export class BalancedChannel implements Channel {
  readonly #nodeId: number;
  readonly #addresses: readonly string[];
  readonly #deps: BalancedDeps;
  readonly #connections = new Set<Connection>();
  #current: Connection;
  #nextIndex = 0;
  #reconnectsAtMs = Number.NEGATIVE_INFINITY;

  constructor(nodeId: number, addresses: readonly string[], deps: BalancedDeps) {
    this.#nodeId = nodeId;
    this.#addresses = addresses;
    this.#deps = deps;
    this.#current = this.#connect();
  }

  /** For calls that another node may answer as well. */
  readonly unchecked: Pick<Channel, 'unary'> = {
    unary: (path, request, options) =>
      this.#use(({ channel }) =>
        channel.unary(path, request, { ...options, nodeId: this.#nodeId }),
      ),
  };

  unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const { clock } = this.#deps;
    const endMs = clock.monotonicMs() + options.timeoutMs;
    return this.#use(async (connection) => {
      if (!connection.isChecked) await this.#check(connection, options);
      const timeoutMs = Math.max(1, Math.ceil(endMs - clock.monotonicMs()));
      const limits = { ...options, timeoutMs, nodeId: this.#nodeId };
      return await connection.channel.unary(path, request, limits);
    });
  }

  /** Checks each time, as a stream at the wrong node may never fail, and a node can be rolled back. */
  stream(path: string, events: StreamEvents): MessageStream {
    const connection = this.#current;
    connection.openCount++;
    const watched = closingWith(events, (status) => {
      this.#ended(connection, status);
      return status;
    });
    // The check counts on its own, as the owner may give up before it has failed.
    connection.check ??= this.#use(() => this.#check(connection, CHECK)).finally(() => {
      connection.check = undefined;
    });
    return new DeferredStream(connection.check, watched, () =>
      connection.channel.stream(path, watched, { nodeId: this.#nodeId }),
    );
  }

  async close(): Promise<void> {
    this.#reconnectsAtMs = Number.POSITIVE_INFINITY;
    await Promise.all([...this.#connections].map(({ channel }) => channel.close()));
  }

  /**
   * An older node answers in place of the wanted one. A balancer may choose it for any call, so no
   * node in service may be that old. The error is retriable, as an update may be under way.
   */
  async #check(connection: Connection, options: CallOptions): Promise<void> {
    const nodeId = this.#nodeId;
    const limits = { ...options, nodeId };
    const found = await call(connection.channel, adminMethods.getCapabilities, {}, limits);
    const inService = this.#deps.nodeIds();
    const levels = found.metadataVersions?.brokers ?? [{ nodeId: found.nodeId, maxLevel: 0 }];
    const old = levels.find(
      (each) => each.maxLevel < FORWARDING_LEVEL && inService.includes(each.nodeId),
    );
    connection.isChecked = found.nodeId === nodeId && (old === undefined || inService.length === 1);
    if (connection.isChecked) return;
    const message =
      old === undefined
        ? 'another node has answered than the wanted one; the proxy must pass on the header varve-node-id'
        : `node ${old.nodeId} is too old to share an address with other nodes; update all nodes, or connect to each at an address of its own`;
    this.#deps.warn(message);
    throw new RpcError({ code: RpcCode.UNAVAILABLE, message, neverSent: true });
  }

  async #use<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    const connection = this.#current;
    let failure: RpcStatus | undefined;
    connection.openCount++;
    try {
      return await work(connection);
    } catch (error) {
      if (error instanceof RpcError) failure = error.status;
      throw error;
    } finally {
      this.#ended(connection, failure);
    }
  }

  #ended(connection: Connection, status: RpcStatus | undefined): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const hasFailed = status !== undefined && isOfTheWay(status);
    if (hasFailed && connection === this.#current && nowMs >= this.#reconnectsAtMs) {
      this.#reconnectsAtMs = nowMs + RECONNECT_MS;
      this.#current = this.#connect();
    }
    if (--connection.openCount > 0 || connection === this.#current) return;
    this.#connections.delete(connection);
    void connection.channel.close();
  }

  #connect(): Connection {
    const channel = this.#deps.connect(
      this.#addresses[this.#nextIndex++ % this.#addresses.length]!,
    );
    const connection: Connection = { channel, openCount: 0, isChecked: false };
    this.#connections.add(connection);
    return connection;
  }
}
