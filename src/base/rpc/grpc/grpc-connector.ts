import type { Clock, Timers } from '../../env/ports.ts';
import { CallMultiplexer } from '../multiplex/call-multiplexer.ts';
import type { Channel, ConnectOptions, Transport } from '../transport.ts';
import { GrpcChannel } from './grpc-channel.ts';
import { grpcLibrary } from './grpc-library.ts';

export interface GrpcTransportSettings {
  /**
   * Called for exceptions of handlers and stream owners that are not outcomes: bugs, broken disks,
   * failed assertions. The peer learns only that something unexpected happened.
   */
  readonly onUnexpectedError: (error: unknown) => void;
}

/** The calling half of `GrpcTransport`, so that a client loads no listener. */
export class GrpcConnector implements Pick<Transport, 'connect'> {
  protected readonly settings: GrpcTransportSettings;
  readonly #clock: Clock;
  protected readonly timers: Timers;

  constructor(settings: GrpcTransportSettings, env: { clock: Clock; timers: Timers }) {
    this.settings = settings;
    this.#clock = env.clock;
    this.timers = env.timers;
    // Now, so that loading it counts against no time limit of a call or an election.
    grpcLibrary();
  }

  connect(address: string, options: ConnectOptions): Channel {
    const channel = new GrpcChannel(address, options, {
      clock: this.#clock,
      timers: this.timers,
      reportUnexpected: this.settings.onUnexpectedError,
    });
    return new CallMultiplexer(channel, options, this.timers);
  }
}
