import type { Timers } from '../../base/env/ports.ts';

/** How many steps run before yielding to the event loop: a few milliseconds of work. */
const STEPS_PER_TURN = 500;

/**
 * Opens, renames and removes the replicas of topics, one step for each partition. A small
 * topic is done at once. A large one is spread over turns of the event loop, in order.
 */
export class Backlog {
  readonly #timers: Timers;
  /** By topic name or id, oldest first. The same work may stand under several. */
  readonly #work = new Map<string | symbol, Iterator<unknown>>();
  #isDue = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Finishes older work for these topics, and then adds this work. */
  add<T>(topics: readonly string[], items: Iterable<T>, step: (item: T) => void): void {
    for (const topic of topics) this.finish(topic);
    const steps = stepsOf(items, step);
    for (const topic of topics) this.#work.set(topic, steps);
  }

  /** Takes a step when the work before it is done, or at once if there is none. */
  afterwards(step: () => void): void {
    if (this.#work.size === 0) step();
    else this.#work.set(Symbol(), stepsOf([undefined], step));
  }

  /** Does what fits into this turn, and the rest later. */
  advance(): void {
    let left = STEPS_PER_TURN;
    for (const [topic, steps] of this.#work) {
      while (left > 0 && steps.next().done !== true) left--;
      if (left === 0) break;
      this.#work.delete(topic);
    }
    if (this.#work.size === 0 || this.#isDue) return;
    this.#isDue = true;
    this.#timers.nextTurn(() => {
      this.#isDue = false;
      this.advance();
    });
  }

  /** Does the rest of the work for a topic now. */
  finish(topic: string | symbol): void {
    const steps = this.#work.get(topic);
    this.#work.delete(topic);
    while (steps?.next().done === false);
  }

  finishAll(): void {
    for (const topic of this.#work.keys()) this.finish(topic);
  }
}

function* stepsOf<T>(items: Iterable<T>, step: (item: T) => void): Iterator<void> {
  for (const item of items) yield step(item);
}
