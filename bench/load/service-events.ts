import type { LoadJob } from './job.ts';

/** About 300 B as JSON. Its key is `customer`. */
export interface OrderEvent {
  /** Counts from 0. */
  readonly id: number;
  readonly customer: string;
  /** When it was due to be sent, on the machine's clock; 0 if it is not timed. */
  readonly dueUs: number;
  readonly [field: string]: unknown;
}

export interface Sender {
  /**
   * Sends events as JSON, with their key and `HEADERS`. The events of a key keep the order of the
   * calls.
   */
  send(events: readonly OrderEvent[]): Promise<unknown>;
  /** How many events the server holds beyond the group's commits. Nothing is sent afterwards. */
  uncommitted(): Promise<number>;
}

/** A client library, as the service uses each of them. A module exports one as `client`. */
export interface ServiceClient {
  /** Makes the topic. */
  openSender(job: LoadJob): Promise<Sender>;
  /**
   * Starts member `index` of the group. It parses each event, calls `handle`, and commits every
   * `COMMIT_INTERVAL_MS`. Returns what tells how many partitions it has.
   */
  join(job: LoadJob, index: number, handle: (event: OrderEvent) => void): Promise<() => number>;
}

export const GROUP = 'service';
export const HEADERS = { source: 'checkout' } as const;
/** The default of Varve's client. */
export const COMMIT_INTERVAL_MS = 500;
/** The events take so many keys in turn. */
const KEY_COUNT = 10_000;

/**
 * Parsed, like the fields of a request. Joined texts would take a slower path through
 * `JSON.stringify`.
 */
const KEYS: readonly string[] = Array.from({ length: KEY_COUNT }, (_, number) =>
  JSON.parse(`"customer-${number}"`),
);

export const orderEvent = (id: number, dueUs: number): OrderEvent => ({
  id,
  customer: KEYS[id % KEY_COUNT]!,
  dueUs,
  type: 'order.placed',
  currency: 'EUR',
  totalCents: 1_000 + (id % 9_000),
  items: [
    { sku: 'book-4711', quantity: 1 + (id % 3), priceCents: 1_999 },
    { sku: 'lamp-0815', quantity: 1, priceCents: 4_950 },
  ],
  address: { street: '12 Harbour Road', city: 'Rotterdam', country: 'NL' },
});

/** Follows the events to their handlers, in memory that all threads share. */
export class Arrivals {
  readonly memory: SharedArrayBuffer;
  /**
   * For each key, how many of its events were handled. Only the member that has the key writes it.
   */
  readonly #ofKey: Int32Array;

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(4 * KEY_COUNT)) {
    this.memory = memory;
    this.#ofKey = new Int32Array(memory);
  }

  get count(): number {
    let count = 0;
    for (let key = 0; key < KEY_COUNT; key++) count += this.#ofKey[key]!;
    return count;
  }

  /** Throws unless this is the next event of its key. */
  add(id: number): void {
    const key = id % KEY_COUNT;
    const expected = key + this.#ofKey[key]!++ * KEY_COUNT;
    if (id !== expected) throw new Error(`event ${id} came when ${expected} was next for its key`);
  }
}
