import type { IncomingHttpHeaders } from 'node:http';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { hostNameOf, isOwnHostName } from '../../base/model/hosts.ts';
import { httpApiSettings } from './http-config.ts';

/**
 * Refuses a request that a page of another origin has made. A browser names the origin of each
 * POST, so other programs may use any host name.
 */
export function checkOrigin(headers: IncomingHttpHeaders, allowedHosts: readonly string[]): void {
  const { host, origin, 'sec-fetch-site': site = 'none' } = headers;
  // A proxy in front may add TLS.
  const isOwn = [undefined, `http://${host}`, `https://${host}`].includes(origin);
  if (!isOwn || (site !== 'none' && site !== 'same-origin'))
    throw denied('a page of another origin may not call; a proxy must pass on Host');
  if (origin !== undefined) checkHost(headers, allowedHosts);
}

export function checkHost({ host = '' }: IncomingHttpHeaders, allowed: readonly string[]): void {
  const name = hostNameOf(host);
  if (name === undefined) throw denied('the Host header must be HOST or HOST:PORT');
  if (isOwnHostName(name, allowed)) return;
  throw denied(
    `a foreign web page could have made this request; if ${name} is your name for Varve, add it to ${httpApiSettings.allowedHosts.key}`,
  );
}

const denied = (detail: string): ApiError =>
  new ApiError(Errors.CLUSTER_AUTHORIZATION_FAILED, detail);
