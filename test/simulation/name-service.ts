import { adminMethods } from '../../src/base/rpc/api/services.ts';
import { closingWith } from '../../src/base/rpc/stream-owner.ts';
import {
  type Channel,
  type ConnectOptions,
  RpcCode,
  RpcError,
  type RpcStatus,
} from '../../src/base/rpc/transport.ts';
import { hostOf, type ServerCluster } from '../support/server-cluster.ts';
import type { Incarnation } from './env/incarnation.ts';

/**
 * Treats the hosts of nodes as names, whose answers can be stale. As with gRPC, a channel resolves
 * its name when it connects, and stays with the process that it has reached for as long as that
 * lives.
 */
export class NameService {
  /** By node id, the machine to which its name leads in place of its own. */
  readonly stale = new Map<number, number>();
  readonly #cluster: ServerCluster;
  readonly #other: number | undefined;

  /**
   * @param users the hosts that get stale answers. The calls of a test itself, which have no
   *   headers, get none
   * @param other a machine that no new client reaches: it would take that cluster for its own
   */
  constructor(cluster: ServerCluster, users: readonly string[], other?: number) {
    this.#cluster = cluster;
    this.#other = other;
    cluster.wires.resolve = (from, name, options, connect) =>
      users.includes(from) && (from !== 'clients' || options.headers !== undefined)
        ? this.#channel(name, options, connect)
        : connect(name);
  }

  #channel(name: string, options: ConnectOptions, connect: (address: string) => Channel): Channel {
    const [id, port] = name.split(/[.:]/).slice(-2).map(Number) as [number, number];
    /** By machine. */
    const channels = new Map([[id, connect(name)]]);
    let machine = id;
    let reached: Incarnation | undefined;
    let isClosed = false;
    const current = (): Channel => {
      if (reached?.isAlive !== true && !isClosed) {
        machine = this.stale.get(id) ?? id;
        reached = this.#cluster.nodes.get(machine)?.machine.incarnation;
      }
      if (!channels.has(machine)) channels.set(machine, connect(`${hostOf(machine)}:${port}`));
      return channels.get(machine)!;
    };
    const ended = (status: RpcStatus): RpcStatus => {
      if (status.isRefused) reached = undefined;
      return status;
    };
    return {
      unary: async (path, request, limits) => {
        const channel = current();
        const isFirst =
          path === adminMethods.getCapabilities.path && !options.headers?.().clusterId;
        if (isFirst && machine === this.#other) {
          reached = undefined;
          throw new RpcError({ code: RpcCode.UNAVAILABLE, message: 'no route', neverSent: true });
        }
        try {
          return await channel.unary(path, request, limits);
        } catch (error) {
          if (error instanceof RpcError) ended(error.status);
          throw error;
        }
      },
      stream: (path, events, routing) =>
        current().stream(path, closingWith(events, ended), routing),
      async close() {
        isClosed = true;
        await Promise.all(Array.from(channels.values(), (channel) => channel.close()));
      },
    };
  }
}
