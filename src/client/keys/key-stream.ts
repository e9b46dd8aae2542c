import { keyMethods } from '../../rpc/api/services.ts';
import type { Error as ErrorMessage } from '../../rpc/generated/varve/v1/error.ts';
import type {
  KeyAppend,
  KeyAppended,
  KeyRead,
  KeyRecords,
} from '../../rpc/generated/varve/v1/key.ts';
import {
  type Method,
  openStream,
  type TypedStream,
  type TypedStreamEvents,
} from '../../rpc/method.ts';
import { type Channel, RpcCode, type RpcStatus } from '../../rpc/transport.ts';
import type { ClientEnv } from '../client-env.ts';
import { errorOfStatus, type VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';

/** What appends and reads have in common. */
export interface KeyItem {
  readonly correlationId: number;
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
}

export interface KeyAnswer {
  readonly correlationId: number;
  readonly error?: ErrorMessage | undefined;
}

/** A kind of stream of the key service. */
export interface StreamKind<Item extends KeyItem = KeyItem, Answer extends KeyAnswer = KeyAnswer> {
  readonly method: Method<unknown, unknown>;
  /** How long the broker may hold back an answer on purpose. */
  readonly waitMs: number;
  /** A stream with this many unanswered bytes gets no more items. Another stream is opened. */
  readonly maxBytes: number;
  requestOf(items: readonly Item[]): unknown;
  answersOf(response: unknown): readonly Answer[];
}

export const APPENDS: StreamKind<KeyAppend, KeyAppended> = {
  method: keyMethods.append as Method<unknown, unknown>,
  waitMs: 0,
  maxBytes: Number.POSITIVE_INFINITY,
  requestOf: (appends) => ({ appends }),
  answersOf: ({ appends }: { appends: KeyAppended[] }) => appends,
};

export const READS: StreamKind<KeyRead, KeyRecords> = {
  method: keyMethods.readKey as Method<unknown, unknown>,
  waitMs: 0,
  maxBytes: Number.POSITIVE_INFINITY,
  requestOf: (reads) => ({ reads }),
  answersOf: ({ reads }: { reads: KeyRecords[] }) => reads,
};

/** A broker stops reading a stream that has 8 MiB of parked reads. So long polls have streams of their own. */
export const POLLS: StreamKind<KeyRead, KeyRecords> = {
  ...READS,
  waitMs: 20_000,
  maxBytes: 4 * 1024 * 1024,
};

/** Each item counts this much beside its keys and records. So a message has far fewer than the 10,000 items that a broker takes. */
export const ITEM_BYTES = 256;
const MESSAGE_BYTES = 1024 * 1024;

/** One attempt to get the answer to an item. */
export interface Attempt<Answer extends KeyAnswer = KeyAnswer> {
  readonly item: KeyItem;
  readonly bytes: number;
  readonly sinceMs: number;
  /** Gets an error if the stream has ended. */
  readonly outcome: {
    readonly promise: Promise<Answer | VarveError>;
    resolve(outcome: Answer | VarveError): void;
  };
  isSent: boolean;
}

/** One stream of the key service to one broker. The items of one turn of the event loop share a message. */
export class KeyStream implements TypedStreamEvents<unknown> {
  readonly kind: StreamKind;
  readonly nodeId: number;
  /** Ticks of the router since the broker last answered, or began to owe an answer. A program that blocks its event loop adds none. */
  quietTicks = 0;
  readonly #env: ClientEnv;
  readonly #name: string;
  readonly #messageBytes: number;
  readonly #stream: TypedStream<unknown>;
  readonly #unsent = new Fifo<Attempt>();
  /** The attempts that a call waits for, oldest first. */
  readonly #awaited = new Map<number, Attempt>();
  /** The sizes of items that the broker still has, although their calls have ended. */
  readonly #withdrawn = new Map<number, number>();
  #bytes = 0;
  #correlationId = 0;
  #mayWrite = true;
  #isFlushDue = false;
  #isClosed = false;

  constructor(
    kind: StreamKind,
    env: ClientEnv,
    to: { nodeId: number; channel: Channel; name: string; maxMessageBytes: number },
  ) {
    this.kind = kind;
    this.nodeId = to.nodeId;
    this.#env = env;
    this.#name = to.name;
    this.#messageBytes = Math.min(MESSAGE_BYTES, to.maxMessageBytes);
    this.#stream = openStream(to.channel, kind.method, this);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get hasRoom(): boolean {
    return !this.#isClosed && this.#bytes < this.kind.maxBytes;
  }

  /** The attempts that a call waits for, oldest first. */
  awaited(): IterableIterator<Attempt> {
    return this.#awaited.values();
  }

  send(item: KeyItem, bytes: number): Attempt {
    const sinceMs = this.#env.clock.monotonicMs();
    if (this.#bytes === 0) this.quietTicks = 0;
    this.#correlationId = (this.#correlationId % 0x7fff_ffff) + 1;
    const attempt: Attempt = {
      item: { ...item, correlationId: this.#correlationId },
      bytes,
      sinceMs,
      outcome: Promise.withResolvers(),
      isSent: false,
    };
    this.#awaited.set(this.#correlationId, attempt);
    this.#bytes += bytes;
    this.#unsent.push(attempt);
    if (!this.#isFlushDue) this.#env.timers.nextTurn(() => this.#flush());
    this.#isFlushDue = true;
    return attempt;
  }

  /** The call has ended. An item that has not left yet never will. */
  withdraw({ item, bytes, isSent }: Attempt): void {
    if (!this.#awaited.delete(item.correlationId)) return;
    if (isSent) this.#withdrawn.set(item.correlationId, bytes);
    else this.#bytes -= bytes;
  }

  /** Ends the stream as if it had broken, so that its calls try again. */
  abandon(message: string): void {
    const status = { code: RpcCode.UNAVAILABLE, message };
    this.#stream.fail(status);
    this.onClose(status);
  }

  onMessage(response: unknown): void {
    this.quietTicks = 0;
    for (const answer of this.kind.answersOf(response)) {
      const id = answer.correlationId;
      const attempt = this.#awaited.get(id);
      this.#bytes -= attempt?.bytes ?? this.#withdrawn.get(id) ?? 0;
      (attempt === undefined ? this.#withdrawn : this.#awaited).delete(id);
      attempt?.outcome.resolve(answer);
    }
  }

  onDrain(): void {
    this.#mayWrite = true;
    this.#flush();
  }

  onEnd(): void {
    this.abandon('the broker ended it');
  }

  onClose(status: RpcStatus): void {
    this.#isClosed = true;
    if (this.#awaited.size === 0) return;
    const error = errorOfStatus(status, this.#name);
    for (const { outcome } of this.#awaited.values()) outcome.resolve(error);
    this.#awaited.clear();
  }

  #flush(): void {
    this.#isFlushDue = false;
    while (this.#mayWrite && this.#unsent.size > 0) {
      const items = this.#nextMessage();
      if (items.length > 0) this.#mayWrite = this.#stream.send(this.kind.requestOf(items));
    }
  }

  #nextMessage(): KeyItem[] {
    const items: KeyItem[] = [];
    let bytes = 0;
    for (let next = this.#unsent.peek(); next !== undefined; next = this.#unsent.peek()) {
      if (items.length > 0 && bytes + next.bytes > this.#messageBytes) break;
      this.#unsent.shift();
      if (!this.#awaited.has(next.item.correlationId)) continue;
      next.isSent = true;
      bytes += next.bytes;
      items.push(next.item);
    }
    return items;
  }
}
