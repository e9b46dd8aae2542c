import type { Violation } from '../checkers/all.ts';
import type { Company } from '../whole/company.ts';

export interface Order {
  readonly id: number;
  readonly key: string;
  readonly kind: string;
}

const READERS = ['queue', 'group'] as const;
type Reader = (typeof READERS)[number];

/**
 * What the service has written and handled. A crash may repeat a record, but no order may be handled
 * both in a store and in its copy.
 */
export class OrderHistory {
  /** The acknowledged orders, with the store that they were appended to. */
  readonly written = new Map<Order, string>();
  readonly #company: Company;
  /** By the id of an order, the store in which it was handled. */
  readonly #handled = { queue: new Map<number, string>(), group: new Map<number, string>() };
  #nextId = 0;

  constructor(company: Company) {
    this.#company = company;
  }

  newOrder(key: string, kind: string): Order {
    return { id: this.#nextId++, key, kind };
  }

  handle(reader: Reader, { id, key }: Order, store: string): void {
    const handled = this.#handled[reader];
    const report = (rule: string, problem: string): void =>
      this.#company.report([{ checker: `a ${reader} ${rule}`, problem }]);
    if ((handled.get(id) ?? store) !== store)
      report('repeats no copied event', `${id} in ${handled.get(id)} and ${store}`);
    handled.set(id, store);
    for (const [other, itsStore] of this.written)
      if (other.key === key && itsStore < store && !handled.has(other.id))
        report('keeps the order of a key across a copy', `${id} before ${other.id}`);
  }

  unhandled(readers: readonly Reader[] = READERS): Violation[] {
    return readers.flatMap((reader) =>
      [...this.written]
        .filter(([{ id }]) => !this.#handled[reader].has(id))
        .map((order) => ({
          checker: `a ${reader} handles every order`,
          problem: JSON.stringify(order),
        })),
    );
  }
}
