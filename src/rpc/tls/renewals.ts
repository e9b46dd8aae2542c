import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, SecureContextOptions, TLSSocket } from 'node:tls';
import type { TlsOptions } from '../transport.ts';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** @throws Error if one of them is malformed */
export const certificatesIn = (pem: Uint8Array | undefined): X509Certificate[] =>
  Array.from(
    new TextDecoder().decode(pem).matchAll(CERTIFICATE),
    ([one]) => new X509Certificate(one),
  );

export const secureContextOf = ({ ca, cert, key }: TlsOptions): SecureContextOptions => ({
  ...(ca === undefined ? {} : { ca: Buffer.from(ca) }),
  ...(cert === undefined ? {} : { cert: Buffer.from(cert) }),
  ...(key === undefined ? {} : { key: Buffer.from(key) }),
});

/** Calls `listener` with the authorities that are left, whenever a renewal has removed the key of one. */
export function whenAuthorityRemoved(
  tls: TlsOptions,
  listener: (left: readonly X509Certificate[]) => void,
): void {
  let before = tls.ca;
  tls.whenRenewed?.(() => {
    const [old, left] = [certificatesIn(before), certificatesIn(tls.ca)];
    before = tls.ca;
    if (old.some(({ publicKey }) => !left.some((each) => each.publicKey.equals(publicKey))))
      listener(left);
  });
}

/**
 * Gives a server its renewed certificates. TLS checks a client only in the handshake, so this also
 * closes the connections that a removed authority had vouched for.
 */
export function followRenewals(
  server: {
    setSecureContext(options: SecureContextOptions): void;
    prependListener(event: 'secureConnection', listener: (socket: TLSSocket) => void): unknown;
  },
  tls: TlsOptions,
): void {
  tls.whenRenewed?.(() => server.setSecureContext(secureContextOf(tls)));
  if (tls.ca === undefined) return;
  const sockets = new Set<TLSSocket>();
  /** Set once one was removed, as a handshake that began before may end later. */
  let left: readonly X509Certificate[] | undefined;
  const check = (socket: TLSSocket): void => {
    if (left && !isTrusted(socket.getPeerCertificate(true), left)) socket.destroy();
  };
  server.prependListener('secureConnection', (socket) => {
    if (!socket.authorized) return;
    sockets.add(socket.once('close', () => sockets.delete(socket)));
    // A resumed session has no chain, and its ticket is from the present context.
    if (!socket.isSessionReused()) check(socket);
  });
  tls.whenRenewed?.(() => {
    left &&= certificatesIn(tls.ca);
  });
  whenAuthorityRemoved(tls, (authorities) => {
    left = authorities;
    for (const socket of sockets) check(socket);
  });
}

/** A client that is closed by mistake, as its chain is no longer known, only connects again. */
function isTrusted(
  leaf: DetailedPeerCertificate | null,
  authorities: readonly X509Certificate[],
): boolean {
  let child: X509Certificate | undefined;
  const seen = new Set<DetailedPeerCertificate>();
  for (let each = leaf; each?.raw && !seen.has(each); each = each.issuerCertificate) {
    seen.add(each);
    const certificate = new X509Certificate(each.raw);
    // The client has chosen which certificates it sends.
    if (child?.verify(certificate.publicKey) === false) return false;
    if (authorities.some(({ publicKey }) => certificate.verify(publicKey))) return true;
    child = certificate;
  }
  return false;
}
