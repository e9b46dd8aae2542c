import { NodeTimers } from '../base/env/node-timers.ts';
import { InProcessChannel } from '../base/rpc/in-process/in-process-channel.ts';
import { InProcessListener, type OpenCall } from '../base/rpc/in-process/in-process-listener.ts';
import {
  type ConnectOptions,
  RpcCode,
  RpcError,
  type ServerHandlers,
  type Transport,
} from '../base/rpc/transport.ts';

/**
 * The address of a node's peer listener. It exists only in a `PeerNetwork`, so it needs no free
 * port.
 */
export const peerAddress = (id: number): string => `127.0.0.1:${id}`;

interface Service {
  readonly address: string;
  readonly service: ServerHandlers;
  readonly options: ConnectOptions;
}

const timers = new NodeTimers({ keepProcess: false });

/** The calls of one node to another. */
class Link extends InProcessListener {
  readonly from: string;
  readonly #calls = new Set<OpenCall>();

  constructor(from: string, to: Service) {
    super(to, timers, () => {});
    this.from = from;
  }

  override opened(call: OpenCall): void {
    this.#calls.add(call);
  }

  override ended(call: OpenCall): void {
    this.#calls.delete(call);
  }

  destroy(): void {
    const status = { code: RpcCode.UNAVAILABLE, message: 'the connection was lost' };
    for (const call of this.#calls) call.fail(status);
  }
}

/**
 * The network between the nodes of a test cluster. It lies inside the process, where a test can cut
 * it.
 */
export class PeerNetwork {
  readonly #services = new Map<string, Service>();
  readonly #isolated = new Set<string>();
  readonly #links = new Set<Link>();

  /**
   * The transport for one run of a node, until `killed` fires.
   *
   * @param sockets serves its other listeners
   */
  transportOf(
    id: number,
    killed: AbortSignal,
    sockets: Transport,
    reportUnexpected: (error: unknown) => void,
  ): Transport {
    const own = peerAddress(id);
    const leave = (): void => {
      this.#services.delete(own);
      this.#cut(own);
    };
    killed.addEventListener('abort', leave, { once: true });
    return {
      connect: (to, options) =>
        new InProcessChannel(options, timers, {
          reportUnexpected,
          reach: () => this.#reach(own, to, killed),
        }),
      listen: async (address, service, options) => {
        killed.throwIfAborted();
        if (address !== own) return await sockets.listen(address, service, options);
        this.#services.set(own, { address, service, options });
        const close = async (): Promise<void> => {
          // The address may belong to the next run by now.
          if (!killed.aborted) leave();
        };
        return { address, setServing() {}, close };
      },
    };
  }

  isolate(id: number): void {
    this.#isolated.add(peerAddress(id));
    this.#cut(peerAddress(id));
  }

  isIsolated(id: number): boolean {
    return this.#isolated.has(peerAddress(id));
  }

  heal(): void {
    this.#isolated.clear();
  }

  #reach(from: string, to: string, killed: AbortSignal): Link {
    const unsent = { code: RpcCode.UNAVAILABLE, neverSent: true };
    const isCut = from !== to && (this.#isolated.has(from) || this.#isolated.has(to));
    if (isCut || killed.aborted) throw new RpcError({ ...unsent, message: `no route to ${to}` });
    const service = this.#services.get(to);
    // As with real processes, the refusal tells the others at once that the node is dead.
    if (service === undefined) {
      throw new RpcError({ ...unsent, message: `nothing listens on ${to}`, isRefused: true });
    }
    const known = [...this.#links].find((link) => link.from === from && link.address === to);
    const link = known ?? new Link(from, service);
    this.#links.add(link);
    return link;
  }

  #cut(address: string): void {
    for (const link of this.#links) {
      if (link.from !== address && link.address !== address) continue;
      this.#links.delete(link);
      link.destroy();
    }
  }
}
