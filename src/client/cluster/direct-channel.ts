import { closingWith } from '../../base/rpc/stream-owner.ts';
import {
  type CallOptions,
  type Channel,
  type MessageStream,
  RpcCode,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from '../../base/rpc/transport.ts';

export const LOAD_BALANCED_ADVICE =
  'behind a load balancer or a port-forward, give the option `loadBalanced` (--load-balanced)';

/**
 * Reaches a node at the address that it advertises. Its calls name the node, as that address may
 * lead to a balancer.
 */
export class DirectChannel implements Channel {
  readonly #nodeId: number;
  readonly #inner: Channel;
  /** Missing once the address is known to be right. */
  #onUnreachable: (() => void) | undefined;

  /** @param onUnreachable called for each failure to connect, until a call gets through */
  constructor(nodeId: number, inner: Channel, onUnreachable: (() => void) | undefined) {
    this.#nodeId = nodeId;
    this.#inner = inner;
    this.#onUnreachable = onUnreachable;
  }

  async unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    try {
      const response = await this.#inner.unary(path, request, { ...options, nodeId: this.#nodeId });
      this.#onUnreachable = undefined;
      return response;
    } catch (error) {
      throw error instanceof RpcError ? new RpcError(this.#advised(error.status)) : error;
    }
  }

  stream(path: string, events: StreamEvents): MessageStream {
    const watched: StreamEvents = {
      ...closingWith(events, (status) => this.#advised(status)),
      onMessage: (message) => {
        this.#onUnreachable = undefined;
        events.onMessage(message);
      },
    };
    return this.#inner.stream(path, watched, { nodeId: this.#nodeId });
  }

  /** The connection belongs to the address, not to the node. */
  async close(): Promise<void> {}

  #advised(status: RpcStatus): RpcStatus {
    const { neverSent, errorCode, code, message } = status;
    const isUnreachable = neverSent && errorCode === undefined && code !== RpcCode.CANCELLED;
    if (!isUnreachable || this.#onUnreachable === undefined) return status;
    this.#onUnreachable();
    return { ...status, message: `${message}; ${LOAD_BALANCED_ADVICE}` };
  }
}
