import { Slots } from '../../base/model/slots.ts';
import { keyMethods } from '../../base/rpc/api/key-service.ts';
import type { Error as ErrorMessage } from '../../base/rpc/generated/varve/v1/error.ts';
import type {
  KeyAppend,
  KeyAppended,
  KeyRead,
  KeyRecords,
} from '../../base/rpc/generated/varve/v1/key.ts';
import type { Method } from '../../base/rpc/method.ts';
import type { ClientEnv } from '../client-env.ts';
import { BrokerStream, type StreamLink, SUSPECT_MS } from '../cluster/broker-stream.ts';
import { IDLE_WATCH_MS, REQUEST_WATCH_MS } from '../cluster/fence-watch.ts';
import type { VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';
import { onceATurn } from '../once-a-turn.ts';

/** What appends and reads have in common. */
export interface KeyItem {
  correlationId: number;
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** Set if the leader checks that its keys were routed by the present number of partitions. */
  readonly partitionCount?: number;
  after?: number | undefined;
}

export interface KeyResult {
  readonly correlationId: number;
  readonly error?: ErrorMessage | undefined;
}

/** A kind of stream of the key service. */
export interface StreamKind<
  Item extends KeyItem = KeyItem,
  Response extends KeyResult = KeyResult,
> {
  readonly method: Method<unknown, unknown>;
  /** How long the broker may hold back a response on purpose. */
  readonly waitMs: number;
  /** A stream with this many unanswered bytes gets no more items. Another stream is opened. */
  readonly maxBytes: number;
  /**
   * Further items wait in the client. If their time runs out there, it is sure that they were not
   * carried out.
   */
  readonly maxSent: number;
  /** The most items of one message, if not only its size limits them. */
  readonly maxItems?: number;
  requestOf(items: readonly Item[]): unknown;
  /** The request that asks the broker to leave out these items, if it can. */
  withdrawalOf?(items: readonly KeyItem[]): unknown;
  responsesOf(response: unknown): readonly Response[];
}

export const APPENDS: StreamKind<KeyAppend, KeyAppended> = {
  method: keyMethods.append as Method<unknown, unknown>,
  waitMs: 0,
  maxBytes: Number.POSITIVE_INFINITY,
  maxSent: 4_096,
  requestOf: (appends) => ({ appends }),
  responsesOf: ({ appends }: { appends: KeyAppended[] }) => appends,
};

export const READS: StreamKind<KeyRead, KeyRecords> = {
  method: keyMethods.readKey as Method<unknown, unknown>,
  waitMs: 0,
  maxBytes: Number.POSITIVE_INFINITY,
  maxSent: Number.POSITIVE_INFINITY,
  requestOf: (reads) => ({ reads, withdrawn: [] }),
  withdrawalOf: (withdrawn) => ({ reads: [], withdrawn }),
  responsesOf: ({ reads }: { reads: KeyRecords[] }) => reads,
};

/**
 * A broker stops reading a stream that has 8 MiB of parked reads. So long polls have streams of
 * their own.
 */
export const POLLS: StreamKind<KeyRead, KeyRecords> = {
  ...READS,
  waitMs: 20_000,
  maxBytes: 4 * 1024 * 1024,
};

/**
 * Each item counts this much beside its keys and records. So a message has far fewer than the
 * 10,000 items that a broker takes.
 */
export const ITEM_BYTES = 256;
/**
 * Of one append: its records, their headers and its conditions. A broker limits the memory of a
 * decoded request.
 */
export const MAX_PARTS = 10_000;
export const PART_BYTES = 64;
/**
 * How long a leader waits for its replicas. Then it answers, and the client looks for another
 * leader.
 */
export const BROKER_TIMEOUT_MS = 5_000;
/** A stream whose items were refused sends at least so many at a time, and one more for every eighth response. */
const AFTER_OVERLOAD = { leastSent: 16, growth: 1 / 8 };
/** A stream that owes responses and brings none for this long is replaced. */
const DEAD_MS = 10_000;
/** An open stream keeps the process alive, so one that nobody uses is closed. */
const IDLE_MS = 2_000;
const MESSAGE_BYTES = 1024 * 1024;
const WITHDRAWALS_IN_A_MESSAGE = 1_000;

/** An item on its way, over all its attempts. */
export interface KeyCall<Item extends KeyItem = KeyItem> {
  /** The stream that sends it sets its correlation id. */
  readonly item: Item;
  readonly bytes: number;
  /** Set once a broker may have carried out an attempt that has failed. */
  isInDoubt: boolean;
  /** The appends of a list leave in one message, in which each names the one before it of its key. */
  readonly order?: { readonly list: { readonly bytes: number }; readonly keyName: string };
}

/** One attempt to get the response to an item. */
export class Attempt {
  readonly call: KeyCall;
  readonly sinceMs: number;
  /** An error if the stream has ended, and undefined if the call has. */
  readonly outcome: Promise<KeyResult | VarveError | undefined>;
  isSent = false;
  /** Its call has ended. */
  isAbandoned = false;
  #resolve: ((outcome: KeyResult | VarveError | undefined) => void) | undefined;

  constructor(call: KeyCall, sinceMs: number) {
    this.call = call;
    this.sinceMs = sinceMs;
    this.outcome = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  get isAwaited(): boolean {
    return this.#resolve !== undefined;
  }

  /** Only the first outcome counts. An item that has not left yet never will. */
  settle(outcome: KeyResult | VarveError | undefined): void {
    this.#resolve?.(outcome);
    this.#resolve = undefined;
  }
}

/**
 * One stream of the key service to one broker. The items of one turn of the event loop share a
 * message.
 */
export class KeyStream extends BrokerStream {
  readonly kind: StreamKind;
  override readonly watchMs: number;
  readonly messageBytes: number;
  readonly #env: ClientEnv;
  readonly #flushSoon: () => void;
  readonly #unsent = new Fifo<Attempt>();
  /**
   * What the broker has not answered yet, by correlation id. The call of such an attempt may have
   * ended.
   */
  readonly #sent = new Slots<Attempt>();
  /** Sent and unanswered, and the broker is yet to hear that their calls have ended. */
  readonly #unwanted = new Set<Attempt>();
  #bytes = 0;
  /** The size of the unsent items whose calls have ended since the last sweep. */
  #withdrawnBytes = 0;
  /**
   * The size of all items whose calls have ended, as long as this stream or its broker holds them.
   */
  #abandonedBytes = 0;
  readonly #onAbandoned: ((growth: number) => void) | undefined;
  /** Follows what the broker takes. Refused items would cost both sides a retry each. */
  #maxSent: number;
  #mayWrite = true;

  constructor(
    link: StreamLink,
    kind: StreamKind,
    env: ClientEnv,
    maxMessageBytes: number,
    onAbandoned?: (growth: number) => void,
  ) {
    super(link, kind.method);
    this.#onAbandoned = onAbandoned;
    this.kind = kind;
    this.watchMs = kind.waitMs > 0 ? IDLE_WATCH_MS : REQUEST_WATCH_MS;
    this.#maxSent = kind.maxSent;
    this.#env = env;
    this.#flushSoon = onceATurn(env.timers, () => this.#flush());
    this.messageBytes = Math.min(MESSAGE_BYTES, maxMessageBytes);
  }

  get hasCapacity(): boolean {
    return this.#bytes < this.kind.maxBytes;
  }

  get limitMs(): number {
    return this.#isIdle ? IDLE_MS : this.kind.waitMs + DEAD_MS;
  }

  /** A leader that is cut off still responds to some items, so the age of each counts. */
  override isSuspect(nowMs: number): boolean {
    return this.#awaited().some(({ sinceMs }) => nowMs - sinceMs >= SUSPECT_MS);
  }

  override awaitedPartitions(): KeyItem[] {
    return Array.from(this.#awaited(), ({ call }) => call.item);
  }

  send(call: KeyCall): Attempt {
    if (this.#bytes === 0) this.silence.reset();
    const attempt = new Attempt(call, this.#env.clock.monotonicMs());
    this.#bytes += call.bytes;
    this.#unsent.push(attempt);
    this.#flushSoon();
    return attempt;
  }

  /** Counts an item whose call has ended, until it is answered. */
  noteAbandoned(attempt: Attempt): void {
    if (!attempt.isAwaited) return;
    attempt.isAbandoned = true;
    this.#countAbandoned(attempt.call.bytes);
  }

  /**
   * Withdraws an item whose call has ended. A broker that does not read must not make such items
   * pile up.
   */
  withdraw(attempt: Attempt): void {
    if (!attempt.isAwaited) return;
    this.noteAbandoned(attempt);
    attempt.settle(undefined);
    if (!attempt.isSent) this.#withdrawnBytes += attempt.call.bytes;
    else if (this.kind.withdrawalOf !== undefined) {
      // Under a quota they wait at the broker, and would use up what their repeats need.
      this.#unwanted.add(attempt);
      this.#flushSoon();
    }
    if (2 * this.#withdrawnBytes <= this.#bytes) return;
    this.#withdrawnBytes = 0;
    this.#unsent.remove((each) => {
      if (!each.isAwaited) this.#forget(each);
      return !each.isAwaited;
    });
  }

  onMessage(response: unknown): void {
    // A broker greets a throttled stream each second. That must not keep an unused one open.
    if (!this.#isIdle) this.silence.reset();
    for (const result of this.kind.responsesOf(response)) {
      const attempt = this.#sent.remove(result.correlationId);
      if (attempt !== undefined) this.#forget(attempt);
      attempt?.settle(result);
      if (this.kind.waitMs === 0) this.#adapt(result);
    }
    if (this.#unsent.size > 0) this.#flushSoon();
  }

  override onDrain(): void {
    this.#mayWrite = true;
    this.#flush();
  }

  protected override onClose(error: VarveError): void {
    if (this.#abandonedBytes > 0) this.#onAbandoned?.(-this.#abandonedBytes);
    for (const attempt of this.#awaited()) attempt.settle(error);
  }

  get #isIdle(): boolean {
    return this.#awaited().next().done === true;
  }

  /** The attempts that a call waits for. */
  *#awaited(): Generator<Attempt, undefined> {
    for (const attempts of [this.#sent, this.#unsent])
      for (const attempt of attempts) if (attempt.isAwaited) yield attempt;
  }

  #adapt({ error }: KeyResult): void {
    this.#maxSent =
      error?.name === 'BROKER_OVERLOADED'
        ? Math.max(AFTER_OVERLOAD.leastSent, this.#sent.size)
        : Math.min(this.kind.maxSent, this.#maxSent + AFTER_OVERLOAD.growth);
  }

  #forget(attempt: Attempt): void {
    this.#bytes -= attempt.call.bytes;
    if (!attempt.isAbandoned) return;
    this.#countAbandoned(-attempt.call.bytes);
    // Another item may get its correlation id now.
    this.#unwanted.delete(attempt);
  }

  #countAbandoned(growth: number): void {
    if (this.isClosed || growth === 0) return;
    this.#abandonedBytes += growth;
    this.#onAbandoned?.(growth);
  }

  #flush(): void {
    while (this.#mayWrite && this.#unwanted.size > 0) {
      const attempts = [...this.#unwanted].slice(0, WITHDRAWALS_IN_A_MESSAGE);
      for (const attempt of attempts) this.#unwanted.delete(attempt);
      const items = attempts.map(({ call }) => call.item);
      this.#mayWrite = this.wire.send(this.kind.withdrawalOf!(items));
    }
    while (this.#mayWrite) {
      const items = this.#nextMessage();
      if (items.length === 0) return;
      this.#mayWrite = this.wire.send(this.kind.requestOf(items));
    }
  }

  #nextMessage(): KeyItem[] {
    const items: KeyItem[] = [];
    let bytes = 0;
    let list: { readonly of: object; readonly lastOfKey: Map<string, number> } | undefined;
    for (let next = this.#unsent.peek(); next !== undefined; next = this.#unsent.peek()) {
      const { call, isAwaited } = next;
      const { order } = call;
      const isFull =
        this.#sent.size >= this.#maxSent ||
        items.length === this.kind.maxItems ||
        (items.length > 0 && bytes + (order?.list ?? call).bytes > this.messageBytes);
      const isInList = order !== undefined && order.list === list?.of;
      if (isAwaited && isFull && !isInList) break;
      this.#unsent.shift();
      if (!isAwaited) {
        this.#forget(next);
        continue;
      }
      next.isSent = true;
      call.item.correlationId = this.#sent.add(next);
      bytes += call.bytes;
      items.push(call.item);
      if (order === undefined) continue;
      if (!isInList) list = { of: order.list, lastOfKey: new Map() };
      call.item.after = list!.lastOfKey.get(order.keyName);
      list!.lastOfKey.set(order.keyName, call.item.correlationId);
    }
    return items;
  }
}
