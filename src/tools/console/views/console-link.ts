import { isLoopback } from '../../../base/model/hosts.ts';
import { formatAddress } from '../../../base/rpc/address.ts';

/**
 * Where a browser finds the console that listens at a URL, on a node that clients know as `host`.
 * Null if that takes a tunnel, or is not known.
 */
export function consoleLink(listening: string | undefined, host: string): string | null {
  const url = URL.parse(listening ?? '');
  if (url === null) return null;
  const bound = url.hostname.replace(/^\[|\]$/g, '');
  if (bound === '0.0.0.0' || bound === '::')
    url.hostname = formatAddress({ host, port: 0 }).slice(0, -2);
  return isLoopback(bound) && !isLoopback(host) ? null : url.href;
}
