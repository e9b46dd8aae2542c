import { CorruptError } from '../../../../base/codec/reader.ts';
import { nextTurn } from '../../../../base/env/abortable.ts';
import { type Offset, type ProducerId, partitionName } from '../../../../base/model/ids.ts';
import type { StateHolder } from '../../../../base/model/state-budget.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { BadSectorError } from '../../disk/bad-sectors.ts';
import { offsetFile, offsetsOf } from '../../format/file-names.ts';
import type {
  DerivedContext,
  DerivedState,
  Loaded,
  PinnedBatches,
  RemainingLog,
  SnapshotRange,
} from '../derived-state.ts';
import type { Snapshot } from '../snapshot-files.ts';
import { AbortList } from './abort-list.ts';
import { ParkedProducers } from './parked-producers.ts';
import { entryOf, hasTransactions, type ProducerState } from './producer-entry.ts';
import { ABORTS, ProducerMemory } from './producer-memory.ts';
import {
  decodeKafkaProducers,
  decodeOwnProducers,
  kafkaEncoder,
  NO_ABORTS,
  ownEncoder,
  type ProducerEncoder,
  type SavedProducers,
} from './producer-snapshot.ts';
import { ProducerStates } from './producer-states.ts';
import { isIdleAt } from './producer-table.ts';
import { TransactionIndex } from './transaction-index.ts';

type Suffix = '.producers' | '.snapshot';

/**
 * Later snapshots repeat fewer aborts than this. For more they refer to the snapshot that has them.
 */
const MAX_REPEATED_ABORTS = 256;
/** A snapshot is worth its fsyncs for so many new producers, if they are this share of all. */
const MIN_UNSAVED = 16;
const MIN_UNSAVED_SHARE = 1 / 16;
/** So many are encoded or restored in a few milliseconds. */
const PRODUCERS_PER_TURN = 4096;

/** Keeps the states of the idempotent producers, and their transactions, in step with a log. */
export class DerivedProducers implements DerivedState {
  static readonly decoders: Record<Suffix, (bytes: Uint8Array) => SavedProducers> = {
    '.producers': decodeOwnProducers,
    '.snapshot': (bytes) => ({
      states: decodeKafkaProducers(bytes).sort((a, b) => a.lastAppendMs - b.lastAppendMs),
      ...NO_ABORTS,
    }),
  };

  states: ProducerStates = new ProducerStates((id) => this.#parked.mayHave(id));
  transactions: TransactionIndex = new TransactionIndex();
  readonly #context: DerivedContext;
  readonly #abortsHolder: StateHolder;
  #parked: ParkedProducers;
  #memory: ProducerMemory;
  /** The producers that are new since the last snapshot. */
  #unsaved = 0;
  /** When the first batch of a producer after that snapshot was applied. */
  #unsavedSinceMs = Infinity;
  #isStopped = false;
  /** See `SavedAborts.earlierAt`. */
  #earlierAt = -1;
  /** The next batch begins a segment, and later snapshots will refer to the one at its offset. */
  #refersToNext = false;

  constructor(context: DerivedContext) {
    this.#context = context;
    const {
      budget,
      clock,
      config,
      topicPartition: { topic },
    } = context;
    this.#abortsHolder = { kind: ABORTS, name: topic };
    this.#parked = new ParkedProducers(this.states.table, context.scratch);
    this.#memory = new ProducerMemory(this.states.table, this.#parked, {
      pool: budget.heap,
      clock,
      topic,
      idsMax: config.producerIdsMax,
    });
  }

  /** With the parked ones. */
  get count(): number {
    return this.states.table.size + this.#parked.size;
  }

  /** Only a snapshot keeps the ages of producers. Those that recovery replays count as recent. */
  get wantsSnapshot(): boolean {
    return this.#unsaved >= Math.max(MIN_UNSAVED, MIN_UNSAVED_SHARE * this.count);
  }

  apply(batch: BatchView, nowMs: number): void {
    // Not earlier: until now a snapshot would have replaced that file, and referred to itself.
    if (this.#refersToNext) [this.#earlierAt, this.#refersToNext] = [batch.baseOffset, false];
    const { table } = this.states;
    const { size, recentBytes } = table;
    this.states.apply(batch, nowMs);
    if (batch.hasProducer && nowMs < this.#unsavedSinceMs) this.#unsavedSinceMs = nowMs;
    if (batch.isTransactional) this.transactions.apply(batch, nowMs);
    if (table.size > size) {
      this.#unsaved++;
      this.#memory.makeRoom(nowMs);
    }
    if (table.recentBytes !== recentBytes || batch.isControl) this.#charge();
  }

  /** See `ProducerTable.learnHorizon`. */
  // Hot path: called for each push.
  learnHorizon(horizon: number, endOffset: Offset): void {
    const { table } = this.states;
    if (Math.min(horizon, endOffset) <= table.retryHorizon) return;
    table.learnHorizon(horizon, endOffset, this.#context.clock.wallMs());
    this.#charge();
  }

  /** See `ParkedProducers.recall`. */
  recall(ids: readonly ProducerId[]): void {
    const { reporter, topicPartition, clock } = this.#context;
    const partition = partitionName(topicPartition);
    this.#parked.age(clock.wallMs());
    this.#parked.recall(ids).then(
      () => this.#charge(),
      (err) => reporter.error({ partition, err }, 'cannot read parked producers'),
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#release();
  }

  snapshot(): Snapshot {
    const earlierAt = this.#earlierAt;
    const aborts = this.transactions.aborts.between(earlierAt);
    const [parked, inMemory] = [this.#parked.capture(), this.states.table.capture()];
    const { count } = this;
    const encode = async (encoder: ProducerEncoder): Promise<Uint8Array> => {
      for await (const group of parked()) await this.#inTurns(group, encoder.add);
      await this.#inTurns(inMemory(), encoder.add);
      return encoder.finish();
    };
    [this.#unsaved, this.#unsavedSinceMs] = [0, Infinity];
    return [
      { suffix: '.producers', encode: () => encode(ownEncoder(count, { earlierAt, aborts })) },
      { suffix: '.snapshot', encode: () => encode(kafkaEncoder(count)) },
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
    this.#charge();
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
        const repeatableFrom = await this.#restore(chain, range.from);
        // The snapshot has every recent producer, so what lies before their batches is old.
        this.states.table.passHorizon(Math.min(at, repeatableFrom));
        return { from: at, isWhole: true };
      }
      to = chain - 1;
    }
    const hasKafkas = range.from > 0 && offsetsOf(names, '.snapshot').includes(range.from);
    const saved = hasKafkas ? await this.#read(range.from, '.snapshot') : undefined;
    if (saved !== undefined) await this.#restore([saved], range.from);
    return { from: range.from, isWhole: false };
  }

  /** A batch cannot be undone, so the states are rebuilt aside and then replace the old ones. */
  async truncate(rest: RemainingLog): Promise<void> {
    const rebuilt = new DerivedProducers(this.#context);
    // Counted twice, the producers could seem not to fit.
    this.#release();
    this.#memory = rebuilt.#memory;
    try {
      const { from } = await rebuilt.load(rest);
      await rest.replay(from, rebuilt);
      rebuilt.learnHorizon(this.states.table.retryHorizon, rest.to);
    } finally {
      this.#context.budget.heap.release(rebuilt.#abortsHolder);
      if (this.#isStopped) this.#release();
    }
    [this.#unsaved, this.#unsavedSinceMs] = [rebuilt.#unsaved, rebuilt.#unsavedSinceMs];
    this.#parked = rebuilt.#parked;
    this.states = rebuilt.states;
    this.transactions = rebuilt.transactions;
    [this.#earlierAt, this.#refersToNext] = [rebuilt.#earlierAt, false];
    this.#charge();
  }

  expire(nowMs: number): void {
    const { table } = this.states;
    const { config, reporter, topicPartition } = this.#context;
    const [{ size }, beforeMs] = [table, nowMs - config.producerIdExpirationMs];
    table.age(nowMs);
    this.#parked.age(nowMs);
    table.expire(beforeMs);
    // A crash would bring back those whose batches no snapshot covers.
    if (table.size < size && this.#unsavedSinceMs < beforeMs) this.#unsaved = Infinity;
    this.#charge();
    const parked = this.#parked.size;
    if (parked === 0) return;
    reporter.warn(
      { partition: partitionName(topicPartition), parked },
      'a replica lacks the memory for its recent producers, and keeps some on the disk',
    );
  }

  /** A replica that copies this log must recognise the same duplicates. */
  pinnedBatches(): PinnedBatches {
    const pinned = new Set<number>();
    for (const { batches } of this.states.table)
      for (const { lastOffset } of batches) pinned.add(lastOffset);
    const parkedFrom = this.#parked.firstOffset;
    return { has: (lastOffset) => lastOffset >= parkedFrom || pinned.has(lastOffset) };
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
    for (let at = newest; at === newest || at > firstOffset;) {
      const saved = offsets.includes(at) ? await this.#read(at, '.producers') : undefined;
      if (saved === undefined || saved.earlierAt >= at) return at;
      chain.push(at === newest ? saved : { ...saved, states: [] });
      at = saved.earlierAt as Offset;
    }
    return chain;
  }

  /** Returns the first offset that a recent producer may repeat. */
  async #restore(chain: readonly SavedProducers[], firstOffset: Offset): Promise<number> {
    const { states, earlierAt } = chain[0]!;
    const { table } = this.states;
    const nowMs = this.#context.clock.wallMs();
    const open: ProducerState[] = [];
    let repeatableFrom = Infinity;
    await this.#inTurns(states, (state) => {
      const entry = entryOf(state);
      table.restore(state.id, entry, nowMs);
      this.#memory.makeRoom(nowMs);
      this.transactions.isUsed ||= hasTransactions(entry);
      if (state.currentTxnFirstOffset >= 0) open.push(state);
      if (!isIdleAt(entry, nowMs))
        repeatableFrom = Math.min(repeatableFrom, state.batches[0]?.firstOffset ?? 0);
    });
    this.transactions.restore(open);
    const aborts = chain.toReversed().flatMap((saved) => saved.aborts);
    this.transactions.aborts = new AbortList(aborts).without(firstOffset);
    this.#earlierAt = earlierAt;
    this.#charge();
    return repeatableFrom;
  }

  async #inTurns(
    states: Iterable<ProducerState>,
    visit: (state: ProducerState) => void,
  ): Promise<void> {
    let count = 0;
    for (const state of states) {
      visit(state);
      if (++count % PRODUCERS_PER_TURN === 0) await nextTurn(this.#context.timers);
    }
  }

  #charge(): void {
    if (this.#isStopped) return;
    this.#memory.charge();
    this.#context.budget.heap.charge(this.#abortsHolder, this.transactions.aborts.heapBytes);
  }

  #release(): void {
    this.#memory.release();
    this.#context.budget.heap.release(this.#abortsHolder);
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
