import { CorruptError } from '../../../codec/reader.ts';
import { type Offset, partitionName } from '../../../model/ids.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { BadSectorError } from '../../disk/bad-sectors.ts';
import { offsetFile, offsetsOf } from '../../format/file-names.ts';
import type {
  DerivedContext,
  DerivedState,
  Loaded,
  RemainingLog,
  SnapshotRange,
} from '../derived-state.ts';
import type { Snapshot } from '../snapshot-files.ts';
import { AbortList } from './abort-list.ts';
import {
  decodeKafkaProducers,
  decodeOwnProducers,
  encodeProducers,
  NO_ABORTS,
  type SavedProducers,
} from './producer-snapshot.ts';
import { ProducerStates } from './producer-states.ts';
import { TransactionIndex } from './transaction-index.ts';

type Suffix = '.producers' | '.snapshot';

/**
 * Later snapshots repeat fewer aborts than this. For more they refer to the snapshot that has them.
 */
const MAX_REPEATED_ABORTS = 256;

/** Keeps the states of the idempotent producers, and their transactions, in step with a log. */
export class DerivedProducers implements DerivedState {
  static readonly decoders: Record<Suffix, (bytes: Uint8Array) => SavedProducers> = {
    '.producers': decodeOwnProducers,
    '.snapshot': (bytes) => ({ states: decodeKafkaProducers(bytes), ...NO_ABORTS }),
  };

  states: ProducerStates;
  transactions: TransactionIndex = new TransactionIndex();
  readonly #context: DerivedContext;
  /** See `SavedAborts.earlierAt`. */
  #earlierAt = -1;
  /** The next batch begins a segment, and later snapshots will refer to the one at its offset. */
  #refersToNext = false;

  constructor(context: DerivedContext) {
    this.#context = context;
    this.states = new ProducerStates(context.config.producerIdsMax);
  }

  apply(batch: BatchView, nowMs: number): void {
    // Not earlier: until now a snapshot would have replaced that file, and referred to itself.
    if (this.#refersToNext) [this.#earlierAt, this.#refersToNext] = [batch.baseOffset, false];
    this.states.apply(batch, nowMs);
    if (batch.isTransactional) this.transactions.apply(batch, nowMs);
  }

  snapshot(): Snapshot {
    const earlierAt = this.#earlierAt;
    const aborts = this.transactions.aborts.between(earlierAt);
    const { own, kafka } = encodeProducers(this.states.all(), { earlierAt, aborts });
    return [
      { suffix: '.producers', bytes: own },
      { suffix: '.snapshot', bytes: kafka },
    ];
  }

  rolled(): void {
    this.#refersToNext = this.transactions.aborts.countFrom(this.#earlierAt) >= MAX_REPEATED_ABORTS;
  }

  /**
   * The log has lost the markers before `end`, except those in `kept`, and may have lost the
   * snapshots there.
   */
  forgetAborts(end: Offset, kept?: ReadonlySet<number>): void {
    this.transactions.aborts = this.transactions.aborts.without(end, kept);
    if (kept !== undefined) [this.#earlierAt, this.#refersToNext] = [-1, false];
  }

  /**
   * Kafka's snapshots keep only one batch of each producer, and no aborts. So only the one at the
   * first offset is of use, if there is no `.producers` file.
   */
  async load(range: SnapshotRange): Promise<Loaded> {
    const { files, folder } = this.#context;
    const names = await files.list(folder);
    const offsets = offsetsOf(names, '.producers');
    let to: number = range.to;
    for (const at of offsets.toReversed()) {
      if (at < range.from || at > to) continue;
      const chain = await this.#readChain(at, range.from, offsets);
      if (typeof chain !== 'number') {
        this.#restore(chain, range.from);
        return { from: at, isWhole: true };
      }
      to = chain - 1;
    }
    const hasKafkas = range.from > 0 && offsetsOf(names, '.snapshot').includes(range.from);
    const saved = hasKafkas ? await this.#read(range.from, '.snapshot') : undefined;
    if (saved !== undefined) this.#restore([saved], range.from);
    return { from: range.from, isWhole: false };
  }

  /** A batch cannot be undone, so the states are rebuilt aside and then replace the old ones. */
  async truncate(rest: RemainingLog): Promise<void> {
    const rebuilt = new DerivedProducers(this.#context);
    const { from } = await rebuilt.load(rest);
    await rest.replay(from, rebuilt);
    this.states = rebuilt.states;
    this.transactions = rebuilt.transactions;
    [this.#earlierAt, this.#refersToNext] = [rebuilt.#earlierAt, false];
  }

  /** Removes expired producers, and warns before new ones are refused. */
  expire(nowMs: number): void {
    const { states } = this;
    const { config, reporter, topicPartition } = this.#context;
    states.expire(nowMs - config.producerIdExpirationMs);
    if (!states.isCrowded(nowMs)) return;
    const partition = partitionName(topicPartition);
    const counts = { partition, producers: states.size, limit: config.producerIdsMax };
    const advice =
      'so many producers write to this partition that new ones will soon be refused; let them live longer, or raise log.producer.ids.max';
    reporter.warn(counts, advice);
  }

  /** A replica that copies this log must recognise the same duplicates. */
  *pinnedBatches(): Iterable<Offset> {
    for (const { batches } of this.states.all()) {
      for (const { lastOffset } of batches) yield lastOffset;
    }
  }

  /**
   * A snapshot and those with its earlier aborts, the newest first. Otherwise the offset of one
   * that is not there.
   */
  async #readChain(
    newest: Offset,
    firstOffset: Offset,
    offsets: readonly Offset[],
  ): Promise<SavedProducers[] | number> {
    const chain: SavedProducers[] = [];
    for (let at = newest; at === newest || at > firstOffset; ) {
      const saved = offsets.includes(at) ? await this.#read(at, '.producers') : undefined;
      if (saved === undefined || saved.earlierAt >= at) return at;
      chain.push(saved);
      at = saved.earlierAt as Offset;
    }
    return chain;
  }

  #restore(chain: readonly SavedProducers[], firstOffset: Offset): void {
    const { states, earlierAt } = chain[0]!;
    states.sort((a, b) => a.lastAppendMs - b.lastAppendMs);
    for (const state of states) this.states.restore(state);
    this.transactions.restore(states);
    const aborts = chain.toReversed().flatMap((saved) => saved.aborts);
    this.transactions.aborts = new AbortList(aborts).without(firstOffset);
    this.#earlierAt = earlierAt;
  }

  async #read(at: Offset, suffix: Suffix): Promise<SavedProducers | undefined> {
    const { files, folder, reporter } = this.#context;
    const path = `${folder}/${offsetFile(at, suffix)}`;
    try {
      return DerivedProducers.decoders[suffix](await files.readFile(path));
    } catch (error) {
      if (!(error instanceof CorruptError || error instanceof BadSectorError)) throw error;
      reporter.rebuilt('producers', path, error.message);
      return undefined;
    }
  }
}
