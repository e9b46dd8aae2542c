import { hasPrefix, prefixIn } from './stored-records.ts';

/**
 * What an entry counts against the limit of a shard. The minimum also limits the number of entries.
 */
export const weightOf = (keyBytes: number, bodyBytes: number): number =>
  Math.max(512, keyBytes + bodyBytes);

/** Beyond its limit a shard has this much more capacity, for the topics that hold little of it. */
const RESERVE = 0.5;
/** A topic may use the reserve while it has less than this share of what is left there. */
const SHARE = 0.25;

/** How much waits in a shard. */
export class Totals {
  count = 0;
  /** The sum of `weightOf`. */
  weight = 0;
  readonly #byPrefix = new Map<string, { count: number; weight: number }>();
  /** Entries of one topic come in runs. */
  #lastPrefix = '';

  /** An entry has changed its weight. That of a missing entry is 0. */
  change(key: Uint8Array, before: number, after: number): void {
    if (after === before) return;
    const added = Math.sign(after) - Math.sign(before);
    this.count += added;
    this.weight += after - before;
    if (!hasPrefix(key, this.#lastPrefix)) this.#lastPrefix = prefixIn(key);
    const own = this.#byPrefix.get(this.#lastPrefix) ?? { count: 0, weight: 0 };
    own.count += added;
    own.weight += after - before;
    if (own.weight > 0) this.#byPrefix.set(this.#lastPrefix, own);
    else this.#byPrefix.delete(this.#lastPrefix);
  }

  weightUnder(prefix: string): number {
    return this.#byPrefix.get(prefix)?.weight ?? 0;
  }

  countUnder(prefix: string): number {
    return this.#byPrefix.get(prefix)?.count ?? 0;
  }

  /** How much weight a topic may add. So the limit stops the topics that have most first. */
  capacityFor(prefix: string, maxWeight: number): number {
    const left = (1 + RESERVE) * maxWeight - this.weight;
    const inReserve = (SHARE * left - this.weightUnder(prefix)) / (1 + SHARE);
    return Math.max(maxWeight - this.weight, inReserve);
  }
}
