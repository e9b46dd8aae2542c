import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { Place } from './broker-measures.ts';
import { startDelayProxy } from './run/delay-proxy.ts';

/** Servers in several zones have TLS on all links. One self-signed certificate serves them all. */
export interface Certificate {
  readonly certFile: string;
  readonly keyFile: string;
}

const BEHIND_PROXY = '127.0.0.2';

/** Others always reach a server at 127.0.0.1. */
export const listeningHost = ({ tls }: Pick<Place, 'tls'>): string =>
  tls === undefined ? '127.0.0.1' : BEHIND_PROXY;

export function makeCertificate(folder: string): Certificate {
  const [certFile, keyFile] = [join(folder, 'node.crt'), join(folder, 'node.key')];
  const request =
    'req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=bench -addext subjectAltName=IP:127.0.0.1,DNS:localhost';
  execFileSync('openssl', [...request.split(' '), '-out', certFile, '-keyout', keyFile], {
    stdio: 'pipe',
  });
  return { certFile, keyFile };
}

export const delayLinks = (
  places: readonly Place[],
  roundTripMs: number,
): Promise<AsyncDisposable> =>
  startDelayProxy(
    [...places.map(({ port }) => port), ...(places[0]!.member?.peerPorts ?? [])].map((port) => ({
      from: { host: '127.0.0.1', port },
      to: { host: BEHIND_PROXY, port },
      roundTripMs,
    })),
  );
