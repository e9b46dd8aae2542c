import type { NodeId } from '../model/ids.ts';
import { ConnectionPool } from './connection-pool.ts';
import type { Channel, ConnectOptions, Transport } from './transport.ts';

/**
 * A node's connections to the other nodes. Forwarded and relayed calls share one per address;
 * replication and the broker's services open their own.
 */
export class NodeChannels {
  readonly #transport: Pick<Transport, 'connect'>;
  readonly #options: ConnectOptions;
  readonly #addressOf: (id: NodeId) => string | undefined;
  readonly #shared: ConnectionPool<string>;

  /** @param addressOf where a node listens for its peers, if that is known; each call asks again */
  constructor(
    transport: Pick<Transport, 'connect'>,
    options: ConnectOptions,
    addressOf: (id: NodeId) => string | undefined,
  ) {
    this.#transport = transport;
    this.#options = options;
    this.#addressOf = addressOf;
    this.#shared = new ConnectionPool((address) => transport.connect(address, options));
  }

  /**
   * Opens a connection for this caller alone, who must close it; `undefined` if the address of the
   * node is not known.
   */
  connect(id: NodeId): Channel | undefined {
    const address = this.#addressOf(id);
    return address === undefined ? undefined : this.#transport.connect(address, this.#options);
  }

  /** The shared connection to a node; `undefined` if its address is not known. */
  to(id: NodeId): Channel | undefined {
    const address = this.#addressOf(id);
    return address === undefined ? undefined : this.#shared.get(address);
  }

  /** Moves new calls to new connections, as a connection keeps the certificate that it began with. */
  renew(): void {
    this.#shared.replaceAll();
  }

  close(): Promise<void> {
    return this.#shared.close();
  }
}
