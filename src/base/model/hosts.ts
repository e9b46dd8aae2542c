const OCTET = '(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
const IPV4 = new RegExp(`^${OCTET}(?:\\.${OCTET}){3}$`);

/**
 * One spelling for each IP address; undefined for any other text. A listener on `::` sees an IPv4
 * client as `::ffff:1.2.3.4`, and Java writes `::1` as `0:0:0:0:0:0:0:1`.
 */
export function canonicalAddress(text: string): string | undefined {
  if (IPV4.test(text)) return text;
  const address = text.replace(/%[\w.-]+$/, '');
  if (!/^[\da-f:.]{2,45}$/i.test(address)) return undefined;
  const host = URL.parse(`http://[${address}]`)?.hostname.slice(1, -1);
  const mapped = /^::ffff:(\w+):(\w+)$/.exec(host ?? '');
  if (mapped === null) return host;
  const halves = mapped.slice(1).map((half) => Number.parseInt(half, 16));
  return halves.flatMap((half) => [half >> 8, half & 255]).join('.');
}

/** Whether only this machine can reach that host. For a caller, see `isFromOwnMachine`. */
export const isLoopback = (host: string): boolean =>
  host === 'localhost' || /^(?:127\.|::1$)/.test(canonicalAddress(host) ?? '');

/**
 * Whether a connection has begun on this machine. Not all of 127/8 says so: the sidecar of a mesh
 * forwards other pods from 127.0.0.6.
 */
export function isFromOwnMachine(socket: {
  readonly remoteAddress?: string | undefined;
  readonly localAddress?: string | undefined;
}): boolean {
  const peer = canonicalAddress(socket.remoteAddress ?? '') ?? '';
  if (peer === '127.0.0.1' || peer === '::1') return true;
  // Some systems call another loopback address from that same address.
  return isLoopback(peer) && peer === canonicalAddress(socket.localAddress ?? '');
}

/**
 * Whether the network cannot read or change what is fetched from there: https, or http on this
 * machine.
 */
export const isPrivateUrl = ({ protocol, hostname }: URL): boolean =>
  protocol === 'https:' || (protocol === 'http:' && isLoopback(hostname.replace(/^\[|\]$/g, '')));

/** The name in a `Host` header, in lower case; undefined unless that is HOST or HOST:PORT. */
export const hostNameOf = (header: string): string | undefined =>
  /^(\[[\da-f:.]+\]|[\w.-]+)(?::\d{1,5})?$/.exec(header.toLowerCase())?.[1];

/**
 * Another site can point its own name at this machine, and the browser then takes the node for a
 * part of that site (DNS rebinding). That does not work with `localhost` or an IP address.
 */
export const isOwnHostName = (name: string, allowed: readonly string[]): boolean =>
  /^localhost$|^\[|^\d{1,3}(\.\d{1,3}){3}$/.test(name) ||
  allowed.some((each) => each.toLowerCase() === name);
