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

/** The words of OpenSSL and Node. A client gets only this text from grpc-js. */
const OF_HANDSHAKE =
  /self.signed certificate( in certificate chain)?|unable to (get|verify) [a-z ]*certificate|certificate (has expired|is not yet valid|signature failure)|does not match certificate's altnames|(unsuitable|unsupported) certificate purpose|alert [a-z ]*(certificate|ca\b)[a-z ]*|wrong version number/;

/** The reason, if a client's error says that TLS has failed. */
export const handshakeFailureIn = (message: string): string | undefined =>
  OF_HANDSHAKE.exec(message)?.[0];
