import { adminMethods } from '../../rpc/api/services.ts';
import type { Method } from '../../rpc/method.ts';
import type { ClientEnv } from '../client-env.ts';
import { every } from '../every.ts';
import type { HostNode } from './broker-routes.ts';

/** The part of `BrokerChannels` that a watch uses. */
interface Witnesses {
  readonly host: HostNode | undefined;
  readonly nodeIds: readonly number[];
  callNode<Request, Response>(
    nodeId: number,
    method: Method<Request, Response>,
    request: Request,
    options: { readonly timeoutMs: number },
  ): Promise<Response>;
}

export interface Watched {
  /** The brokers that have been silent for a while; undefined ends the watch until `begin`. */
  silent(): readonly number[] | undefined;
  /** Called again and again while a silent broker is out of service. */
  onFenced(nodeId: number): void;
}

const ASK_TIMEOUT_MS = 1000;

/**
 * A broker that hangs or is cut off closes no connection. While one is silent, this asks the others
 * whether the cluster has fenced it. The response is small, however many partitions there are.
 */
export class FenceWatch {
  readonly #everyMs: number;
  readonly #env: ClientEnv;
  readonly #channels: Witnesses;
  readonly #watched: Watched;
  #stop: (() => void) | undefined;
  #nextIndex = 0;

  constructor(everyMs: number, env: ClientEnv, channels: Witnesses, watched: Watched) {
    this.#everyMs = everyMs;
    this.#env = env;
    this.#channels = channels;
    this.#watched = watched;
  }

  begin(): void {
    this.#stop ??= every(this.#env.timers, this.#everyMs, () => {
      const silent = this.#watched.silent();
      if (silent === undefined) this.close();
      else if (silent.length > 0) this.#ask(silent);
    });
  }

  close(): void {
    this.#stop?.();
    this.#stop = undefined;
  }

  #ask(silent: readonly number[]): void {
    const { host } = this.#channels;
    if (host !== undefined) {
      for (const nodeId of silent) if (!host.isInService(nodeId)) this.#watched.onFenced(nodeId);
      return;
    }
    // Rotates, since the broker that is asked may hang, too. No broker reports its own fencing.
    const witnesses = this.#channels.nodeIds.filter((id) => silent.some((other) => other !== id));
    const witness = witnesses[this.#nextIndex++ % witnesses.length];
    if (witness === undefined) return;
    void fencedAt(this.#channels, witness).then((fenced) => {
      for (const nodeId of fenced) if (silent.includes(nodeId)) this.#watched.onFenced(nodeId);
    });
  }
}

/** By client and witness, the requests of this turn of the event loop. */
const requests = new WeakMap<Witnesses, Map<number, Promise<number[]>>>();

/** All watches of a client that ask a broker in the same turn share one call. Never rejects. */
function fencedAt(channels: Witnesses, witness: number): Promise<number[]> {
  if (!requests.has(channels)) {
    requests.set(channels, new Map());
    void Promise.resolve().then(() => requests.delete(channels));
  }
  const asked = requests.get(channels)!;
  const response =
    asked.get(witness) ??
    channels
      .callNode(witness, adminMethods.describeCluster, {}, { timeoutMs: ASK_TIMEOUT_MS })
      .then(
        ({ fencedBrokers }) => fencedBrokers.map(({ nodeId }) => nodeId),
        () => [],
      );
  asked.set(witness, response);
  return response;
}
