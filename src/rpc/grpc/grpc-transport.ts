import type { Clock, Timers } from '../../env/ports.ts';
import { CallMultiplexer } from '../multiplex/call-multiplexer.ts';
import type {
  Channel,
  ConnectOptions,
  Listener,
  ListenOptions,
  ServerHandlers,
  Transport,
} from '../transport.ts';
import { GrpcChannel } from './grpc-channel.ts';
import { loadGrpcLibrary } from './grpc-library.ts';
import { openGrpcListener } from './grpc-listener.ts';

export interface GrpcTransportSettings {
  /**
   * Called for exceptions of handlers and stream owners that are not outcomes: bugs, broken disks,
   * failed assertions. The peer learns only that something unexpected happened.
   */
  readonly onUnexpectedError: (error: unknown) => void;
}

/** The `Transport` over HTTP/2 sockets, by grpc-js. */
export class GrpcTransport implements Transport {
  readonly #settings: GrpcTransportSettings;
  readonly #clock: Clock;
  readonly #timers: Timers;

  constructor(settings: GrpcTransportSettings, env: { clock: Clock; timers: Timers }) {
    this.#settings = settings;
    this.#clock = env.clock;
    this.#timers = env.timers;
    // Now, so that loading it counts against no time limit of a call or an election.
    loadGrpcLibrary();
  }

  connect(address: string, options: ConnectOptions): Channel {
    const channel = new GrpcChannel(address, options, {
      clock: this.#clock,
      timers: this.#timers,
      reportUnexpected: this.#settings.onUnexpectedError,
    });
    return new CallMultiplexer(channel, options, this.#timers);
  }

  listen(address: string, service: ServerHandlers, options: ListenOptions): Promise<Listener> {
    return openGrpcListener(address, service, options, {
      timers: this.#timers,
      reportUnexpected: this.#settings.onUnexpectedError,
    });
  }
}
