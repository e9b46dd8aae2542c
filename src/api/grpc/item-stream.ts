import type { Clock, Timers } from '../../base/env/ports.ts';
import type { Caller } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { type MemoryOwner, memoryOwnerOf } from '../../base/model/memory-pool.ts';
import { rpcStatusOf } from '../../base/rpc/error-message.ts';
import type { TypedStream, TypedStreamEvents } from '../../base/rpc/method.ts';
import type { BrokerApi } from '../broker-api.ts';
import { Throttle } from './throttle.ts';

/** The responses of one turn share a message of about this size. */
const MESSAGE_BYTES = 1024 * 1024;

/**
 * A stream begins this many items in one turn of the event loop. So a large request holds up nobody
 * else, and the disk and the client work on its first items while the broker does the next.
 */
const ITEMS_PER_TURN = 64;

/** What a read costs is known only afterwards, so few run at a time under a quota. */
const READS_UNDER_QUOTA = 2;

/**
 * A stream may always hold this much, and need as much again to run, so streams that are stuck or
 * throttled lock nobody out. No item may need more to run: nothing would wake its stream.
 */
export const OWN_BYTES: number = 16 * 1024;

export interface ItemStreamDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly broker: BrokerApi;
  readonly caller: Caller;
  readonly maxUnansweredBytes: number;
}

interface ItemWait {
  readonly ended: Promise<void>;
  cancel(): void;
}

/** An item with its `bytesOf`, which walks all its records. */
interface Sized<Item> {
  readonly item: Item;
  readonly bytes: number;
}

/** What an `ItemStream` serves. */
export interface ItemService<Request, Item, Result, Response> {
  readonly name: string;
  /** At most this many items run at a time. Further ones are queued. */
  readonly concurrency: number;
  /** The bytes that a quota counts: those of the items, or those of the responses. */
  readonly written?: (item: Item) => number;
  readonly read?: (response: Result) => number;
  itemsOf(request: Request): readonly Item[];
  /** The memory that an item takes until it is answered. */
  bytesOf(item: Item): number;
  /** What it needs beyond that while it runs; at most `OWN_BYTES`. */
  runningBytesOf(item: Item): number;
  /** Begins what an item must wait for before it runs; undefined if there is nothing. */
  wait?(item: Item): ItemWait | undefined;
  run(item: Item): Promise<Result>;
  refused(item: Item, error: ApiError): Result;
  sizeOf(response: Result): number;
  responseOf(responses: readonly Result[]): Response;
}

/**
 * A stream whose requests carry independent items, each with one response. Its memory is bounded:
 * it reads no request while too much is unanswered, and runs no item while the client does not read
 * its responses, or is over its quota. It refuses the items beyond its share of the node's memory.
 */
export class ItemStream<Request, Item, Result, Response> implements TypedStreamEvents<Request> {
  readonly #service: ItemService<Request, Item, Result, Response>;
  readonly #stream: TypedStream<Response>;
  readonly #deps: ItemStreamDeps;
  readonly #throttle: Throttle;
  readonly #waits = new Set<ItemWait>();
  readonly #ready: Sized<Item>[] = [];
  readonly #owner: MemoryOwner;
  /** Of the items that are ready or run. Parked ones count in the node's state. */
  #heldBytes = 0;
  #runningBytes = 0;
  /** Set while the items of a request that did not fit are worked off. */
  #overload: ApiError | undefined;
  #responses: Result[] = [];
  #responseBytes = 0;
  #running = 0;
  /** How many more items may begin before the stream waits for the next turn. */
  #share = ITEMS_PER_TURN;
  #unanswered = 0;
  #unansweredBytes = 0;
  #keepsUp = true;
  #isPaused = false;
  /** Why no more requests come. */
  #end: 'client' | ApiError | undefined;
  #isClosed = false;

  constructor(
    service: ItemService<Request, Item, Result, Response>,
    stream: TypedStream<Response>,
    deps: ItemStreamDeps,
  ) {
    this.#service = service;
    this.#stream = stream;
    this.#deps = deps;
    this.#owner = memoryOwnerOf(deps.caller);
    const key = service.read === undefined ? 'producer_byte_rate' : 'consumer_byte_rate';
    this.#throttle = new Throttle(
      deps.caller,
      key,
      { ...deps, quotas: deps.broker.quotas },
      {
        onFree: () => this.#proceed(),
        // An empty response tells the client that its items are not lost.
        onWaiting: () => this.#isClosed || stream.send(service.responseOf([])),
      },
    );
    this.#throttle.charge(0);
  }

  onMessage(request: Request): void {
    if (this.#isClosed || this.#end instanceof ApiError) return;
    for (const item of this.#service.itemsOf(request)) {
      const bytes = this.#service.bytesOf(item);
      this.#unanswered++;
      this.#unansweredBytes += bytes;
      this.#admit({ item, bytes });
    }
    this.#proceed();
  }

  onDrain(): void {
    this.#keepsUp = true;
    this.#proceed();
  }

  onEnd(): void {
    this.#end ??= 'client';
    this.#proceed();
  }

  /**
   * The broker stops, or the login has ended. The stream ends when it has answered the items that
   * it has read.
   */
  shutdown(reason: ApiError): void {
    this.#end = reason;
    for (const wait of this.#waits) wait.cancel();
    this.#proceed();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#throttle.close();
    for (const wait of this.#waits) wait.cancel();
    for (const sized of this.#ready.splice(0)) this.#hold(-sized.bytes);
  }

  #admit(sized: Sized<Item>): void {
    try {
      const wait = this.#service.wait?.(sized.item);
      if (wait !== undefined) void this.#park(sized, wait);
      else if (this.#tryHold(sized.bytes)) this.#ready.push(sized);
      else {
        this.#overload ??= overloaded();
        this.#failed(sized, this.#overload);
      }
    } catch (error) {
      this.#failed(sized, error);
    }
  }

  #tryHold(bytes: number): boolean {
    const { queued, activeBytes, runningBytes } = this.#deps.broker.memory;
    // The size of a first item does not decide, or small ones would keep a large one out.
    const fits =
      this.#heldBytes + bytes <= OWN_BYTES ||
      (activeBytes < runningBytes && queued.admits(this.#owner, this.#heldBytes === 0 ? 1 : bytes));
    if (fits) this.#hold(bytes);
    return fits;
  }

  /** Negative to give back. */
  #hold(bytes: number): void {
    const { memory } = this.#deps.broker;
    this.#heldBytes += bytes;
    memory.queued.add(this, this.#owner, bytes);
    if (bytes > 0) memory.hold(bytes);
    else memory.give(-bytes);
  }

  /** An append needs memory once more for its batch, so some stays free. */
  #tryRun(bytes: number): boolean {
    const { memory } = this.#deps.broker;
    if (this.#runningBytes + bytes <= OWN_BYTES) memory.hold(bytes);
    else if (!memory.tryTake(bytes, memory.stepBytes)) return false;
    this.#runningBytes += bytes;
    return true;
  }

  async #park(sized: Sized<Item>, wait: ItemWait): Promise<void> {
    this.#waits.add(wait);
    try {
      await wait.ended.finally(() => this.#waits.delete(wait));
      if (this.#isClosed) return;
      this.#hold(sized.bytes);
      this.#ready.push(sized);
    } catch (error) {
      this.#failed(sized, error);
    }
    this.#proceed();
  }

  async #run(sized: Sized<Item>): Promise<void> {
    this.#running++;
    try {
      const { written, read } = this.#service;
      if (written !== undefined) this.#throttle.charge(written(sized.item));
      const response = await this.#service.run(sized.item);
      // A response without records must not make the next read wait for the debt of other streams.
      const readBytes = read?.(response) ?? 0;
      if (readBytes > 0) this.#throttle.charge(readBytes);
      this.#respond(sized, response);
    } catch (error) {
      this.#failed(sized, error);
    }
    this.#running--;
    const runningBytes = this.#service.runningBytesOf(sized.item);
    this.#runningBytes -= runningBytes;
    this.#deps.broker.memory.give(runningBytes);
    this.#hold(-sized.bytes);
    this.#proceed();
  }

  #failed(sized: Sized<Item>, error: unknown): void {
    const { broker } = this.#deps;
    const refusal = error instanceof ApiError ? error : new ApiError(Errors.UNKNOWN_SERVER_ERROR);
    if (refusal !== error) broker.reportUnexpected(this.#service.name, error);
    else
      broker.refusals.note(this.#service.name, { error: refusal.error, detail: refusal.message });
    this.#respond(sized, this.#service.refused(sized.item, refusal));
  }

  #respond(sized: Sized<Item>, response: Result): void {
    this.#unanswered--;
    this.#unansweredBytes -= sized.bytes;
    if (this.#responses.push(response) === 1) {
      this.#deps.timers.nextTurn(() => {
        this.#send();
        this.#proceed();
      });
    }
    this.#responseBytes += this.#service.sizeOf(response);
    if (this.#responseBytes >= MESSAGE_BYTES) this.#send();
  }

  #send(): void {
    const responses = this.#responses;
    this.#responses = [];
    this.#responseBytes = 0;
    if (responses.length === 0 || this.#isClosed) return;
    if (!this.#stream.send(this.#service.responseOf(responses))) this.#keepsUp = false;
  }

  #runReady(): void {
    if (this.#ready.length === 0) return;
    const { concurrency, read } = this.#service;
    const isLimited = read !== undefined && Number.isFinite(this.#throttle.sliceBytes);
    const most = isLimited ? READS_UNDER_QUOTA : concurrency;
    while (
      this.#ready.length > 0 &&
      this.#share > 0 &&
      this.#running < most &&
      !this.#throttle.isWaiting &&
      this.#tryRun(this.#service.runningBytesOf(this.#ready[0]!.item))
    ) {
      if (--this.#share === 0) this.#deps.timers.nextTurn(this.#nextShare);
      void this.#run(this.#ready.shift()!);
    }
  }

  readonly #nextShare = (): void => {
    this.#share = ITEMS_PER_TURN;
    this.#proceed();
  };

  /** Runs what may run, and pauses, resumes or ends the stream. */
  #proceed(): void {
    if (this.#isClosed) return;
    // Nothing begins after the end of a login, and a broker that stops does not wait for a debt.
    const end = this.#end;
    if (
      end instanceof ApiError &&
      (end.error !== Errors.BROKER_STOPPING || this.#throttle.isWaiting)
    )
      for (const sized of this.#ready.splice(0)) {
        this.#hold(-sized.bytes);
        this.#respond(sized, this.#service.refused(sized.item, end));
      }
    if (this.#keepsUp) this.#runReady();
    if (this.#end !== undefined && this.#unanswered === 0 && this.#responses.length === 0) {
      this.#isClosed = true;
      if (this.#end === 'client') this.#stream.end();
      else this.#stream.fail(rpcStatusOf(this.#end));
      return;
    }
    // A refused request must be decoded, too, which takes time from those that are served.
    if (this.#heldBytes === 0) this.#overload = undefined;
    const mustPause =
      this.#overload !== undefined ||
      this.#end instanceof ApiError ||
      !this.#keepsUp ||
      this.#unansweredBytes >= this.#deps.maxUnansweredBytes;
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.#stream.pause();
    else this.#stream.resume();
  }
}

const overloaded = (): ApiError =>
  new ApiError(
    Errors.BROKER_OVERLOADED,
    'the unanswered appends and reads of this stream take its share of queued.max.request.bytes; repeat this one, and send fewer at once',
  );
