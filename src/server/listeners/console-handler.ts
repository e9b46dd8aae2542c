import type { IncomingMessage } from 'node:http';
import { fileText } from '../../base/config/file-text.ts';
import { SettingError } from '../../base/config/setting.ts';
import type { Env } from '../../base/env/ports.ts';
import { canonicalAddress, isFromOwnMachine, isLoopback } from '../../base/model/hosts.ts';
import { parseAddress } from '../../base/rpc/address.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import {
  type ConsoleConfig,
  checkOidc,
  consoleSettings,
  type TokenIssuers,
} from '../../tools/console/console-config.ts';
import type { HttpResponse, Route } from '../../tools/console/http-response.ts';
import { Refusal } from '../../tools/console/refusal.ts';
import type { WebConsole } from '../../tools/console/web-console.ts';
import type { ServerConfig } from '../server-config.ts';
import { SERVER_VERSION } from '../version.ts';
import type { ServingNode } from './console-client.ts';
import { json } from './http.ts';
import { mustKnowCallers } from './listener-policy.ts';
import { TrustedProxies } from './trusted-proxies.ts';

type Config = ConsoleConfig &
  Pick<
    ServerConfig,
    'nodeId' | 'grpcListener' | 'httpListener' | 'httpTlsCertFile' | 'insecure' | 'tlsClientCaFile'
  >;

export interface ConsoleHandlerDeps {
  readonly env: Env;
  readonly logger: Logger;
  /** The node, or the reason why it does not serve. */
  serving(): ServingNode | string;
}

/** Decides who reaches the console, and loads it when the first browser comes. */
export class ConsoleHandler {
  /** Why the console is off; empty if it is on. */
  readonly whyOff: string;
  /** Whether browsers can reach it over TLS, be it that of a proxy. */
  readonly hasTls: boolean;
  readonly #needsLogin: boolean;
  readonly #config: Config;
  readonly #deps: ConsoleHandlerDeps;
  #proxies: TrustedProxies | undefined;
  #console: Promise<WebConsole> | undefined;

  constructor(config: Config, deps: ConsoleHandlerDeps) {
    const hasProxies = config.trustedProxies.length > 0;
    const exposure = exposureOf(config);
    this.#config = config;
    this.#deps = deps;
    this.hasTls = config.httpTlsCertFile !== '' || hasProxies;
    this.#needsLogin = hasProxies || (this.hasTls && exposure !== '');
    if (config.enable === 'false') this.whyOff = 'the settings say so';
    else this.whyOff = config.enable === 'true' || this.hasTls ? '' : exposure;
  }

  /**
   * Checks the settings of logins, so that a mistake ends the start.
   *
   * @throws SettingError
   */
  async open(tokens: TokenIssuers): Promise<void> {
    checkOidc(this.#config, tokens);
    await this.#oidcSecret();
    if (this.#config.trustedProxies.length === 0) return;
    this.#proxies = new TrustedProxies(this.#config.trustedProxies);
  }

  async respond(request: IncomingMessage, path: string, gone: AbortSignal): Promise<HttpResponse> {
    if (this.whyOff !== '') {
      const withTls =
        this.#config.enable === 'auto' ? ', and http.tls.cert.file does so with a login' : '';
      return json(404, {
        error: `the console is off because ${this.whyOff}; console.enable=true turns it on${withTls}`,
      });
    }
    const route = this.#routeOf(request);
    if (typeof route === 'string') return json(403, { error: route });
    this.#console ??= this.#load();
    return await (await this.#console).respond(request, path, route, gone);
  }

  async close(): Promise<void> {
    // A console that could not be loaded must not keep the node from stopping in order.
    await this.#console?.then(
      (loaded) => loaded.release(),
      () => {},
    );
  }

  /** A text says why the console does not respond. */
  #routeOf({ socket, headers }: IncomingMessage): Route | string {
    const needsLogin = this.#needsLogin;
    const peer = canonicalAddress(socket.remoteAddress ?? '');
    if (peer === undefined) return 'the connection has ended';
    const { 'x-forwarded-for': hops, 'x-forwarded-proto': scheme } = headers;
    if (hops !== undefined && this.#proxies?.has(peer)) {
      const host = this.#proxies.browserIn(`${hops}`);
      if (host === undefined) return 'the proxy must put IP addresses into X-Forwarded-For';
      if (scheme !== 'https')
        return 'open the console with https; the proxy must say so in X-Forwarded-Proto';
      return { host, isEncrypted: true, isPrivate: true, needsLogin };
    }
    const isEncrypted = 'encrypted' in socket;
    const isPrivate = isEncrypted || isFromOwnMachine(socket);
    if (isPrivate || (this.#config.insecure && !needsLogin))
      return { host: peer, isEncrypted, isPrivate, needsLogin };
    return 'without TLS the console answers only its own machine; use a tunnel, set http.tls.cert.file and http.tls.key.file, or name a proxy that sends X-Forwarded-For in console.trusted.proxies';
  }

  async #oidcSecret(): Promise<string> {
    const { oidcSecretFile: file } = this.#config;
    if (file === '') return '';
    const { key } = consoleSettings.oidcSecretFile;
    const bytes = await this.#deps.env.files.readFile(file).catch((error: Error) => {
      throw new SettingError(key, error.message);
    });
    const secret = fileText(bytes).trim();
    if (secret === '') throw new SettingError(key, `${file} is empty`);
    return secret;
  }

  async #load(): Promise<WebConsole> {
    const [{ WebConsole }, { accessOf, openConsoleClient, openRehearsal }] = await Promise.all([
      import('../../tools/console/web-console.ts'),
      import('./console-client.ts'),
    ]);
    const { nodeId, isReadOnly } = this.#config;
    const { env, logger, serving } = this.#deps;
    const node = (): ServingNode => {
      const found = serving();
      if (typeof found !== 'string') return found;
      throw new Refusal(503, `node ${nodeId} does not serve: ${found}`);
    };
    return new WebConsole(this.#config, {
      env,
      logger,
      node: { nodeId, isReadOnly, version: SERVER_VERSION },
      access: () => accessOf(node()),
      connect: async (caller, first) => await openConsoleClient(node(), caller, first),
      openRehearsal: async (who) => await openRehearsal(node(), who),
      oidcSecret: () => this.#oidcSecret(),
    });
  }
}

/**
 * Why a console without a login would let in more people than the gRPC listener; empty if it would
 * not.
 */
function exposureOf({ httpListener, grpcListener, insecure, tlsClientCaFile }: Config): string {
  if (!isLoopback(parseAddress(httpListener).host)) return 'http.listener is not on loopback';
  const open = 'it would let every user of this machine in without';
  if (tlsClientCaFile !== '') return `${open} a client certificate`;
  return mustKnowCallers(grpcListener, insecure) ? `${open} a login` : '';
}
