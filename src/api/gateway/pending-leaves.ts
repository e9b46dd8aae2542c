import { PeriodicTask } from '../../base/env/periodic-task.ts';
import type { Caller } from '../../base/model/caller.ts';
import { MemoryPool } from '../../base/model/memory-pool.ts';
import { RpcCode, RpcError } from '../../base/rpc/transport.ts';
import { type GatewayNode, MAX_WAIT_MS, TIMEOUT_MS } from './call.ts';
import type { MemberCursor } from './tokens.ts';

const RETRY_MS = 500;
const MAX_BYTES = 8 * 1024 * 1024;
const OVERHEAD_BYTES = 1024;

export interface EncodedCall {
  readonly path: string;
  readonly request: Uint8Array;
}

interface Leave {
  readonly nodeId: number;
  readonly caller: Caller;
  readonly calls: readonly EncodedCall[];
  readonly untilMs: number;
  isSending: boolean;
}

/**
 * A node that is out of service may only be paused, and return with members whose callers have
 * moved here. This sends it their `leave`, or they would keep partitions and jobs for a whole lease.
 */
export class PendingLeaves {
  readonly #node: GatewayNode;
  /** By user and member. */
  readonly #leaves = new Map<string, Leave>();
  readonly #memory = new MemoryPool<string>(MAX_BYTES);
  readonly #closed = new AbortController();
  readonly #task: PeriodicTask;

  constructor(node: GatewayNode) {
    this.#node = node;
    this.#task = new PeriodicTask(node.env, {
      name: 'tell nodes of members that have left',
      intervalMs: RETRY_MS,
      run: () => this.#sendAll(),
      isNeeded: () => this.#leaves.size > 0,
      signal: this.#closed.signal,
    });
  }

  /** Replaces the calls that wait for this member. */
  set(caller: Caller, cursor: MemberCursor, calls: readonly EncodedCall[]): void {
    const key = `${caller.principal} ${cursor.member}`;
    const untilMs = this.#node.env.clock.monotonicMs() + MAX_WAIT_MS + cursor.leaseMs;
    const bytes = calls.reduce((sum, { request }) => sum + request.length, OVERHEAD_BYTES);
    this.#leaves.set(key, { nodeId: cursor.node, caller, calls, untilMs, isSending: false });
    this.#memory.reserve(key, [caller.principal], bytes);
    while (this.#memory.freeBytes < 0) this.#delete(this.#memory.evictionOrder().next().value!);
    this.#task.start();
  }

  close(): void {
    this.#closed.abort();
  }

  #sendAll(): void {
    const { env, routes } = this.#node;
    for (const [key, leave] of this.#leaves) {
      if (leave.untilMs < env.clock.monotonicMs()) this.#delete(key);
      else if (!leave.isSending && routes.isInService(leave.nodeId)) void this.#send(key, leave);
    }
  }

  async #send(key: string, leave: Leave): Promise<void> {
    const route = this.#node.routes.to(leave.nodeId, leave.caller);
    const limits = { timeoutMs: TIMEOUT_MS, signal: AbortSignal.any([this.#closed.signal]) };
    leave.isSending = true;
    for (const { path, request } of leave.calls) {
      try {
        await route.unary(path, request, limits);
      } catch (error) {
        // Any other refusal is final, as that of a node which has restarted.
        if (!isTransient(error)) continue;
        leave.isSending = false;
        return;
      }
    }
    if (this.#leaves.get(key) === leave) this.#delete(key);
  }

  #delete(key: string): void {
    this.#leaves.delete(key);
    this.#memory.release(key);
  }
}

const isTransient = (error: unknown): boolean =>
  error instanceof RpcError &&
  (error.status.code === RpcCode.UNAVAILABLE || error.status.errorCode === undefined);
