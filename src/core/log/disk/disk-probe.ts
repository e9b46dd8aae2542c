import { type Clock, type File, FileError, type FileSystem } from '../../../base/env/ports.ts';
import { type DiskReport, diskSizeOf } from '../../../base/model/disk-report.ts';
import { PROBE_FILE } from '../format/file-names.ts';
import type { LogReporter } from '../log-reporter.ts';
import type { DiskSpace } from './disk-space.ts';

const INTERVAL_MS = 1_000;
/** The latency is the median over this many intervals. */
const SAMPLES = 5;
/** A whole block, so that the file system need not read it first. */
const BLOCK = new Uint8Array(4096);

export interface DiskProbeDependencies {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly reporter: Pick<LogReporter, 'warn'>;
  readonly space: Pick<DiskSpace, 'refresh' | 'isShort' | 'missingBytes' | 'usable'>;
}

/**
 * Measures a disk by overwriting one block durably, about once a second. Unlike the commits of
 * logs, that write is the same on all brokers, whether they lead, follow or idle.
 */
export class DiskProbe {
  readonly #path: string;
  readonly #dependencies: DiskProbeDependencies;
  #file: File | undefined;
  /** The latency in each of the latest intervals, oldest first. */
  #samplesMs: readonly number[] = [];
  #beganMs = Number.NEGATIVE_INFINITY;
  #running: Promise<void> | undefined;
  #failuresInARow = 0;
  #isClosed = false;

  constructor(directory: string, dependencies: DiskProbeDependencies) {
    this.#path = `${directory}/${PROBE_FILE}`;
    this.#dependencies = dependencies;
  }

  /** 0 before the first probe. A probe that hangs counts with its time so far. */
  get latencyMs(): number {
    const runningMs = this.#running === undefined ? 0 : this.#elapsedMs;
    const samples = runningMs < INTERVAL_MS ? this.#samplesMs : this.#withSample(runningMs);
    return samples.toSorted((a, b) => a - b)[samples.length >> 1] ?? 0;
  }

  /** Whether the disk refuses every write, as after it was remounted read-only. */
  get isFailing(): boolean {
    return this.#failuresInARow >= SAMPLES;
  }

  /** The latest results, if there are any yet. Begins the next probe if one is due. */
  report(): DiskReport | undefined {
    const { clock, space } = this.#dependencies;
    if (this.#running === undefined && this.#elapsedMs >= INTERVAL_MS && !this.#isClosed) {
      this.#beganMs = clock.monotonicMs();
      void space.refresh();
      this.#running = this.#probe().finally(() => {
        this.#running = undefined;
      });
    }
    if (this.#samplesMs.length === 0) return undefined;
    const latencyMs = Math.round(this.latencyMs);
    return {
      latencyMs,
      isFull: space.isShort,
      hasSpace: space.missingBytes === 0,
      ...diskSizeOf(space.usable),
    };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#running;
    await this.#file?.close().catch(() => {});
  }

  get #elapsedMs(): number {
    return this.#dependencies.clock.monotonicMs() - this.#beganMs;
  }

  /** A long probe counts for each interval that it covers, or a slower disk would show later. */
  #withSample(ms: number): readonly number[] {
    const length = Math.min(SAMPLES, Math.max(1, Math.floor(ms / INTERVAL_MS)));
    return [...this.#samplesMs, ...Array.from({ length }, () => ms)].slice(-SAMPLES);
  }

  async #probe(): Promise<void> {
    const { files, reporter } = this.#dependencies;
    let queuedMs = 0;
    try {
      this.#file ??= await files.open(this.#path, 'write-through');
      // This call needs no disk. It shows the wait for a thread and for the event loop, which must
      // not make the disk of a busy node look slow.
      const baseline = this.#file.size().then(() => {
        queuedMs = this.#elapsedMs;
      });
      await Promise.all([baseline, this.#file.write(0, [BLOCK])]);
      this.#failuresInARow = 0;
    } catch (err) {
      if (!(err instanceof FileError)) throw err;
      // The file holds no data, so the directory stays in service, and reports that it is full.
      if (this.#failuresInARow++ === 0)
        reporter.warn({ err }, 'cannot measure the latency of the disk');
    }
    this.#samplesMs = this.#withSample(this.#elapsedMs - queuedMs);
  }
}
