import type { Delivery } from './delivery.ts';

/**
 * The jobs of a process that may have killed other workers. All its workers share one, as a deadly
 * job takes the jobs of all queues with it.
 */
export class Suspects {
  #held: Delivery[] = [];

  /** Whether a suspect that allows this many suspects at a time may run now. */
  hasCapacity(maxSuspects: number): boolean {
    this.#held = this.#held.filter(({ isHeld }) => isHeld);
    const { length } = this.#held;
    return length < maxSuspects && this.#held.every((each) => length < each.job.maxSuspects);
  }

  /** False if it must go back to its broker. */
  admit(delivery: Delivery): boolean {
    return this.hasCapacity(delivery.job.maxSuspects) && this.#held.push(delivery) > 0;
  }
}

const shared = new WeakMap<object, Suspects>();

/** @param scope stands for a process */
export function suspectsOf(scope: object): Suspects {
  if (!shared.has(scope)) shared.set(scope, new Suspects());
  return shared.get(scope)!;
}
