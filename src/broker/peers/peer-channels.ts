import { ApiError, Errors } from '../../model/errors.ts';
import type { NodeId } from '../../model/ids.ts';
import { errorOfRpcStatus } from '../../rpc/error-message.ts';
import { call, type Method } from '../../rpc/method.ts';
import { type Channel, RpcError } from '../../rpc/transport.ts';

const TIMEOUT_MS = 5_000;

/** One connection to each other broker, for the calls of all services. */
export class PeerChannels {
  readonly #connect: (nodeId: NodeId) => Channel | undefined;
  readonly #channels = new Map<NodeId, Channel>();
  /** The running calls of each open connection, also of one that was replaced. */
  readonly #callCounts = new Map<Channel, number>();
  #isClosed = false;

  constructor(connect: (nodeId: NodeId) => Channel | undefined) {
    this.#connect = connect;
  }

  close(): void {
    this.#isClosed = true;
    for (const channel of this.#callCounts.keys()) void channel.close();
    this.#callCounts.clear();
    this.#channels.clear();
  }

  /** Rejects with `ApiError`. */
  async call<Request, Response>(
    nodeId: NodeId,
    method: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    if (this.#isClosed) throw new ApiError(Errors.BROKER_STOPPING);
    const channel = this.#channels.get(nodeId) ?? this.#connect(nodeId);
    if (channel === undefined)
      throw new ApiError(Errors.NETWORK_EXCEPTION, `the address of broker ${nodeId} is not known`);
    this.#channels.set(nodeId, channel);
    this.#callCounts.set(channel, (this.#callCounts.get(channel) ?? 0) + 1);
    try {
      return await call(channel, method, request, { timeoutMs: TIMEOUT_MS });
    } catch (cause) {
      if (!(cause instanceof RpcError)) throw cause;
      // The broker may have a new address, or the connection may be dead.
      if (cause.status.errorCode === undefined && this.#channels.get(nodeId) === channel)
        this.#channels.delete(nodeId);
      const detail = `broker ${nodeId}: ${cause.message}`;
      throw new ApiError(errorOfRpcStatus(cause.status), detail, { cause });
    } finally {
      this.#release(nodeId, channel);
    }
  }

  /**
   * A replaced connection closes only after its last call. A cancelled append of dead letters would
   * be repeated, and store them twice.
   */
  #release(nodeId: NodeId, channel: Channel): void {
    if (this.#isClosed) return;
    const count = this.#callCounts.get(channel)! - 1;
    this.#callCounts.set(channel, count);
    if (count > 0 || this.#channels.get(nodeId) === channel) return;
    this.#callCounts.delete(channel);
    void channel.close();
  }
}
