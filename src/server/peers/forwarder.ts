import type { Timer, Timers } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { checkAdmitted } from '../../base/rpc/admit.ts';
import { callerOf } from '../../base/rpc/callers.ts';
import {
  errorOfRpcStatus,
  isOfTheWay,
  rpcStatusOf,
  rpcStatusOfError,
} from '../../base/rpc/error-message.ts';
import { otherNodeStatus } from '../../base/rpc/identity.ts';
import type { RequestMemory } from '../../base/rpc/memory/request-memory.ts';
import {
  type CallContext,
  type MessageStream,
  RpcCode,
  RpcError,
  type RpcStatus,
  type ServerHandlers,
  type StreamEvents,
} from '../../base/rpc/transport.ts';
import type { NodeRoutes } from './node-routes.ts';

export interface ForwarderDeps {
  readonly nodeId: number;
  readonly routes: Pick<NodeRoutes, 'to'>;
  readonly timers: Timers;
  readonly memory: RequestMemory;
}

/** The caller's own deadline ends a call before this, through its signal. */
const LONGEST_CALL_MS = 86_400_000;
/** How long the other node may take to answer what it has read, when this one ends a stream. */
const END_GRACE_MS = 2_000;

/**
 * Passes on the calls whose header `varve-node-id` names another node, so that one address serves a
 * whole cluster. This node checks the login. The other one checks rights and quotas.
 */
export class Forwarder {
  readonly #deps: ForwarderDeps;
  readonly #open = new Set<ForwardedStream>();
  #isStopping = false;

  constructor(deps: ForwarderDeps) {
    this.#deps = deps;
  }

  /** The handlers for the gRPC listener. The relay has the plain ones, so no call takes two hops. */
  around(own: ServerHandlers): ServerHandlers {
    const isOwn = ({ nodeId }: CallContext): boolean =>
      nodeId === undefined || nodeId === `${this.#deps.nodeId}`;
    const unary = new Map(own.unary);
    for (const [path, serve] of own.unary)
      unary.set(path, (request, context) =>
        isOwn(context) ? serve(request, context) : this.#call(path, request, context),
      );
    const streams = new Map(own.streams);
    for (const [path, serve] of own.streams)
      streams.set(path, (stream, context) =>
        isOwn(context) ? serve(stream, context) : this.#stream(path, stream, context),
      );
    return { admit: own.admit, unary, streams };
  }

  /** Refuses new calls, and ends each stream when what it has sent is answered. */
  stop(): void {
    this.#isStopping = true;
    for (const stream of this.#open) stream.shutdown(rpcStatusOfError(Errors.BROKER_STOPPING));
  }

  async #call(path: string, request: Uint8Array, context: CallContext): Promise<Uint8Array> {
    const limits = { timeoutMs: LONGEST_CALL_MS, signal: context.signal };
    try {
      return await this.#route(context).unary(path, request, limits);
    } catch (error) {
      throw error instanceof RpcError ? new RpcError(this.#told(error.status, context)) : error;
    }
  }

  #stream(path: string, client: MessageStream, context: CallContext): StreamEvents {
    const route = this.#route(context);
    const stream = new ForwardedStream(client, {
      ...this.#deps,
      open: (events) => route.stream(path, events),
      told: (status) => this.#told(status, context),
      onClosed: () => {
        this.#open.delete(stream);
        unwatch?.();
      },
    });
    this.#open.add(stream);
    const unwatch = context.admission?.watch((reason) => stream.fail(rpcStatusOf(reason)));
    return stream;
  }

  #route(context: CallContext) {
    const { nodeId = '' } = context;
    if (!/^\d{1,10}$/.test(nodeId)) {
      const detail = `the header varve-node-id must be the id of a node, such as 1, not ${JSON.stringify(nodeId.slice(0, 40))}`;
      throw new ApiError(Errors.INVALID_REQUEST, detail);
    }
    checkAdmitted(context, this.#isStopping);
    return this.#deps.routes.to(Number(nodeId), callerOf(context));
  }

  /** The other node's own errors pass unchanged. */
  #told(status: RpcStatus, { nodeId }: CallContext): RpcStatus {
    if (status.errorCode !== undefined) return status;
    const detail = `node ${this.#deps.nodeId} cannot forward to node ${nodeId}: ${status.message}`;
    // The caller may be here through a stale name, and reach the node once it resolves that again.
    if (status.neverSent && isOfTheWay(status)) return otherNodeStatus(detail);
    return rpcStatusOfError(errorOfRpcStatus(status), detail);
  }
}

interface StreamDeps extends Pick<ForwarderDeps, 'timers' | 'memory'> {
  open(events: StreamEvents): MessageStream;
  told(status: RpcStatus): RpcStatus;
  onClosed(): void;
}

/** Joins a client's stream to one to another node. Each is read only while the other keeps up. */
class ForwardedStream implements StreamEvents {
  readonly #client: MessageStream;
  readonly #node: MessageStream;
  readonly #deps: StreamDeps;
  /** The size of the requests that the node is slow to take. The listener charges the responses. */
  #heldBytes = 0;
  #ending: { readonly status: RpcStatus; readonly timer: Timer } | undefined;
  #isNodeClosed = false;

  constructor(client: MessageStream, deps: StreamDeps) {
    this.#client = client;
    this.#deps = deps;
    this.#node = deps.open({
      onMessage: (message) => {
        if (!client.send(message)) this.#node.pause();
      },
      onDrain: () => {
        this.#release();
        client.resume();
      },
      // Only the status tells whether the end is a good one.
      onEnd: () => {},
      onClose: (status) => this.#nodeClosed(status),
    });
  }

  onMessage(message: Uint8Array): void {
    if (this.#ending !== undefined || this.#isNodeClosed || this.#node.send(message)) return;
    this.#client.pause();
    if (this.#deps.memory.tryHold(message.length)) this.#heldBytes += message.length;
    else this.#node.fail(rpcStatusOfError(Errors.BROKER_OVERLOADED));
  }

  onDrain(): void {
    this.#node.resume();
  }

  onEnd(): void {
    this.#node.end();
  }

  onClose(): void {
    this.#deps.onClosed();
    if (this.#ending === undefined)
      this.#node.fail({ code: RpcCode.CANCELLED, message: 'the caller has gone' });
  }

  /** The node sees an orderly end, as it would count a broken stream against a worker's jobs. */
  shutdown(status: RpcStatus): void {
    if (this.#ending !== undefined || this.#isNodeClosed) return;
    const timer = this.#deps.timers.after(END_GRACE_MS, () => this.#node.fail(status));
    this.#ending = { status, timer };
    this.#node.end();
  }

  /** Like `shutdown`, but the client gets no more responses. */
  fail(status: RpcStatus): void {
    this.shutdown(status);
    this.#client.fail(status);
  }

  #nodeClosed(status: RpcStatus): void {
    this.#isNodeClosed = true;
    this.#release();
    this.#ending?.timer.cancel();
    if (this.#ending !== undefined) this.#client.fail(this.#ending.status);
    else if (status.code === RpcCode.OK) this.#client.end();
    else this.#client.fail(this.#deps.told(status));
  }

  #release(): void {
    const bytes = this.#heldBytes;
    this.#heldBytes = 0;
    this.#deps.memory.give(bytes);
  }
}
