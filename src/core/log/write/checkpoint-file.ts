import { CorruptError } from '../../../base/codec/reader.ts';
import type { FileSystem, Timer, Timers } from '../../../base/env/ports.ts';
import { replaceFile } from '../../../base/env/replace-file.ts';
import { replaceOrRepair } from '../../../base/model/damage-advice.ts';
import { type DiskHealth, StorageError } from '../disk/disk-health.ts';
import {
  type Checkpoints,
  decodeCheckpoints,
  encodeCheckpoints,
  type LogCheckpoint,
} from '../format/checkpoints.ts';
import { CHECKPOINT_FILE } from '../format/file-names.ts';
import { NO_JOURNAL } from '../format/journal-format.ts';
import { readIfThere } from '../segment/index-files.ts';
import { ArrivalsFile } from './arrivals-file.ts';

export interface CheckpointSource {
  /** Called before the timer writes the checkpoints. What it saves is then covered by them. */
  prepare(): Promise<void>;
  /** Whether `prepare` has work, also such as came up while it ran. */
  needsPreparing(): boolean;
  /** The current checkpoints. */
  collect(): Omit<Checkpoints, 'logs'> & { readonly logs: readonly LogCheckpoint[] };
}

export interface CheckpointFileSettings {
  readonly directory: string;
  /** The longest time until a change is written, in ms. */
  readonly intervalMs: number;
}

/**
 * Keeps `durable-marks` up to date. A change is written within the interval, or at once if
 * something must wait until it is durable. There is one write at a time; requests during a write
 * share the next one.
 */
export class CheckpointFile {
  readonly #settings: CheckpointFileSettings;
  readonly #files: FileSystem;
  readonly #timers: Timers;
  readonly #health: DiskHealth;
  readonly #source: CheckpointSource;
  readonly #arrivals: ArrivalsFile;
  #timer: Timer | null = null;
  /** The write that the timer started last. */
  #timedSave: Promise<void> = Promise.resolve();
  #isStopped = false;
  #running: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;

  constructor(
    settings: CheckpointFileSettings,
    ports: { readonly files: FileSystem; readonly timers: Timers },
    health: DiskHealth,
    source: CheckpointSource,
  ) {
    this.#settings = settings;
    this.#files = ports.files;
    this.#timers = ports.timers;
    this.#health = health;
    this.#source = source;
    this.#arrivals = new ArrivalsFile(ports.files, settings.directory);
  }

  /** Reports a changed checkpoint. It is durable within the interval. */
  changed(): void {
    if (this.#timer !== null || this.#isStopped) return;
    this.#timer = this.#timers.after(this.#settings.intervalMs, () => {
      this.#timedSave = this.#saveFromTimer();
    });
  }

  /** Resolves when the current checkpoints, or later ones, are durable. */
  save(): Promise<void> {
    // A running write may have collected its checkpoints before the change, so this waits for the
    // next one.
    this.#next ??= this.#running
      .catch(() => undefined)
      .then(() => {
        this.#next = null;
        this.#running = this.#write();
        return this.#running;
      });
    return this.#next;
  }

  /** Stops the timer and waits for its last write. `save` still writes. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#timedSave;
  }

  async #saveFromTimer(): Promise<void> {
    try {
      await this.#health.guard(() => this.#source.prepare());
      // Later changes may miss this write, so they may start the timer again.
      this.#timer = null;
      if (this.#source.needsPreparing()) this.changed();
      await this.save();
    } catch {
      // The data directory is out of service, which was reported.
    }
  }

  #write(): Promise<void> {
    const { directory } = this.#settings;
    return this.#health.guard(async () => {
      const { logs, journal, unsyncedTopics, cleanStop } = this.#source.collect();
      const bytes = encodeCheckpoints(logs, journal, unsyncedTopics, cleanStop);
      await this.#arrivals.save(logs);
      await replaceFile(this.#files, directory, CHECKPOINT_FILE, bytes);
    });
  }
}

/**
 * Reads the checkpoints of a data directory; empty if they were never written. Throws
 * `StorageError`.
 */
export async function readCheckpoints(files: FileSystem, directory: string): Promise<Checkpoints> {
  const path = `${directory}/${CHECKPOINT_FILE}`;
  const bytes = await readIfThere(files, path);
  if (bytes === undefined) return { logs: new Map(), journal: NO_JOURNAL, unsyncedTopics: [] };
  try {
    return decodeCheckpoints(bytes);
  } catch (cause) {
    if (!(cause instanceof CorruptError)) throw cause;
    throw new StorageError(
      `${path} is damaged (${cause.message}): it tells torn tails from lost records, and where logs start. ${replaceOrRepair(`remove ${CHECKPOINT_FILE}: each log then loses all from the first bad batch of its last segment on, and records that delete-records removed inside a segment come back`)}`,
      { cause },
    );
  }
}
