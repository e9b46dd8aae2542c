import { type AsyncScope, enterScope } from '../../base/env/async-scopes.ts';
import type { ConsumedBatch } from '../api/records.ts';
import type { AnyRecord } from '../client-env.ts';
import type { BatchSource } from '../consumer/consumer-pullers.ts';
import type { Failure, Puller } from '../consumer/pull-iterator.ts';
import type { GroupDriver, View } from './group-driver.ts';
import type { Work } from './held-partition.ts';

type Item = AnyRecord | ConsumedBatch<unknown, unknown>;

/**
 * `for await` over records or batches of a member. An item is finished when the loop asks for the
 * next one.
 */
export class GroupLoop<T extends Item> implements Puller<T>, View, AsyncScope {
  readonly kind = 'in order';
  isOver = false;
  readonly #driver: GroupDriver;
  readonly #items: Puller<T>;
  #inHand: Work | undefined;

  constructor(driver: GroupDriver, pullerOf: (source: BatchSource) => Puller<T>) {
    this.#driver = driver;
    this.#items = pullerOf(driver.open(this));
  }

  // Hot path.
  pull(): T | undefined | Promise<T | undefined> {
    this.#putDown(true);
    if (this.#driver.isInterrupted) return undefined;
    const item = this.#items.pull();
    return item instanceof Promise ? item.then((each) => this.#hand(each)) : this.#hand(item);
  }

  async wait(): Promise<boolean> {
    const driver = this.#driver;
    if (!driver.isInterrupted) await this.#items.wait();
    if (this.isOver) return false;
    driver.throwIfFailed();
    return !driver.isInterrupted;
  }

  end(failure?: Failure): void {
    this.isOver = true;
    // The loop was left in the middle of an item.
    this.#putDown(false);
    this.#items.end(failure);
  }

  committingCall(): Work | undefined {
    return this.#inHand;
  }

  onChange(): void {}

  /** The body of a loop has no signal. */
  onAbort(): void {}

  onClosedBy(scopes: readonly AsyncScope[]): void {
    if (this.#inHand !== undefined && scopes.includes(this))
      this.#driver.state.abandon(this.#inHand);
  }

  /**
   * Lets `close` recognize the body of the loop. Only the loop itself reads the first result, after
   * it has awaited it. An async context set in `next` would also cover the function that has
   * started the loop.
   */
  marking(iterator: AsyncIterator<T, undefined>): AsyncIterator<T, undefined> {
    const enter = (): void => enterScope(this);
    let isFirst = true;
    const first = async (): Promise<IteratorResult<T, undefined>> => {
      isFirst = false;
      const { done, value } = await iterator.next();
      if (done) return { done, value };
      return {
        done: false,
        get value() {
          enter();
          return value;
        },
      };
    };
    return { next: () => (isFirst ? first() : iterator.next()), return: () => iterator.return!() };
  }

  #hand(item: T | undefined): T | undefined {
    if (item === undefined || this.isOver) return undefined;
    const { state } = this.#driver;
    const held = state.held.get(item.topic, item.partition);
    if (held === undefined) return undefined;
    const offsets = 'records' in item ? item.records.map(({ offset }) => offset) : [item.offset];
    const work = { held, offsets, id: 0, isAwaited: false };
    if (!state.beginWork(work)) return undefined;
    this.#inHand = work;
    return item;
  }

  #putDown(isFinished: boolean): void {
    const work = this.#inHand;
    if (work === undefined) return;
    this.#inHand = undefined;
    this.#driver.state.endWork(work, isFinished);
    // The member may wait for this work to give up the partition.
    if (work.held.isPaused) this.#driver.update();
  }
}
