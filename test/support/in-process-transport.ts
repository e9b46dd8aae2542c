import type { Timers } from '../../src/base/env/ports.ts';
import { formatAddress, parseAddress } from '../../src/base/rpc/address.ts';
import { InProcessChannel } from '../../src/base/rpc/in-process/in-process-channel.ts';
import { InProcessListener } from '../../src/base/rpc/in-process/in-process-listener.ts';
import { CallMultiplexer } from '../../src/base/rpc/multiplex/call-multiplexer.ts';
import {
  type Channel,
  type ConnectOptions,
  type Listener,
  RpcCode,
  RpcError,
  type ServerHandlers,
  type Transport,
} from '../../src/base/rpc/transport.ts';

export interface InProcessTransportSettings {
  /** As in `GrpcTransportSettings`. */
  readonly onUnexpectedError: (error: unknown) => void;
}

const FIRST_FREE_PORT = 49_152;

/**
 * The `Transport` without sockets: a small network of its own, in which only channels of the same
 * instance reach its listeners, and only by the exact address. Everything arrives in order and in a
 * later turn of the event loop, so it is deterministic under simulated timers. Messages are handed
 * over, not copied. There is no TLS, health or reflection, and no limit on the number of streams.
 */
export class InProcessTransport implements Transport {
  readonly #settings: InProcessTransportSettings;
  readonly #timers: Timers;
  readonly #listeners = new Map<string, InProcessListener>();

  constructor(settings: InProcessTransportSettings, timers: Timers) {
    this.#settings = settings;
    this.#timers = timers;
  }

  connect(address: string, options: ConnectOptions): Channel {
    const name = formatAddress(parseAddress(address));
    const channel = new InProcessChannel(options, this.#timers, {
      reportUnexpected: this.#settings.onUnexpectedError,
      reach: () => {
        const listener = this.#listeners.get(name);
        if (listener !== undefined) return listener;
        throw new RpcError({
          code: RpcCode.UNAVAILABLE,
          message: `nothing listens on ${name} in this process`,
          neverSent: true,
          isRefused: true,
        });
      },
    });
    return new CallMultiplexer(channel, options, this.#timers);
  }

  async listen(
    address: string,
    service: ServerHandlers,
    options: ConnectOptions,
  ): Promise<Listener> {
    const { host, port } = parseAddress(address);
    let free = FIRST_FREE_PORT;
    while (this.#listeners.has(formatAddress({ host, port: free }))) free++;
    const name = formatAddress({ host, port: port === 0 ? free : port });
    if (this.#listeners.has(name)) throw new Error(`cannot listen on ${name}: it is in use`);
    const listener = new InProcessListener({ address: name, service, options }, this.#timers, () =>
      this.#listeners.delete(name),
    );
    this.#listeners.set(name, listener);
    return listener;
  }
}
