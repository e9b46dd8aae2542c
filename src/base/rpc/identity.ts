import type { Clock } from '../env/ports.ts';
import { ApiError, Errors, withReason } from '../model/errors.ts';
import { ConnectionPool } from './connection-pool.ts';
import { rpcStatusOfError } from './error-message.ts';
import { closingWith } from './stream-owner.ts';
import {
  type CallOptions,
  type Channel,
  type Credentials,
  type MessageStream,
  type OnRefused,
  type Routing,
  RpcCode,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from './transport.ts';

/**
 * Addresses get reused, so an address does not say who answers there. The headers of each call
 * name whom it is meant for, and anybody else refuses it before reading a message. The caller then
 * drops the connection, and resolves the name again.
 *
 * A check for each connection would not do: gRPC reconnects without notice, and a proxy spreads the
 * calls of one connection over many servers.
 */

/** The reasons of the refusals. The first is followed by the id of the node's cluster. */
const OTHER_CLUSTER = 'other-cluster:';
const OTHER_NODE = 'other-node';

/** While a name is wrong, its callers must not flood the address with connections. */
const RECONNECT_MS = 250;
/** Of an id that a stranger has sent, this much is repeated. */
const MAX_SHOWN = 64;

/**
 * A listener's check. It comes before the login, which another cluster would refuse for good.
 *
 * @param own its `clusterId` is empty while the node has no cluster
 * @throws ApiError if the call is meant for somebody else
 */
export function checkIdentity(
  own: { readonly clusterId: string; readonly nodeId: number },
  { clusterId, peerId, peer }: Credentials,
  onRefused: OnRefused,
): void {
  let reason: string;
  let detail: string;
  if (clusterId && clusterId !== own.clusterId) {
    reason = `${OTHER_CLUSTER}${encodeURIComponent(own.clusterId)}`;
    detail = otherClusterText(own.clusterId, clusterId.slice(0, MAX_SHOWN));
  } else if (peerId && peerId !== `${own.nodeId}`) {
    reason = OTHER_NODE;
    detail = `the address leads to node ${own.nodeId}, not to node ${peerId.slice(0, MAX_SHOWN)}`;
  } else return;
  onRefused('wrong address', peer, detail);
  throw new ApiError(withReason(Errors.NETWORK_EXCEPTION, reason), detail);
}

export const otherClusterText = (found: string, wanted: string): string =>
  `the address leads to ${found === '' ? 'a node without a cluster' : `cluster ${found}`}, not to cluster ${wanted}`;

/** The refusal of a call that is meant for another node, and that has had no effect. */
export const otherNodeStatus = (detail: string): RpcStatus =>
  rpcStatusOfError(withReason(Errors.NETWORK_EXCEPTION, OTHER_NODE), detail);

/**
 * A channel that leaves a wrong server. To its callers a refusal of `checkIdentity` is a connection
 * that could not be made, which they already retry.
 */
export class CheckedChannel implements Channel {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #pool: ConnectionPool<null>;
  #reconnectsAtMs = Number.NEGATIVE_INFINITY;

  /** @param connect opens a channel whose headers name whom it is meant for */
  constructor(connect: () => Channel, clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
    this.#pool = new ConnectionPool(connect);
    // A malformed address fails here, and not in a call.
    this.#pool.get(null);
  }

  async unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    try {
      return await this.#pool.get(null).unary(path, request, options);
    } catch (error) {
      const status = error instanceof RpcError ? this.#leaveIfWrong(error.status) : undefined;
      throw status === undefined ? error : new RpcError(status);
    }
  }

  stream(path: string, events: StreamEvents, routing?: Routing): MessageStream {
    const checked = closingWith(events, (status) => this.#leaveIfWrong(status) ?? status);
    return this.#pool.get(null).stream(path, checked, routing);
  }

  /** Gives later calls a new connection, for which the name is resolved again. */
  reconnect(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#reconnectsAtMs) return;
    this.#reconnectsAtMs = nowMs + RECONNECT_MS;
    this.#pool.replaceAll();
  }

  close(): Promise<void> {
    return this.#pool.close();
  }

  /** The result has no reason, as a node that passes it on is not the wrong one itself. */
  #leaveIfWrong({ reason, message }: RpcStatus): RpcStatus | undefined {
    if (reason !== OTHER_NODE && !reason?.startsWith(OTHER_CLUSTER)) return undefined;
    this.reconnect();
    const status = { code: RpcCode.UNAVAILABLE, message, neverSent: true };
    if (reason === OTHER_NODE) return status;
    return { ...status, otherClusterId: unescaped(reason.slice(OTHER_CLUSTER.length)) };
  }
}

/** Undoes `encodeURIComponent`, and keeps a text that it cannot have made. */
export function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
