import { CorruptError } from '../../codec/reader.ts';
import { type Clock, FileError, type Random, type Timer, type Timers } from '../../env/ports.ts';
import { partitionName, type TopicPartition } from '../../model/ids.ts';
import type { Counter, Metrics } from '../../telemetry/metrics.ts';
import { LogCorruptError, StorageError } from '../disk/disk-health.ts';
import type { LogConfig } from '../log-config.ts';
import type { LogReporter } from '../log-reporter.ts';
import { hasClockJumped } from '../write/retention.ts';
import { type CleaningContext, type CompactionResult, NoSpaceError } from './compaction-pass.ts';
import type { DirtyPart } from './dirty-part.ts';

/** A log that the cleaner compacts. */
export interface Cleanable {
  readonly topicPartition: TopicPartition;
  dirtyPart(nowMs: number): Promise<DirtyPart | null>;
  compact(dirty: DirtyPart, context: CleaningContext): Promise<CompactionResult>;
}

export interface CleanerPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly metrics: Metrics;
}

/** The cleaner skips a log for this long after its compaction has failed. */
const FAILED_MS = 10 * 60_000;
/** The same if the disk had no space for it. Other logs may make that space meanwhile. */
const NO_SPACE_MS = 60_000;
/**
 * This many checks take a few milliseconds. The check of a log that is not compacted never yields
 * by itself.
 */
const LOOKS_PER_TURN = 2_000;

type CleanerSettings = Pick<
  LogConfig,
  'cleanerBackoffMs' | 'cleanerBytesPerSecond' | 'cleanerDedupeBufferBytes'
>;

/**
 * Compacts the logs of a data directory, one at a time: always the one with the highest dirty ratio
 * among those that are due (Kafka's LogCleaner). It pauses after each read to keep its rate.
 */
export class LogCleaner<Log extends Cleanable> {
  readonly #settings: CleanerSettings;
  readonly #ports: CleanerPorts;
  readonly #reporter: LogReporter;
  readonly #logs: () => Iterable<Log>;
  readonly #passes: Counter;
  readonly #readBytes: Counter;
  readonly #writtenBytes: Counter;
  /** When a log that could not be compacted may be tried again. */
  readonly #failedUntil = new WeakMap<Log, number>();
  #maxDirtyRatio = 0;
  #lastLook: { readonly wallMs: number; readonly monotonicMs: number };
  #running: Promise<void> = Promise.resolve();
  #isStopped = false;
  #timer: Timer | null = null;
  #wake: () => void = () => {};

  /** @param logs returns the logs that exist; none while the data directory is out of service */
  constructor(
    settings: CleanerSettings,
    ports: CleanerPorts,
    reporter: LogReporter,
    logs: () => Iterable<Log>,
  ) {
    this.#settings = settings;
    this.#ports = ports;
    this.#reporter = reporter;
    this.#logs = logs;
    this.#lastLook = this.#now();
    const { metrics } = ports;
    const counter = (name: string, help: string): Counter => metrics.counter(name, help).labels();
    this.#passes = counter('varve_log_cleaner_passes_total', 'How often a log was compacted.');
    this.#readBytes = counter('varve_log_cleaner_read_bytes_total', 'Bytes read by compaction.');
    this.#writtenBytes = counter(
      'varve_log_cleaner_written_bytes_total',
      'Bytes that compaction wrote into new segments.',
    );
    const ratio = metrics
      .gauge(
        'varve_log_cleaner_max_dirty_ratio',
        'The highest share of a compacted log that was not compacted yet, at the last look.',
      )
      .labels();
    metrics.beforeExpose(() => ratio.set(this.#maxDirtyRatio));
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Resolves when no log is being compacted any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#wake();
    await this.#running;
  }

  async #run(): Promise<void> {
    let isBusy = false;
    while (!this.#isStopped) {
      if (!isBusy) await this.#pause(this.#settings.cleanerBackoffMs);
      isBusy = await this.#cleanDirtiest();
    }
  }

  /** Returns whether a log was compacted, and there may be more to do at once. */
  async #cleanDirtiest(): Promise<boolean> {
    const now = this.#now();
    const elapsed = {
      wallMs: now.wallMs - this.#lastLook.wallMs,
      monotonicMs: now.monotonicMs - this.#lastLook.monotonicMs,
    };
    this.#lastLook = now;
    const found = await this.#findDirtiest(now.wallMs);
    if (found === null || this.#isStopped) return false;
    const { log, dirty } = found;
    const { cleanerDedupeBufferBytes: maxMapBytes, cleanerBytesPerSecond } = this.#settings;
    const { random } = this.#ports;
    const partition = partitionName(log.topicPartition);
    let isDone = false;
    await this.#attempt(log, async () => {
      const result = await log.compact(dirty, {
        nowMs: hasClockJumped(elapsed) ? -1 : now.wallMs,
        maxMapBytes,
        seed: [random.uint32(), random.uint32()],
        isStopped: () => this.#isStopped,
        pace: (bytes) => this.#pause((bytes * 1000) / cleanerBytesPerSecond),
      });
      ({ isDone } = result);
      if (isDone) this.#passes.add(1);
      this.#readBytes.add(result.readBytes);
      this.#writtenBytes.add(result.writtenBytes);
      this.#reporter.debug(
        { partition, ...dirty, ...result },
        isDone ? 'compacted a log' : 'stopped compacting a log',
      );
    });
    return isDone;
  }

  async #findDirtiest(
    wallMs: number,
  ): Promise<{ readonly log: Log; readonly dirty: DirtyPart } | null> {
    let dirtiest: { readonly log: Log; readonly dirty: DirtyPart } | null = null;
    let maxDirtyRatio = 0;
    for (const [at, log] of [...this.#logs()].entries()) {
      if ((at + 1) % LOOKS_PER_TURN === 0) await this.#pause(0);
      if (this.#isStopped) return null;
      const { monotonicMs } = this.#now();
      if ((this.#failedUntil.get(log) ?? 0) > monotonicMs) continue;
      await this.#attempt(log, async () => {
        const dirty = await log.dirtyPart(wallMs);
        if (dirty === null) return;
        maxDirtyRatio = Math.max(maxDirtyRatio, dirty.dirtyRatio);
        const isDirtier = dirty.dirtyRatio > (dirtiest?.dirty.dirtyRatio ?? -1);
        if (dirty.isDue && isDirtier) dirtiest = { log, dirty };
      });
    }
    this.#maxDirtyRatio = maxDirtyRatio;
    return dirtiest;
  }

  /** Leaves a log that cannot be read as it is. */
  async #attempt(log: Log, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (err) {
      const partition = partitionName(log.topicPartition);
      if (err instanceof NoSpaceError) {
        this.#failedUntil.set(log, this.#now().monotonicMs + NO_SPACE_MS);
        this.#reporter.warn(
          { partition },
          'the disk has no space to compact a log; what was erased or deleted stays until it has',
        );
        return;
      }
      const isKnown = err instanceof CorruptError || err instanceof LogCorruptError;
      // The data directory is out of service, which was reported.
      if (err instanceof StorageError) return;
      if (!isKnown && !(err instanceof FileError)) throw err;
      this.#failedUntil.set(log, this.#now().monotonicMs + FAILED_MS);
      this.#reporter.error({ partition, err }, 'a log cannot be compacted, all of it stays');
    }
  }

  #now(): { readonly wallMs: number; readonly monotonicMs: number } {
    const { clock } = this.#ports;
    return { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
  }

  async #pause(ms: number): Promise<void> {
    if (this.#isStopped) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    this.#timer = this.#ports.timers.after(Math.ceil(ms), resolve);
    await promise;
  }
}
