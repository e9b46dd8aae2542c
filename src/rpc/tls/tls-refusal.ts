import type { TLSSocket } from 'node:tls';

/** The error that a TLS server gets for a failed handshake (`tlsClientError`). */
export interface TlsError extends Error {
  /** The reason in OpenSSL's words. */
  readonly reason?: string;
}

/** Why a handshake was refused, for the log; `undefined` if the client only hung up. */
export function tlsRefusal(error: TlsError, socket: TLSSocket): string | undefined {
  const reason = socket.authorizationError ?? error.reason;
  return reason ? String(reason) : undefined;
}
