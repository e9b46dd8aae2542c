import { CorruptError } from '../../../../base/codec/reader.ts';
import { delay, nextTurn, orAbort } from '../../../../base/env/abortable.ts';
import type { Semaphore } from '../../../../base/env/concurrency.ts';
import { partitionName } from '../../../../base/model/ids.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { splitBatches } from '../../../records/validate-batch.ts';
import type { DerivedContext, LiveLog } from '../derived-state.ts';
import type { KeyFile } from './key-file.ts';
import { closeAll, lastSeededFile, loadChain } from './key-file-chain.ts';
import type { KeyFileRange } from './key-file-format.ts';
import { type SortedSource, writeKeyFile } from './key-file-writer.ts';
import { FILTER_SHARE, KeyMemory } from './key-memory.ts';
import { KeyTables } from './key-tables.ts';
import type { Memtable } from './memtable.ts';
import { findRemovedBatches } from './removed-batches.ts';
import { MergeSource, memtableSource } from './sorted-sources.ts';

/** How many files of one level are merged into one file of the next. */
const MERGE_WIDTH = 4;
/**
 * The index stops taking batches while this many full memtables wait for the disk or the high
 * watermark.
 */
const MAX_SEALED = 8;
/** How often a full memtable checks whether its records are safe. */
const SAFE_CHECK_MS = 100;
const RETRY_MS = 5_000;
const READ_BYTES = 256 * 1024;

/**
 * Keeps the key index of one log in step with it: it loads the files, reads the batches that they
 * lack, and then takes each batch within its append. In the background it writes and merges files.
 *
 * After a truncation or a failure it drops all that it has in memory, and loads again.
 */
export class KeyIndex {
  readonly #context: DerivedContext;
  readonly #log: LiveLog;
  readonly #memory: KeyMemory;
  /** The files that a merge reads. */
  readonly #inUse = new WeakSet<KeyFile>();
  readonly #damaged = new Set<string>();
  /** Undefined while the files are loaded. */
  #tables: KeyTables | undefined;
  /** Ends the work for the current tables. */
  #life = new AbortController();
  #isStopped = false;
  #wakers: (() => void)[] = [];
  readonly #running: Promise<void>;

  /** @param after the index touches no file before this resolves */
  constructor(context: DerivedContext, log: LiveLog, after?: Promise<void>) {
    this.#context = context;
    this.#log = log;
    this.#memory = new KeyMemory(context.budget.offHeap, context.topicPartition.topic, this);
    this.#running = after?.then(() => this.#run()) ?? this.#run();
  }

  /**
   * The tables, if they have every batch of the log. Look-ups must ask again after each `await`.
   */
  get current(): KeyTables | undefined {
    return this.#tables?.endOffset === this.#log.logEndOffset ? this.#tables : undefined;
  }

  /** The tables, however far they have come. */
  get tables(): KeyTables | undefined {
    return this.#tables;
  }

  // Hot path: called for each batch.
  apply(batch: BatchView): void {
    const tables = this.#tables;
    // An index that is behind reads the batch from the log later.
    if (tables?.endOffset !== batch.baseOffset) return;
    if (this.#mustWait(tables)) this.wake();
    else if (tables.add(batch)) this.wake();
    else this.#memory.chargeMemtables();
  }

  /** Lets the newest entries become a file, too. */
  seal(): void {
    if (this.#tables?.seal()) this.wake();
  }

  /**
   * How far, up to `wanted`, records can be evicted without a restart having to read them again
   * from the bucket. It hastens the files for the rest.
   */
  savedBefore(wanted: number): number {
    const tables = this.#tables;
    const { logStartOffset, localStartOffset } = this.#log;
    if (tables === undefined) return localStartOffset;
    const saved = Math.max(tables.files.at(-1)?.footer.endOffset ?? 0, logStartOffset);
    // An index that is rebuilt from the bucket may take hours, in which the disk would fill.
    if (saved >= wanted || tables.endOffset < localStartOffset) return wanted;
    if (tables.sealed.length === 0) this.seal();
    return saved;
  }

  /** Drops the tables. Their files are checked against the log again. */
  reload(reason?: unknown): void {
    this.#tables?.retire();
    this.#tables = undefined;
    this.#life.abort(reason ?? RELOAD);
    this.wake();
  }

  /** Resolves when no file is open or being written. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.reload();
    return this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const { signal } = this.#life;
      await this.#live(signal).catch((error: unknown) => this.#failed(error, signal));
      this.#life = new AbortController();
      if (signal.reason === RELOAD || this.#isStopped) continue;
      const partition = partitionName(this.#context.topicPartition);
      this.#context.reporter.error(
        { partition, err: signal.reason },
        'the key index has failed, and loads again',
      );
      await delay(RETRY_MS, this.#context.timers, this.#life.signal).catch(() => {
        this.#life = new AbortController();
      });
    }
  }

  #failed(error: unknown, signal: AbortSignal): void {
    if (!signal.aborted) this.reload(error);
  }

  /** Loads the tables, and works for them until `signal` fires. */
  async #live(signal: AbortSignal): Promise<void> {
    const { config, random, reporter, keyWork } = this.#context;
    if (this.#log.localStartOffset > this.#log.logStartOffset) await this.#awaitSeeded(signal);
    const { tombstoneDrops } = this.#log;
    const files = await keyWork.loads.run(
      () => loadChain(this.#context, this.#log, this.#damaged),
      signal,
    );
    this.#damaged.clear();
    const tables = new KeyTables(files, {
      seed: files[0]?.footer.seed ?? [random.uint32(), random.uint32()],
      baseOffset: this.#log.logStartOffset,
      memtableEntries: config.keyMemtableEntries,
      onDamage: (path, problem) => {
        if (this.#tables !== tables) return;
        reporter.rebuilt('keys', path, problem);
        this.#damaged.add(path);
        this.reload();
      },
    });
    if (!signal.aborted) this.#tables = tables;
    this.#memory.chargeAll();
    const steps = [
      this.#catchUp(tables, tombstoneDrops, signal),
      this.#flush(tables, signal),
      this.#expire(tables, signal),
      // A large merge takes long, and small files must not pile up meanwhile.
      this.#merge(tables, signal, keyWork.smallMerges, (level) => level <= 1),
      this.#merge(tables, signal, keyWork.largeMerges, (level) => level > 1),
    ];
    await Promise.all(
      steps.map((step) => step.catch((error: unknown) => this.#failed(error, signal))),
    );
    await closeAll(tables.files);
  }

  /**
   * The last file of a replica snapshot may reach beyond the log. It would be removed as one that
   * does not fit, so the index waits until the log has those records, or can no longer get them.
   */
  async #awaitSeeded(signal: AbortSignal): Promise<void> {
    const log = this.#log;
    const last = await lastSeededFile(this.#context, log);
    while (
      last &&
      log.logEndOffset < last.endOffset &&
      log.leaderEpochs.latestEpoch <= last.lastEpoch
    )
      await delay(SAFE_CHECK_MS, this.#context.timers, signal);
  }

  /** Reads the batches that `apply` has not taken. */
  async #catchUp(tables: KeyTables, dropsAtLoad: number, signal: AbortSignal): Promise<void> {
    const log = this.#log;
    let drops = dropsAtLoad;
    while (!signal.aborted) {
      if (tables.endOffset >= log.logEndOffset || this.#mustWait(tables)) {
        await this.#sleep();
        continue;
      }
      const from = tables.endOffset;
      const reading = log.read(from, READ_BYTES, log.logEndOffset, 'sequential');
      // A stop must not wait for the bucket.
      const read = await (from < log.localStartOffset
        ? orAbort(Promise.resolve(reading), signal)
        : reading);
      if (signal.aborted) return;
      // Retention has overtaken the index.
      if (from < log.logStartOffset) return this.reload();
      if (!read.ok) throw new Error(read.detail);
      // Compaction may have dropped a tombstone for a record that the tables have.
      const mayLack =
        log.tombstoneDrops !== drops && log.tombstonesFrom > from && from > log.logStartOffset;
      if (mayLack && log.config.keyIndex === 'table') return this.reload();
      drops = log.tombstoneDrops;
      for (const batch of read.batches.flatMap(splitBatches)) {
        if (batch.nextOffset > tables.endOffset && tables.add(batch)) this.wake();
      }
      read.release?.();
      this.#memory.chargeMemtables();
      // Recent batches come from memory, without a turn of the event loop.
      await nextTurn(this.#context.timers);
    }
  }

  /** A file holds only records that no election, and no power cut, takes out of this log. */
  async #flush(tables: KeyTables, signal: AbortSignal): Promise<void> {
    const { flushes } = this.#context.keyWork;
    while (!signal.aborted) {
      // No variable holds the memtable: it would stay in memory while this loop sleeps.
      if (tables.sealed.length === 0) await this.#sleep();
      else if (!this.#isSafe(tables.sealed[0]!)) {
        await delay(SAFE_CHECK_MS, this.#context.timers, signal);
      } else {
        const { baseOffset, endOffset, lastEpoch } = tables.sealed[0]!;
        const range = {
          topicId: this.#context.topicId,
          seed: tables.seed,
          baseOffset,
          endOffset,
          lastEpoch,
          level: 0,
        };
        tables.flushed(
          await flushes.run(
            () => this.#write(range, memtableSource(tables.sealed[0]!), signal),
            signal,
          ),
        );
        this.wake();
      }
    }
  }

  async #merge(
    tables: KeyTables,
    signal: AbortSignal,
    permits: Semaphore,
    isOwn: (level: number) => boolean,
  ): Promise<void> {
    const due = () => mergeable(tables.files.filter(({ footer }) => isOwn(footer.level)));
    while (!signal.aborted) {
      if (due() === undefined) await this.#sleep();
      else await permits.run(() => this.#mergeFiles(tables, due(), signal), signal);
    }
  }

  /** @param parts undefined if retention has removed one during the wait for a permit */
  async #mergeFiles(
    tables: KeyTables,
    parts: readonly KeyFile[] | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    if (parts === undefined) return;
    const log = this.#log;
    for (const part of parts) this.#inUse.add(part);
    const { baseOffset, level } = parts[0]!.footer;
    const { topicId, seed, endOffset, lastEpoch } = parts.at(-1)!.footer;
    const range = { topicId, seed, baseOffset, endOffset, lastEpoch, level: level + 1 };
    const isTable = log.config.keyIndex === 'table';
    // A table takes no transactions, so its newest entry always counts.
    const compacted = {
      from: baseOffset,
      to: isTable ? 0 : Math.min(endOffset, log.compactedTo),
    };
    const source = new MergeSource(parts, {
      isRemoved: await findRemovedBatches(log, compacted, this.#context.timers, signal),
      from: log.logStartOffset,
      idsFrom: log.compactedTo,
      newestOnlyBefore: isTable ? Number.POSITIVE_INFINITY : compacted.to,
    });
    try {
      tables.merged(parts, await this.#write(range, source, signal));
    } catch (error) {
      if (error instanceof CorruptError) await tables.findDamage(parts);
      throw error;
    }
    this.wake();
    await closeAll(parts);
    for (const { path } of parts) await this.#context.files.removeFile(path);
  }

  /** Removes the files whose records retention has deleted. */
  async #expire(tables: KeyTables, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const [oldest] = tables.files;
      if (
        oldest === undefined ||
        oldest.footer.endOffset > this.#log.logStartOffset ||
        this.#inUse.has(oldest)
      ) {
        await this.#sleep();
        continue;
      }
      tables.files = tables.files.slice(1);
      this.#memory.chargeAll();
      await oldest.close();
      await this.#context.files.removeFile(oldest.path);
    }
  }

  #write(range: KeyFileRange, source: SortedSource, signal: AbortSignal): Promise<KeyFile> {
    const maxFilterBytes = FILTER_SHARE * this.#context.budget.offHeap.limitBytes;
    return writeKeyFile({ ...this.#context, signal, maxFilterBytes }, range, source);
  }

  #isSafe({ endOffset }: Memtable): boolean {
    return endOffset <= Math.min(this.#log.highWatermark, this.#log.durableOffset);
  }

  /** Whether the tables take no batch before their oldest memtable is a file. */
  #mustWait({ sealed }: KeyTables): boolean {
    if (sealed.length === 0) return false;
    return sealed.length >= MAX_SEALED || (this.#memory.isOverrun && this.#isSafe(sealed[0]!));
  }

  #sleep(): Promise<void> {
    return new Promise((resolve) => this.#wakers.push(resolve));
  }

  /** Charges the tables, and lets the work in the background look for something to do. */
  wake(): void {
    this.#memory.chargeAll();
    for (const wake of this.#wakers.splice(0)) wake();
  }
}

/** The reason for a reload that is not a failure. */
const RELOAD = Symbol('reload');

/** The oldest files that follow each other and have one level. */
function mergeable(files: readonly KeyFile[]): KeyFile[] | undefined {
  for (let at = 0; at + MERGE_WIDTH <= files.length; at++) {
    const parts = files.slice(at, at + MERGE_WIDTH);
    const follows = ({ footer }: KeyFile, index: number): boolean =>
      footer.level === parts[index]!.footer.level &&
      footer.baseOffset === parts[index]!.footer.endOffset;
    if (parts.slice(1).every(follows)) return parts;
  }
  return undefined;
}
