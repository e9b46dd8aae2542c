import type { IncomingMessage } from 'node:http';
import type { ConsoleConfig } from '../console/console-config.ts';
import type { HttpAnswer } from '../console/http-answer.ts';
import { Refusal } from '../console/refusal.ts';
import type { WebConsole } from '../console/web-console.ts';
import type { Env } from '../env/ports.ts';
import { isLoopback } from '../model/hosts.ts';
import { parseAddress } from '../rpc/address.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { ServingNode } from './console-client.ts';
import { json } from './http.ts';
import type { ServerConfig } from './server-config.ts';
import { SERVER_VERSION } from './version.ts';

type Config = ConsoleConfig &
  Pick<ServerConfig, 'nodeId' | 'httpListener' | 'insecure' | 'tlsClientCaFile'>;

export interface ConsoleHandlerParts {
  readonly env: Env;
  readonly logger: Logger;
  /** The node, or the reason why it does not serve. */
  serving(): ServingNode | string;
}

/** Decides who reaches the console, and loads it when the first browser comes. */
export class ConsoleHandler {
  /** Why the console is off; empty if it is on. */
  readonly whyOff: string;
  readonly #config: Config;
  readonly #parts: ConsoleHandlerParts;
  #console: Promise<WebConsole> | undefined;

  constructor(config: Config, parts: ConsoleHandlerParts) {
    this.#config = config;
    this.#parts = parts;
    this.whyOff = whyOff(config);
  }

  async answer(request: IncomingMessage, path: string, gone: AbortSignal): Promise<HttpAnswer> {
    if (this.whyOff !== '') {
      return json(404, {
        error: `the console is off because ${this.whyOff}; console.enable=true turns it on`,
      });
    }
    const peer = request.socket.remoteAddress?.replace(/^::ffff:/, '') ?? '';
    if (!isLoopback(peer) && !this.#config.insecure) {
      return json(403, {
        error:
          'the console has no login, so it answers only its own machine; use a tunnel or a proxy there, or set insecure=true to let anybody do anything',
      });
    }
    this.#console ??= this.#load();
    return await (await this.#console).answer(request, path, gone);
  }

  async close(): Promise<void> {
    // A console that could not be loaded must not keep the node from stopping in order.
    await this.#console?.then(
      (loaded) => loaded.release(),
      () => {},
    );
  }

  async #load(): Promise<WebConsole> {
    const [{ WebConsole }, { openConsoleClient }] = await Promise.all([
      import('../console/web-console.ts'),
      import('./console-client.ts'),
    ]);
    const { nodeId, isReadOnly, allowedHosts } = this.#config;
    const { env, logger, serving } = this.#parts;
    return new WebConsole(allowedHosts, {
      env,
      logger,
      node: { nodeId, isReadOnly, version: SERVER_VERSION },
      connect: async (address) => {
        const node = serving();
        if (typeof node !== 'string') return await openConsoleClient(node, this.#parts, address);
        throw new Refusal(503, `node ${nodeId} does not serve: ${node}`);
      },
    });
  }
}

function whyOff({ enable, httpListener, tlsClientCaFile }: Config): string {
  if (enable !== 'auto') return enable === 'true' ? '' : 'the settings say so';
  if (!isLoopback(parseAddress(httpListener).host)) return 'http.listener is not on loopback';
  return tlsClientCaFile === ''
    ? ''
    : 'it would let every user of this machine in without a client certificate';
}
