import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { canonicalAddress } from '../../base/model/hosts.ts';
import { formatAddress } from '../../base/rpc/address.ts';
import { CALLER_GONE } from '../../base/rpc/error-message.ts';
import { clientHeadersOf, secured } from '../../base/rpc/grpc/grpc-headers.ts';
import type { Connection, Credentials } from '../../base/rpc/transport.ts';

/** The proxies whose word on the caller counts. */
export interface Proxies {
  /** @throws ApiError */
  callerOf(call: Credentials): Credentials;
}

/** Finds out where a request comes from, and what it shows to log in. */
export class CredentialsReader {
  readonly #proxies: Proxies;
  readonly #direct = new WeakMap<Socket, Connection>();

  constructor(proxies: Proxies) {
    this.#proxies = proxies;
  }

  /** @throws ApiError */
  of({ socket, headers }: IncomingMessage): Credentials {
    const host = canonicalAddress(socket.remoteAddress ?? '');
    if (host === undefined) throw CALLER_GONE;
    const header = (name: string): string | undefined => headers[name]?.toString();
    return this.#proxies.callerOf({
      peer: formatAddress({ host, port: socket.remotePort ?? 0 }),
      connection: this.#ofSocket(socket),
      authorization: headers.authorization,
      forwardedFor: header('x-forwarded-for'),
      forwardedProto: header('x-forwarded-proto'),
      ...clientHeadersOf(header),
    });
  }

  #ofSocket(socket: Socket): Connection {
    let connection = this.#direct.get(socket);
    if (connection === undefined) {
      connection = 'encrypted' in socket ? secured(socket as TLSSocket) : { isEncrypted: false };
      this.#direct.set(socket, connection);
    }
    return connection;
  }
}
