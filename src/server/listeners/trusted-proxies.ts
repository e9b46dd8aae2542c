import { BlockList, isIPv4 } from 'node:net';
import { SettingError } from '../../base/config/setting.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { canonicalAddress } from '../../base/model/hosts.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import { formatAddress } from '../../base/rpc/address.ts';
import { hostOf } from '../../base/rpc/callers.ts';
import type { Connection, Credentials } from '../../base/rpc/transport.ts';
import { consoleSettings } from '../../tools/console/console-config.ts';

const MAX_FORWARDED = 10_000;

const familyOf = (address: string): 'ipv4' | 'ipv6' => (isIPv4(address) ? 'ipv4' : 'ipv6');

/** Some gateways write `192.0.2.7:51008` or `[2001:db8::7]:51008`. */
const withoutPort = (hop: string): string =>
  hop.replace(/^(?:([\d.]+)|\[([^\]]+)\])(?::\d{1,5})?$/, '$1$2');

/** The proxies in front of a listener whose word on the caller's address counts. */
export class TrustedProxies {
  readonly #list = new BlockList();
  /** A proxy mixes its callers on its connections, so each of them counts as one of its own. */
  readonly #forwarded = new RecentMap<string, Connection>(MAX_FORWARDED);

  /** @throws SettingError */
  constructor(ranges: readonly string[], key: string = consoleSettings.trustedProxies.key) {
    for (const range of ranges) {
      const [, given = '', bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(range) ?? [];
      const address = canonicalAddress(given);
      const max = address !== undefined && isIPv4(address) ? 32 : 128;
      if (address === undefined || Number(bits ?? max) > max)
        throw new SettingError(
          key,
          `${JSON.stringify(range)} is not an IP address or a range such as 10.0.0.0/8`,
        );
      this.#list.addSubnet(address, Number(bits ?? max), familyOf(address));
    }
  }

  has(address: string): boolean {
    return this.#list.check(address, familyOf(address));
  }

  /**
   * The call as its caller has made it, if one of these proxies has passed it on. No call from
   * their addresses has a certificate: that of a proxy is not the caller's.
   *
   * @throws ApiError
   */
  callerOf(call: Credentials): Credentials {
    const { peer, forwardedFor, forwardedProto } = call;
    const { isEncrypted: isSecure, certificate } = call.connection;
    if (forwardedFor === undefined && certificate === undefined) return call;
    if (!this.has(hostOf(peer))) return call;
    // The proxy may have forgotten the header.
    if (forwardedFor === undefined)
      return { ...call, connection: this.#connection(peer, isSecure) };
    const host = this.browserIn(forwardedFor);
    if (host === undefined)
      throw new ApiError(
        Errors.INVALID_REQUEST,
        'the proxy must put IP addresses into X-Forwarded-For',
      );
    const connection = this.#connection(host, forwardedProto === 'https');
    return { ...call, peer: formatAddress({ host, port: 0 }), connection };
  }

  #connection(caller: string, isEncrypted: boolean): Connection {
    const key = `${caller} ${isEncrypted}`;
    const connection = this.#forwarded.get(key) ?? { isEncrypted };
    this.#forwarded.set(key, connection);
    return connection;
  }

  /**
   * The browser's address in `X-Forwarded-For`; undefined if that is none. Each proxy adds its peer
   * at the end, and what stands before the last stranger is only that stranger's word.
   */
  browserIn(header: string): string | undefined {
    const hops = header.split(',').map((hop) => canonicalAddress(withoutPort(hop.trim())));
    return hops.findLast((hop, at) => at === 0 || hop === undefined || !this.has(hop));
  }
}
