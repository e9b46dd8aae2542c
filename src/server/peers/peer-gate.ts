import { X509Certificate } from 'node:crypto';
import { SettingError } from '../../base/config/setting.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { canonicalAddress } from '../../base/model/hosts.ts';
import { parseAddress } from '../../base/rpc/address.ts';
import { rpcStatusOf } from '../../base/rpc/error-message.ts';
import type { HandlerTable } from '../../base/rpc/method.ts';
import type {
  Admission,
  Connection,
  Credentials,
  OnRefused,
  TlsOptions,
} from '../../base/rpc/transport.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import {
  type AccessMode,
  accessSettings,
  modeOf,
  principalsIn,
} from '../../core/access/access-config.ts';
import { principalMapper, subjectOf } from '../../core/login/certificates.ts';
import { LoginError } from '../../core/login/login.ts';
import type { SubjectFormat } from '../../core/login/login-config.ts';
import type { MetadataImage } from '../../core/metadata/image.ts';
import { checkPassingMode, mustKnowCallers } from '../listeners/listener-policy.ts';
import { type ServerConfig, serverSettings } from '../server-config.ts';

export interface PeerGateOptions
  extends Pick<ServerConfig, 'peerListener' | 'peerTlsMode' | 'peerPrincipals' | 'insecure'> {
  readonly tls: TlsOptions | undefined;
  /** The TLS options of the listeners for clients. */
  readonly clientTls: readonly (TlsOptions | undefined)[];
  readonly principalRules: string;
  readonly subjectFormat: SubjectFormat;
  readonly ownMode: AccessMode;
  /** The peer addresses that the settings name. */
  readonly addresses: readonly string[];
}

const { key: PRINCIPALS } = serverSettings.peerPrincipals;
const SHARED_AUTHORITY = `the authority of the nodes (peer.tls.ca.file) also signs clients, who could pass for nodes: list the nodes in ${PRINCIPALS}, or give them an authority of their own`;
const OPEN_LISTENER =
  'whoever reaches the peer listener without TLS could still do everything: set peer.tls.cert.file, peer.tls.key.file and peer.tls.ca.file on all nodes, with peer.tls.mode=required';

/**
 * Decides which certificates the peer listener takes. Whoever gets in there may do everything.
 *
 * If the nodes' authority also signs clients and no list names the nodes, rights cannot be switched
 * on. A node may still come to enforce them, through a change at another node or a restart with
 * other settings. To stop would be an outage. So it then takes only certificates with its own
 * subject, or for the host of a known node.
 */
export class PeerGate {
  readonly #options: PeerGateOptions;
  readonly #logger: Logger;
  readonly #onRefused: OnRefused;
  readonly #listed: ReadonlySet<string>;
  readonly #principalOf: (certificate: Uint8Array) => string;
  readonly #nodes = new WeakSet<Connection>();
  readonly #watchers = new Set<() => void>();
  #isShared: boolean;
  #isEnforced = false;
  #image: MetadataImage | undefined;

  /** @throws SettingError */
  constructor(options: PeerGateOptions, logger: Logger, onRefused: OnRefused) {
    const { tls, clientTls, peerListener, peerTlsMode, insecure } = options;
    this.#options = options;
    this.#logger = logger;
    this.#onRefused = onRefused;
    this.#listed = principalsIn(PRINCIPALS, options.peerPrincipals);
    this.#principalOf = principalMapper(options.principalRules, options.subjectFormat);
    this.#isShared = signsClients(tls, clientTls);
    if (peerTlsMode !== 'required') checkPassingMode(peerListener, tls, insecure, 'peer.tls');
    if (this.#listed.size > 0) this.#checkList();
    if (options.ownMode === 'enforce' && this.whyNotEnforce !== undefined)
      throw new SettingError(accessSettings.mode.key, this.whyNotEnforce);
    for (const each of [tls, ...clientTls])
      each?.whenRenewed?.(() => {
        this.#isShared = signsClients(tls, clientTls);
        if (this.#isEnforced) this.#tighten();
      });
  }

  get whyNotEnforce(): string | undefined {
    return this.#isShared && this.#listed.size === 0 ? SHARED_AUTHORITY : undefined;
  }

  /** Why a running cluster must not be switched to `enforce`. No node stops for an open listener. */
  get whyNotSwitch(): string | undefined {
    return this.whyNotEnforce ?? (this.#isOpen ? OPEN_LISTENER : undefined);
  }

  /** Whether other machines get in without a certificate. */
  get #isOpen(): boolean {
    const { tls, peerTlsMode, peerListener } = this.#options;
    return (
      (tls === undefined || peerTlsMode !== 'required') && mustKnowCallers(peerListener, false)
    );
  }

  /** Call it with each image of the metadata. */
  follow(image: MetadataImage): void {
    const wasEnforced = this.#isEnforced;
    this.#image = image;
    this.#isEnforced = modeOf(image, this.#options.ownMode) === 'enforce';
    if (this.#isEnforced && !wasEnforced) this.#tighten();
  }

  /**
   * Makes the handlers refuse all but nodes, also on streams that were opened before rights were
   * enforced.
   */
  guard(table: HandlerTable): void {
    table.admit = (call) => this.#admit(call);
    for (const [path, handler] of table.streams)
      table.streams.set(path, (stream, context) => {
        const events = handler(stream, context);
        const unwatch = context.admission?.watch((reason) => stream.fail(rpcStatusOf(reason)));
        if (unwatch === undefined) return events;
        return {
          onMessage: (message) => events.onMessage(message),
          onDrain: () => events.onDrain(),
          onEnd: () => events.onEnd(),
          onClose: (status) => {
            unwatch();
            events.onClose(status);
          },
        };
      });
  }

  /** @throws ApiError */
  #admit(call: Credentials): Admission | undefined {
    const refusal = this.#refusal(call);
    if (refusal !== undefined) throw refusal;
    if (call.connection.certificate === undefined || this.#nodes.has(call.connection))
      return undefined;
    const whyEnded = (): ApiError | undefined => this.#refusal(call);
    const watch = (onEnd: (reason: ApiError) => void): (() => void) => {
      const look = (): void => {
        const reason = whyEnded();
        if (reason !== undefined && this.#watchers.delete(look)) onEnd(reason);
      };
      this.#watchers.add(look);
      return () => this.#watchers.delete(look);
    };
    return { principal: '', clientId: '', host: '', whyEnded, watch };
  }

  /** Rights are enforced from now on, or with other certificates. */
  #tighten(): void {
    if (this.#isOpen)
      this.#logger.warn(
        { listener: this.#options.peerListener },
        'rights are enforced, but whoever reaches the peer listener without TLS may do everything',
      );
    if (this.whyNotEnforce === undefined) return;
    this.#logger.error(
      { reason: this.whyNotEnforce },
      'the peer listener takes only certificates with the subject of this node, or for the host of a known one',
    );
    for (const look of this.#watchers) look();
  }

  #refusal({ connection, peer }: Credentials): ApiError | undefined {
    const { certificate } = connection;
    const isOpen = this.#listed.size === 0 && !(this.#isEnforced && this.#isShared);
    // The listener takes a connection without a certificate only if the settings allow one without
    // TLS.
    if (isOpen || certificate === undefined || this.#nodes.has(connection)) return undefined;
    if (this.#listed.size > 0 ? this.#isListed(certificate) : this.#isOfKnownNode(certificate)) {
      this.#nodes.add(connection);
      return undefined;
    }
    const detail = `the certificate User:${subjectOf(certificate).slice(0, 300)} is not in ${PRINCIPALS}`;
    this.#onRefused(PRINCIPALS, peer, detail);
    // A node that the list does not name yet keeps trying, and so do the calls that it passes on.
    return new ApiError(Errors.NETWORK_EXCEPTION, detail);
  }

  /**
   * The rules for names may be made for clients alone, so the whole subject counts, too. The default
   * spelling always does, so that a change of `ssl.principal.format` shuts no node out.
   */
  #isListed(certificate: Uint8Array): boolean {
    try {
      return (
        this.#listed.has(`User:${subjectOf(certificate)}`) ||
        this.#listed.has(`User:${subjectOf(certificate, this.#options.subjectFormat)}`) ||
        this.#listed.has(this.#principalOf(certificate))
      );
    } catch (error) {
      if (error instanceof LoginError) return false;
      throw error;
    }
  }

  #isOfKnownNode(certificate: Uint8Array): boolean {
    const subject = subjectOf(certificate);
    if (subject !== '' && subject === subjectOf(this.#options.tls!.cert!)) return true;
    const parsed = new X509Certificate(certificate);
    const registered = Array.from(
      this.#image?.brokers.values() ?? [],
      ({ peerAddress }) => peerAddress,
    );
    return [...this.#options.addresses, ...registered]
      .filter((address) => address !== '')
      .map((address) => parseAddress(address).host)
      .some((host) => {
        const ip = canonicalAddress(host);
        return ip === undefined ? parsed.checkHost(host, { subject: 'never' }) : parsed.checkIP(ip);
      });
  }

  /** A list is the same on all nodes, so one without this node is mistyped. */
  #checkList(): void {
    const own = this.#options.tls?.cert;
    if (own === undefined)
      throw new SettingError(PRINCIPALS, 'it needs TLS between nodes: set peer.tls.cert.file');
    if (!this.#isListed(own))
      throw new SettingError(
        PRINCIPALS,
        `it must name this node, too, which is User:${subjectOf(own)}`,
      );
  }
}

/** Whether an authority of clients is one of the nodes, or is signed by one. */
function signsClients(
  ofNodes: TlsOptions | undefined,
  ofClients: readonly (TlsOptions | undefined)[],
): boolean {
  const keys = authoritiesOf(ofNodes).map(({ publicKey }) => publicKey);
  return ofClients
    .flatMap(authoritiesOf)
    .some((authority) =>
      keys.some((key) => key.equals(authority.publicKey) || authority.verify(key)),
    );
}

function authoritiesOf(tls: TlsOptions | undefined): X509Certificate[] {
  const blocks = Buffer.from(tls?.ca ?? [])
    .toString()
    .split(/(?=-----BEGIN )/);
  return blocks.flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      // A file may have comments and other blocks, which TLS skips as well.
      return [];
    }
  });
}
