import type { Listener, ListenOptions, ServerHandlers, Transport } from '../transport.ts';
import { GrpcConnector } from './grpc-connector.ts';
import { openGrpcListener } from './grpc-listener.ts';

/** The `Transport` over HTTP/2 sockets, by grpc-js. */
export class GrpcTransport extends GrpcConnector implements Transport {
  listen(address: string, service: ServerHandlers, options: ListenOptions): Promise<Listener> {
    return openGrpcListener(address, service, options, {
      timers: this.timers,
      reportUnexpected: this.settings.onUnexpectedError,
    });
  }
}
