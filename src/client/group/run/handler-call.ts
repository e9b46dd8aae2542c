import type { AsyncScope } from '../../../base/env/async-scopes.ts';
import type { HandlerContext } from '../../api/group.ts';
import type { AnyRecord } from '../../client-env.ts';
import type { Failure } from '../../consumer/pull-iterator.ts';
import type { HeldPartition, Work } from '../held-partition.ts';
import type { RunItem } from './partition-items.ts';

/** One attempt at an item: its handler, and after an error `onError`. */
export class HandlerCall implements Work, AsyncScope {
  readonly item: RunItem;
  readonly record: AnyRecord;
  readonly held: HeldPartition;
  readonly offsets: readonly number[];
  /** Counted from 1. */
  readonly attempt: number;
  id = 0;
  isAwaited = false;
  /** Its place among the running calls. */
  slot = 0;
  isOver = false;
  /** The work no longer counts: the partition is lost, or the member has stopped waiting. */
  isGivenUp = false;
  /** Set once `timeoutMs` has passed. */
  timeout: Failure | undefined;
  /** Counted roughly, by a timer that all calls share. */
  ranMs = 0;
  #controller: AbortController | undefined;

  constructor(item: RunItem, attempt: number) {
    this.item = item;
    this.record = item.record as AnyRecord;
    this.held = item.partition.held;
    this.offsets = [item.offset];
    this.attempt = attempt;
  }

  /** Made on demand: it costs more than all else in a call, and most handlers use none. */
  get controller(): AbortController {
    this.#controller ??= new AbortController();
    return this.#controller;
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted === true;
  }

  /** Whether the handler has only obeyed its signal. Node's own functions wrap the reason. */
  isAbort(error: unknown): boolean {
    const signal = this.#controller?.signal;
    if (signal?.aborted !== true) return false;
    return error === signal.reason || Object(error).cause === signal.reason;
  }
}

/** What a handler sees of its call. */
export class CallContext implements HandlerContext {
  readonly #call: HandlerCall;

  constructor(call: HandlerCall) {
    this.#call = call;
  }

  /** Like `signal.aborted`, without the cost of a signal. */
  static isAborted(context: HandlerContext): boolean {
    return (context as CallContext).#call.isAborted;
  }

  get signal(): AbortSignal {
    return this.#call.controller.signal;
  }
}
