import type { Clock } from '../env/ports.ts';
import type { NodeId } from '../model/ids.ts';
import { ConnectionPool } from './connection-pool.ts';
import { CheckedChannel } from './identity.ts';
import type { Channel, ConnectOptions, Transport } from './transport.ts';

export interface NodeChannelsDeps {
  readonly transport: Pick<Transport, 'connect'>;
  readonly clock: Clock;
  /** Empty while this node has no cluster. */
  clusterId(): string;
  /** Where a node listens for its peers, if that is known. Each call asks again. */
  addressOf(id: NodeId): string | undefined;
}

/**
 * A node's connections to the other nodes. Only the node that is meant takes their calls. Forwarded
 * and relayed calls share one per node; replication and the broker's services open their own.
 */
export class NodeChannels {
  readonly #options: ConnectOptions;
  readonly #deps: NodeChannelsDeps;
  /** By `ID@ADDRESS`. */
  readonly #shared = new ConnectionPool<string>((key) => {
    const at = key.indexOf('@');
    return this.#open(key.slice(0, at), key.slice(at + 1));
  });

  constructor(options: ConnectOptions, deps: NodeChannelsDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /**
   * Opens a connection for this caller alone, who must close it; `undefined` if the address of the
   * node is not known.
   */
  connect(id: NodeId): Channel | undefined {
    const address = this.#deps.addressOf(id);
    return address === undefined ? undefined : this.#open(`${id}`, address);
  }

  /** The shared connection to a node; `undefined` if its address is not known. */
  to(id: NodeId): Channel | undefined {
    const address = this.#deps.addressOf(id);
    return address === undefined ? undefined : this.#shared.get(`${id}@${address}`);
  }

  /** Moves new calls to new connections, as a connection keeps the certificate that it began with. */
  renew(): void {
    this.#shared.replaceAll();
  }

  close(): Promise<void> {
    return this.#shared.close();
  }

  #open(peerId: string, address: string): Channel {
    const { transport, clock, clusterId } = this.#deps;
    const options = { ...this.#options, headers: () => ({ clusterId: clusterId(), peerId }) };
    return new CheckedChannel(() => transport.connect(address, options), clock);
  }
}
