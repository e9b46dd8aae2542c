import { partitionForKey } from '../../../base/codec/murmur2.ts';
import { COPY_INCOMPLETE, COPY_SOURCE } from '../../../base/model/cutover.ts';
import type { Append } from './appends.ts';
import { Batches } from './copied-batch.ts';
import { FilledPartition, inUse, type Source } from './filled-partition.ts';
import { type Configs, openStore, refused, type Store, type StoreDeps } from './store.ts';

/** How many bytes are buffered while the previous round is written. */
const ROUND_BYTES = 4 * 1024 * 1024;
export const OFFSET_STEP = 1e9;

/** A round number that leaves room for half a billion more events in each old partition. */
export const firstOffsetAbove = (version: number): number =>
  Math.ceil((version + OFFSET_STEP / 2) / OFFSET_STEP) * OFFSET_STEP;

/** The store to fill. One that exists keeps its settings. */
export interface Target {
  readonly name: string;
  readonly partitionCount?: number | undefined;
  readonly replicationFactor?: number | undefined;
  readonly configs?: Configs | undefined;
}

/** Creates the store unless it exists. It starts closed, so no application sees it half filled. */
export async function createTarget(
  deps: StoreDeps,
  { name, partitionCount = 1, replicationFactor = 0, configs }: Target,
  sourceId: string,
): Promise<Store> {
  const own = { 'key.index': 'events', [COPY_SOURCE]: sourceId, [COPY_INCOMPLETE]: 'true' };
  const spec = { name, partitionCount, replicationFactor, configs: { ...configs, ...own } };
  // It gets a history before any application sees it, so it may replace a deleted store.
  await deps.client
    .admin()
    .createTopic(spec, { ifNotExists: true, force: true, signal: deps.signal });
  return await openStore(deps, name);
}

/** @throws VarveError if the store is not the one that was asked for */
export function checkTarget({ topic }: Store, target: Target, sourceId: string): void {
  const { name, partitionCount, configs } = topic;
  if ((configs[COPY_SOURCE] || sourceId) !== sourceId)
    throw refused(
      `${name} was filled from another source, or before its source was restored; choose a new name, or delete it`,
    );
  if ((target.partitionCount ?? partitionCount) !== partitionCount)
    throw refused(
      `${name} exists with ${partitionCount} partitions, not ${target.partitionCount}; choose a new name, or delete it`,
    );
}

/** Fills an event store with appends, of which it leaves out those that the store has already. */
export class Filling {
  /** The appends whose keys are now in several partitions. */
  splitAppends = 0;
  readonly partitions: readonly FilledPartition[];
  readonly store: Store;
  readonly #source: Source;
  readonly #batches: readonly Batches[];
  #bytes = 0;
  #round: Promise<unknown> = Promise.resolve();
  #isClaimed: boolean;

  constructor(store: Store, source: Source) {
    const { partitionCount: length, configs } = store.topic;
    this.store = store;
    this.#source = source;
    this.partitions = Array.from({ length }, (_, at) => new FilledPartition(store, at, source));
    this.#batches = this.partitions.map(() => new Batches());
    this.#isClaimed = configs[COPY_INCOMPLETE] === 'true' && configs[COPY_SOURCE] === source.id;
  }

  /** The events that the store has. */
  get count(): number {
    return this.partitions.reduce((sum, { count }) => sum + count, 0);
  }

  /** Whether the store is closed to applications until `finish`. */
  get isClaimed(): boolean {
    return this.#isClaimed;
  }

  get firstOffset(): number {
    return Math.min(...this.partitions.map(({ firstOffset }) => firstOffset));
  }

  /**
   * Finds how far earlier runs have come.
   *
   * @throws VarveError if applications have written to the store
   */
  async resume(): Promise<void> {
    for (const [at, { endOffset }] of (await this.store.ends()).entries())
      await this.partitions[at]!.catchUp(endOffset);
    if (!this.partitions.some(({ isUsed }) => isUsed)) return;
    // An application has written just before the store was closed, and must go on.
    if (this.#isClaimed) await this.store.alter({ unset: [COPY_INCOMPLETE] });
    throw inUse(this.store);
  }

  /** Closes a store that has existed before to other writers. */
  async claim(): Promise<void> {
    if (this.#isClaimed) return;
    await this.store.alter({ set: { [COPY_SOURCE]: this.#source.id, [COPY_INCOMPLETE]: 'true' } });
    this.#isClaimed = true;
    await this.resume();
  }

  // Hot path: called for each append. `source` is the partition that it comes from.
  add(source: number, append: Append): void {
    const count = this.#batches.length;
    const first = partitionForKey(append[0]!.key, count);
    if (append.length === 1 || append.every(({ key }) => partitionForKey(key, count) === first)) {
      this.#bytes += this.#batches[first]!.add(source, append);
      return;
    }
    this.splitAppends++;
    for (const [at, part] of Map.groupBy(append, ({ key }) => partitionForKey(key, count)))
      this.#bytes += this.#batches[at]!.add(source, part);
  }

  /** Begins to write if enough is gathered. It waits for the writes before, which bounds memory. */
  async pace(): Promise<void> {
    if (this.#bytes >= ROUND_BYTES) await this.#beginRound();
  }

  /** Resolves when all that was added is committed. */
  async flush(): Promise<void> {
    await this.#beginRound();
    await this.#round;
  }

  /** Opens the store to applications, which may use it when this resolves. */
  async finish(set: Configs = {}): Promise<void> {
    await this.flush();
    for (const partition of this.partitions) partition.checkInput();
    if (!this.#isClaimed) return;
    await this.store.alter({ set, unset: [COPY_INCOMPLETE] });
    await this.store.ends();
  }

  async #beginRound(): Promise<void> {
    await this.#round;
    let all = this.#batches.map((batches) => batches.take());
    this.#bytes = 0;
    if (!this.#isClaimed) {
      // A repeat of a finished import leaves the store open.
      all = all.map((batches, at) => this.partitions[at]!.lacking(batches));
      if (all.every((batches) => batches.length === 0)) return;
      // The input may differ from the earlier import's, so check all partitions before any write.
      for (const partition of this.partitions) partition.checkInput();
      await this.claim();
    }
    this.#round = Promise.all(all.map((batches, at) => this.partitions[at]!.write(batches)));
    // The next round reports a failure.
    this.#round.catch(() => {});
  }
}
