import {
  type Clock,
  FileError,
  type FileSystem,
  type Timer,
  type Timers,
} from '../../../base/env/ports.ts';
import type { Counter, Metrics } from '../../../base/telemetry/metrics.ts';
import { BadSectorError, ReadRetries } from '../disk/bad-sectors.ts';
import { SegmentInspection } from '../format/segment-inspection.ts';
import type { LogReports } from '../log-reports.ts';
import type { ScrubTarget } from './scrub-target.ts';

/** A log that the scrubber checks. */
export interface Scrubbable {
  scrubTargets(): readonly ScrubTarget[];
}

export interface ScrubberSettings {
  /** The time from the start of one pass to the start of the next. */
  readonly intervalMs: number;
  /** The highest read rate; above 0. */
  readonly bytesPerSecond: number;
}

export interface ScrubberPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly files: FileSystem;
  readonly metrics: Metrics;
}

/** The first pass waits this long, as a broker has more urgent work after its start. */
const FIRST_PASS_MS = 60_000;
/**
 * The scrubber yields to the event loop after this many logs (a few ms). A log without segments
 * never yields by itself.
 */
const LOOKS_PER_TURN = 2_000;
/** The size of one read, small enough not to delay other reads for long. */
const CHUNK_BYTES = 256 * 1024;

/**
 * Reads all durable bytes again and again, slowly, and reports damage. Without it, bit rot in
 * records that no client reads would be found only when the last good copy has rotted too. It
 * changes nothing. It does one read at a time and pauses after each to keep the rate.
 */
export class Scrubber {
  readonly #settings: ScrubberSettings;
  readonly #ports: ScrubberPorts;
  readonly #reports: LogReports;
  readonly #logs: () => Iterable<Scrubbable>;
  readonly #scrubbedBytes: Counter;
  readonly #passes: Counter;
  #running: Promise<void> = Promise.resolve();
  #isStopped = false;
  #timer: Timer | null = null;
  #wake: () => void = () => {};

  /** @param logs returns the logs that exist at the moment */
  constructor(
    settings: ScrubberSettings,
    ports: ScrubberPorts,
    reports: LogReports,
    logs: () => Iterable<Scrubbable>,
  ) {
    this.#settings = settings;
    this.#ports = ports;
    this.#reports = reports;
    this.#logs = logs;
    const { metrics } = ports;
    this.#scrubbedBytes = metrics
      .counter('varve_log_scrubbed_bytes_total', 'Bytes of segments that the scrubber has checked.')
      .labels();
    this.#passes = metrics
      .counter('varve_log_scrub_passes_total', 'How often the scrubber has been through all logs.')
      .labels();
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Resolves when nothing is read any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#wake();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock } = this.#ports;
    const { intervalMs } = this.#settings;
    await this.#pause(Math.min(intervalMs, FIRST_PASS_MS));
    while (!this.#isStopped) {
      const beganMs = clock.monotonicMs();
      const bytes = await this.#pass();
      if (this.#isStopped) return;
      this.#passes.add(1);
      const ms = clock.monotonicMs() - beganMs;
      this.#reports.info({ bytes, ms }, 'scrubbed all logs');
      await this.#pause(Math.max(1, intervalMs - ms));
    }
  }

  /** Reads all logs once and returns the number of bytes. */
  async #pass(): Promise<number> {
    const logs = [...this.#logs()];
    // Each pass begins with a different log, so that all are reached even if the broker restarts
    // often.
    const first = logs.length === 0 ? 0 : this.#ports.clock.wallMs() % logs.length;
    let bytes = 0;
    for (let at = 0; at < logs.length; at++) {
      if ((at + 1) % LOOKS_PER_TURN === 0) await this.#pause(0);
      for (const target of logs[(first + at) % logs.length]!.scrubTargets()) {
        if (this.#isStopped) return bytes;
        bytes += await this.#scrub(target);
      }
    }
    return bytes;
  }

  async #scrub(target: ScrubTarget): Promise<number> {
    const { path, isCurrent } = target;
    try {
      // No client waits for these reads, so a file that was bad before gets all retries again.
      const file = new ReadRetries(this.#ports.timers).wrap(
        await this.#ports.files.open(path, 'read'),
      );
      try {
        return await this.#walk(target, new SegmentInspection(file, target.range, CHUNK_BYTES));
      } finally {
        await file.close();
      }
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      if (!isCurrent()) return 0;
      this.#reports.error({ file: path, err: error }, 'cannot scrub a segment');
      if (error.code === 'ENOENT' || error instanceof BadSectorError) target.damaged();
      return 0;
    }
  }

  async #walk(target: ScrubTarget, inspection: SegmentInspection): Promise<number> {
    const { path, range, isCurrent } = target;
    let position = range.from;
    let told = 0;
    let hasMore = true;
    while (hasMore) {
      hasMore = await inspection.fill();
      while (hasMore && inspection.next() !== null);
      // Other bytes may have replaced these during the read.
      if (this.#isStopped || !isCurrent()) break;
      for (; told < inspection.damages.length; told++) {
        this.#reports.damaged(path, inspection.damages[told]!, 'scrub');
        target.damaged();
      }
      const bytes = inspection.position - position;
      position = inspection.position;
      this.#scrubbedBytes.add(bytes);
      if (bytes > 0) await this.#pause((bytes * 1000) / this.#settings.bytesPerSecond);
    }
    return position - range.from;
  }

  async #pause(ms: number): Promise<void> {
    if (this.#isStopped) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    this.#timer = this.#ports.timers.after(Math.ceil(ms), resolve);
    await promise;
  }
}
