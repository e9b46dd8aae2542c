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

/** Gives a server its renewed certificates, and closes the connections of a removed authority. */
export function followRenewals(
  server: {
    setSecureContext(options: SecureContextOptions): void;
    prependListener(event: 'secureConnection', listener: (socket: TLSSocket) => void): unknown;
  },
  tls: TlsOptions,
): void {
  tls.whenRenewed?.(() => server.setSecureContext(secureContextOf(tls)));
  const connections = trustedConnectionsOf(tls);
  server.prependListener('secureConnection', (socket) => connections?.add(socket));
}

const byOptions = new WeakMap<TlsOptions, TrustedConnections>();

/** One for all that these options accept or open. Undefined if their authorities cannot change. */
export function trustedConnectionsOf(tls: TlsOptions): TrustedConnections | undefined {
  if (tls.ca === undefined || tls.whenRenewed === undefined) return undefined;
  if (!byOptions.has(tls)) byOptions.set(tls, new TrustedConnections(tls));
  return byOptions.get(tls);
}

/** TLS checks a peer only in the handshake. This closes the connections whose authority is removed. */
class TrustedConnections {
  readonly #sockets = new Set<TLSSocket>();
  #authorities: readonly X509Certificate[];
  /** A handshake that began before a removal may end after it. */
  #hasRemovedAny = false;

  constructor(tls: TlsOptions) {
    this.#authorities = certificatesIn(tls.ca);
    tls.whenRenewed?.(() => this.#renew(certificatesIn(tls.ca)));
  }

  add(socket: TLSSocket): void {
    if (!socket.authorized) return;
    this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)));
    // A resumed session has no chain, and its ticket is from the present context.
    if (!this.#hasRemovedAny || socket.isSessionReused()) return;
    if (!isSignedBy(this.#authorities, chainOf(socket))) socket.destroy();
  }

  /** A peer that is closed by mistake, as its chain is no longer known, only connects again. */
  #renew(left: readonly X509Certificate[]): void {
    const removed = this.#authorities.filter(
      ({ publicKey }) => !left.some((each) => each.publicKey.equals(publicKey)),
    );
    this.#authorities = left;
    if (removed.length === 0) return;
    this.#hasRemovedAny = true;
    for (const socket of this.#sockets) {
      const chain = chainOf(socket);
      // A removed intermediate may have completed the chain to a root that is left.
      if (isSignedBy(removed, chain) || !isSignedBy(left, chain)) socket.destroy();
    }
  }
}

const isSignedBy = (
  authorities: readonly X509Certificate[],
  chain: readonly X509Certificate[],
): boolean => chain.some((each) => authorities.some(({ publicKey }) => each.verify(publicKey)));

/** The peer's certificate, and its issuers as far as they have really signed it. */
function chainOf(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  const seen = new Set<DetailedPeerCertificate>();
  let each: DetailedPeerCertificate | null = socket.getPeerCertificate(true);
  for (; each?.raw && !seen.has(each); each = each.issuerCertificate) {
    seen.add(each);
    const certificate = new X509Certificate(each.raw);
    // The peer has chosen which certificates it sends.
    if (chain.at(-1)?.verify(certificate.publicKey) === false) break;
    chain.push(certificate);
  }
  return chain;
}
