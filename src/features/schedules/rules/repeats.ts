import type { TopicId } from '../../../base/model/ids.ts';
import { bodyBytesIn, isRepeating, placeOf, ruleIn, targetIn, tickIn } from './stored-records.ts';
import type { Standing } from './ticks.ts';
import { Totals } from './totals.ts';

/**
 * The most repeating entries in one shard. Beyond it there is a reserve for the topics that have
 * few.
 */
export const MAX_REPEATS = 10_000;

export interface RepeatingEntry extends Standing {
  readonly topicId: TopicId;
  readonly offset: number;
  readonly bodyBytes: number;
}

/**
 * All repeating entries of a shard, however far ahead, without their bodies. A call that gives an
 * entry again needs to know the tick that it has reached.
 */
export class Repeats {
  readonly #entries = new Map<string, RepeatingEntry>();
  /** Each entry weighs 1. */
  readonly #counts = new Totals();

  get size(): number {
    return this.#entries.size;
  }

  get(key: string): RepeatingEntry | undefined {
    return this.#entries.get(key);
  }

  /** Takes in the next record of the log. `value` is null unless it is a readable entry. */
  apply(key: string, keyBytes: Uint8Array, value: Uint8Array | null, offset: number): void {
    if (this.#entries.delete(key)) this.#counts.change(keyBytes, 1, 0);
    if (value === null || !isRepeating(value)) return;
    this.#counts.change(keyBytes, 0, 1);
    this.#entries.set(key, {
      rule: ruleIn(value),
      tickMs: tickIn(value),
      topicId: placeOf(targetIn(value)).topicId,
      offset,
      bodyBytes: bodyBytesIn(value),
    });
  }

  countUnder(prefix: string): number {
    return this.#counts.countUnder(prefix);
  }

  /** How many entries a topic may add. */
  capacityFor(prefix: string): number {
    return this.#counts.capacityFor(prefix, MAX_REPEATS);
  }

  keysOf(topicId: TopicId): string[] {
    const keys = [];
    for (const [key, entry] of this.#entries) if (entry.topicId === topicId) keys.push(key);
    return keys;
  }
}
