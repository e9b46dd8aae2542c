import { CorruptError } from '../../../base/codec/reader.ts';
import { delay } from '../../../base/env/abortable.ts';
import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import { type Clock, FileError, type Random, type Timers } from '../../../base/env/ports.ts';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import type { Counter, Metrics } from '../../../base/telemetry/metrics.ts';
import { LogCorruptError, StorageError } from '../disk/disk-health.ts';
import type { LogConfig } from '../log-config.ts';
import type { LogReporter } from '../log-reporter.ts';
import type { TopicLogConfig } from '../topic-config.ts';
import { hasClockJumped } from '../write/retention.ts';
import {
  type CleaningContext,
  type CompactionResult,
  NoSpaceError,
  type RecordSearch,
} from './compaction-pass.ts';
import type { DirtyPart } from './dirty-part.ts';

/** A log that the cleaner compacts. */
export interface Cleanable {
  readonly topicPartition: TopicPartition;
  readonly config: Pick<TopicLogConfig, 'keyIndex'>;
  dirtyPart(nowMs: number, heldFrom?: number): Promise<DirtyPart | null>;
  compact(dirty: DirtyPart, context: CleaningContext): Promise<CompactionResult>;
  removeRecords(find: RecordSearch, context: CleaningContext): Promise<boolean>;
}

export interface CleanerPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly metrics: Metrics;
  /** The time up to which ages count; `null` while it is unknown. */
  confirmedMs(): number | null;
}

/** The cleaner skips a log for this long after its compaction has failed. */
const FAILED_MS = 10 * 60_000;
/** How long the cleaner skips a log that lacked disk space. Other logs may free space meanwhile. */
const NO_SPACE_MS = 60_000;
/**
 * The cleaner yields to the event loop after this many checks (a few ms). The check of a log that
 * is not compacted never yields by itself.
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
  readonly #heldFrom: (log: Log) => number | undefined;
  readonly #passes: Counter;
  readonly #readBytes: Counter;
  readonly #writtenBytes: Counter;
  /** When a log that could not be compacted may be tried again. */
  readonly #failedUntil = new WeakMap<Log, number>();
  #maxDirtyRatio = 0;
  #lastLook: { readonly wallMs: number; readonly monotonicMs: number };
  readonly #task: PeriodicTask;
  readonly #stopping = new AbortController();
  /** The passes under way. A log has one at a time. */
  readonly #underWay = new Map<Log, Promise<void>>();

  /** @param logs returns the logs that exist; none while the data directory is out of service */
  constructor(
    settings: CleanerSettings,
    ports: CleanerPorts,
    reporter: LogReporter,
    logs: () => Iterable<Log>,
    heldFrom: (log: Log) => number | undefined = () => undefined,
  ) {
    this.#heldFrom = heldFrom;
    this.#settings = settings;
    this.#ports = ports;
    this.#reporter = reporter;
    this.#logs = logs;
    this.#lastLook = this.#now();
    this.#task = new PeriodicTask(ports, {
      name: 'compact logs',
      intervalMs: this.backoffMs,
      run: () => this.#run(),
      firesOnSkip: true,
      signal: this.#stopping.signal,
    });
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
    this.#task.start();
  }

  /** Resolves when no log is being compacted any more. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#task.whenIdle();
    await Promise.allSettled(this.#underWay.values());
  }

  /** How long the cleaner rests when it has found nothing to do. */
  get backoffMs(): number {
    return this.#settings.cleanerBackoffMs;
  }

  /** Waits for as long as this many bytes take at the cleaner's rate. */
  pace(bytes: number): Promise<void> {
    return this.#pause((bytes * 1000) / this.#settings.cleanerBytesPerSecond);
  }

  /**
   * See `Log.removeRecords`. It runs beside the compaction of another log, which may take hours.
   */
  async removeRecords(log: Log, find: RecordSearch): Promise<boolean> {
    let isDone = false;
    await this.#pass(log, -1, async (context) => {
      isDone = await log.removeRecords(find, context);
    });
    return isDone;
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** Does nothing while the log has another pass. */
  async #pass(
    log: Log,
    nowMs: number,
    work: (context: CleaningContext) => Promise<void>,
  ): Promise<void> {
    if (this.#isStopped || this.#underWay.has(log)) return;
    const { cleanerDedupeBufferBytes: maxMapBytes } = this.#settings;
    const { random } = this.#ports;
    const context: CleaningContext = {
      nowMs,
      maxMapBytes,
      seed: [random.uint32(), random.uint32()],
      isStopped: () => this.#isStopped,
      pace: (bytes) => this.pace(bytes),
    };
    const pass = this.#attempt(log, () => work(context));
    this.#underWay.set(log, pass);
    await pass.finally(() => this.#underWay.delete(log));
  }

  async #run(): Promise<void> {
    let isBusy = true;
    while (isBusy && !this.#isStopped) isBusy = await this.#cleanDirtiest();
  }

  /** Returns whether a log was compacted, and there may be more to do at once. */
  async #cleanDirtiest(): Promise<boolean> {
    const now = this.#now();
    const elapsed = {
      wallMs: now.wallMs - this.#lastLook.wallMs,
      monotonicMs: now.monotonicMs - this.#lastLook.monotonicMs,
    };
    this.#lastLook = now;
    const confirmedMs = this.#ports.confirmedMs() ?? -1;
    const found = await this.#findDirtiest(confirmedMs);
    if (found === null || this.#isStopped) return false;
    const { log, dirty } = found;
    const partition = partitionName(log.topicPartition);
    let isDone = false;
    const hasJumped = this.#ports.clock.test === undefined && hasClockJumped(elapsed);
    const isHeld = (this.#heldFrom(log) ?? dirty.endOffset) < dirty.endOffset;
    await this.#pass(log, hasJumped || isHeld ? -1 : confirmedMs, async (context) => {
      const result = await log.compact(dirty, context);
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
        // The old values of a table have a deadline, so a hold keeps only its tombstones.
        const heldFrom = this.#heldFrom(log);
        const isTable = heldFrom !== undefined && log.config.keyIndex === 'table';
        const dirty = await log.dirtyPart(wallMs, isTable ? undefined : heldFrom);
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
    await delay(Math.ceil(ms), this.#ports.timers, this.#stopping.signal).catch(() => {});
  }
}
