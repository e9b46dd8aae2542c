import type { IncomingHttpHeaders } from 'node:http';
import { hostNameOf, isOwnHostName } from '../../../base/model/hosts.ts';
import { Refusal } from '../refusal.ts';

/** The page loads only its own files, runs no inline code and cannot be framed. */
export const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
};

/** Refuses a call that may come from another site by DNS rebinding. */
export function checkHost({ host = '' }: IncomingHttpHeaders, allowed: readonly string[]): void {
  const name = hostNameOf(host);
  if (name === undefined) throw new Refusal(400, 'the Host header must be HOST or HOST:PORT');
  if (isOwnHostName(name, allowed)) return;
  throw new Refusal(403, `the console is not served as ${name}; add it to console.allowed.hosts`);
}

/** Refuses a call that a page of another origin has made. */
export function checkOrigin(headers: IncomingHttpHeaders): void {
  const { host, origin, 'sec-fetch-site': site = 'same-origin' } = headers;
  // A proxy in front may add TLS.
  const isOwn = [undefined, `http://${host}`, `https://${host}`].includes(origin);
  if (!isOwn || site !== 'same-origin') {
    throw new Refusal(403, "only the console's own page may call it; a proxy must pass on Host");
  }
  // A browser sends this type to another origin only after a preflight, which is never granted.
  if (headers['content-type']?.split(';', 1)[0] !== 'application/json') {
    throw new Refusal(415, 'the body of a call must be application/json');
  }
}
