import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { ConnectionPool } from '../../../base/rpc/connection-pool.ts';
import { errorOfRpcStatus } from '../../../base/rpc/error-message.ts';
import { call, type Method } from '../../../base/rpc/method.ts';
import { type Channel, RpcError } from '../../../base/rpc/transport.ts';

const TIMEOUT_MS = 5_000;

/** Calls other brokers for a broker's services, such as queues, over one connection to each. */
export class PeerChannels {
  readonly #pool: ConnectionPool<NodeId>;
  #isClosed = false;

  constructor(connect: (nodeId: NodeId) => Channel | undefined) {
    const open = (nodeId: NodeId): Channel => {
      const channel = connect(nodeId);
      if (channel !== undefined) return channel;
      throw new ApiError(Errors.NETWORK_EXCEPTION, `the address of broker ${nodeId} is not known`);
    };
    // Without a response, the broker may have a new address, or the connection may be dead.
    this.#pool = new ConnectionPool(open, ({ errorCode }) => errorCode === undefined);
  }

  close(): void {
    this.#isClosed = true;
    void this.#pool.close();
  }

  /** Rejects with `ApiError`. */
  async call<Request, Response>(
    nodeId: NodeId,
    method: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    if (this.#isClosed) throw new ApiError(Errors.BROKER_STOPPING);
    try {
      return await call(this.#pool.get(nodeId), method, request, { timeoutMs: TIMEOUT_MS });
    } catch (cause) {
      if (!(cause instanceof RpcError)) throw cause;
      const detail = `broker ${nodeId}: ${cause.message}`;
      throw new ApiError(errorOfRpcStatus(cause.status), detail, { cause });
    }
  }
}
