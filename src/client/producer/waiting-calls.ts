import type { Env, Timer } from '../../base/env/ports.ts';
import { type Abortable, unwatchAbort, watchAbort } from '../abort-watch.ts';
import { Chain, type Link } from '../chain.ts';
import { VarveError } from '../errors.ts';

/** The most calls that may wait. It stops an application that never awaits them. */
export const MAX_WAITING = 1_000_000;

/** How the calls of a line end early. */
export interface LineRules<Item> {
  /**
   * The error of a call that is still here at its deadline, or when the producer is closed.
   * Undefined if the line settles its calls by itself.
   */
  errorOf(item: Item, closed: VarveError | undefined): VarveError | undefined;
  /** Whether an aborted call keeps its place, although its caller has left. */
  keeps?(item: Item): boolean;
  /** A call has ended here. Further ones may end in the same turn, so nothing may move up yet. */
  onEnded?(item: Item): void;
}

/** Calls that wait for the same thing, in their order. */
export class Line<Item> extends Chain<Call<Item>> {
  readonly rules: LineRules<Item>;

  constructor(rules: LineRules<Item>) {
    super();
    this.rules = rules;
  }
}

/**
 * A call of a producer that has no outcome yet. It is always in one line, and has one deadline for
 * all lines that it passes. Once it has ended, the producer holds nothing of it.
 */
export class Call<Item = unknown> implements Abortable {
  /** Rises from call to call. */
  readonly serial: number;
  readonly sinceMs: number;
  /** What its line has to know of it. */
  item!: Item;
  /** Made by a flush that waits for this call and all earlier ones. */
  flushed: PromiseWithResolvers<void> | undefined;
  readonly #account: WaitingCalls;
  readonly #inAccount: Link<Call>;
  #caller: PromiseWithResolvers<unknown> | undefined;
  #signal: AbortSignal | undefined;
  #line: Line<unknown> | undefined;
  #inLine: Link<Call> | undefined;

  /** `WaitingCalls.add` makes calls. */
  constructor(account: WaitingCalls, all: Chain<Call>, serial: number, sinceMs: number) {
    this.#account = account;
    this.#inAccount = all.push(this);
    this.serial = serial;
    this.sinceMs = sinceMs;
  }

  get hasEnded(): boolean {
    return this.#line === undefined;
  }

  get next(): Call | undefined {
    return this.#inAccount.next?.item;
  }

  /** Call this once, before the call moves on from its first line. */
  promise<Result>(signal: AbortSignal | undefined): Promise<Result> {
    const caller = Promise.withResolvers<unknown>();
    this.#caller = caller;
    this.#signal = signal;
    if (signal !== undefined) watchAbort(signal, this);
    return caller.promise as Promise<Result>;
  }

  moveTo<Next>(line: Line<Next>, item: Next): Call<Next> {
    const moved = this as Call<unknown> as Call<Next>;
    this.#line?.remove(this.#inLine!);
    this.#line = line as Line<unknown>;
    this.#inLine = line.push(moved);
    moved.item = item;
    return moved;
  }

  resolve(result: unknown): void {
    this.#caller?.resolve(result);
    this.#release();
  }

  reject(error: unknown): void {
    this.#caller?.reject(error);
    this.#release();
  }

  /** The signal has aborted. */
  end(reason: unknown): void {
    this.#caller?.reject(reason);
    if (this.#line?.rules.keeps?.(this.item)) this.#forgetCaller();
    else this.#release();
  }

  /** The deadline has passed, or the producer is closed. */
  giveUp(closed?: VarveError): void {
    const error = this.#line?.rules.errorOf(this.item, closed);
    if (error !== undefined) this.reject(error);
  }

  #forgetCaller(): void {
    if (this.#signal !== undefined) unwatchAbort(this.#signal, this);
    this.#caller = this.#signal = undefined;
  }

  #release(): void {
    const [line, item] = [this.#line, this.item];
    if (line === undefined) return;
    this.#forgetCaller();
    line.remove(this.#inLine!);
    // A serializer that never finishes keeps its call.
    this.#line = this.#inLine = this.item = undefined as never;
    line.rules.onEnded?.(item);
    this.#account.remove(this.#inAccount);
  }
}

/**
 * The one account of a producer's calls that cannot join a batch at once, or have a signal. The
 * limit, the deadline, `flush` and `close` see only this. The lines decide only the order.
 */
export class WaitingCalls {
  /** The serial of the newest call that a flush has waited for. */
  flushedUpTo = 0;
  readonly #timeoutMs: number;
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  readonly #onEmpty: () => void;
  readonly #capacity: number;
  readonly #all = new Chain<Call>();
  #serial = 0;
  /** The oldest call whose deadline has not passed. The deadlines are in order. */
  #due: Call | undefined;
  #timer: Timer | undefined;

  constructor(
    timeoutMs: number,
    env: Pick<Env, 'clock' | 'timers'>,
    onEmpty: () => void,
    capacity: number = MAX_WAITING,
  ) {
    this.#timeoutMs = timeoutMs;
    this.#env = env;
    this.#onEmpty = onEmpty;
    this.#capacity = capacity;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  /** Throws if too many calls wait. */
  checkLimit(): void {
    if (this.#all.size < this.#capacity) return;
    const message = `${this.#capacity} calls of this producer wait already; await some of them before sending more`;
    throw new VarveError('BUFFER_FULL', message, { retriable: true });
  }

  /** @param sinceMs if it is earlier than now, the caller has to watch the deadline */
  add<Item>(
    line: Line<Item>,
    item: Item,
    sinceMs: number = this.#env.clock.monotonicMs(),
  ): Call<Item> {
    const call = new Call(this, this.#all, ++this.#serial, sinceMs);
    this.#due ??= call;
    this.#timer ??= this.#env.timers.after(this.#timeoutMs, this.#expire);
    return call.moveTo(line, item);
  }

  /** Only `Call` uses this. */
  remove(link: Link<Call>): void {
    const { item: call, previous } = link;
    if (this.#due === call) this.#due = call.next;
    this.#all.remove(link);
    const earlier = previous?.item;
    if (earlier !== undefined && earlier.flushed === undefined) earlier.flushed = call.flushed;
    else call.flushed?.resolve(earlier?.flushed?.promise);
    if (!this.isEmpty) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#onEmpty();
  }

  /** Resolves when the calls so far have ended. */
  flush(): Promise<void> | undefined {
    const { last } = this.#all;
    if (last === undefined) return undefined;
    this.flushedUpTo = last.serial;
    last.flushed ??= Promise.withResolvers();
    return last.flushed.promise;
  }

  failAll(error: VarveError): void {
    for (const call of this.#all) call.giveUp(error);
  }

  readonly #expire = (): void => {
    const { clock, timers } = this.#env;
    const bornMs = clock.monotonicMs() - this.#timeoutMs;
    this.#timer = undefined;
    for (let call = this.#due; call !== undefined && call.sinceMs <= bornMs; call = this.#due) {
      this.#due = call.next;
      call.giveUp();
    }
    if (this.#due !== undefined)
      this.#timer = timers.after(this.#due.sinceMs - bornMs, this.#expire);
  };
}
