import { ByteWriter } from '../../../base/codec/writer.ts';
import { forEachLimited } from '../../../base/env/concurrency.ts';
import { FileError, type FileSystem, type Timer, type Timers } from '../../../base/env/ports.ts';
import type { DiskHealth } from '../disk/disk-health.ts';
import type { StallWatch } from '../disk/stall-watch.ts';
import { entryBytes, type JournalEntry, type JournalPoint } from '../format/journal-format.ts';
import { JournalPart } from './journal-part.ts';

/** A log that can commit its bytes to the journal before they are in its own files. */
export interface JournalUser {
  /** Writes and fsyncs to the log's own files the bytes that only the journal has. */
  settleJournal(): Promise<void>;
}

export interface CommitJournalSettings {
  readonly directory: string;
  /** The size limit of both parts together. */
  readonly maxBytes: number;
}

export interface CommitJournalDeps {
  readonly files: FileSystem;
  readonly timers: Timers;
  readonly health: DiskHealth;
  readonly stalls: StallWatch;
}

export interface JournalEvents {
  /** Called after each commit, when `point` has moved. */
  onCommit(): void;
  /** Resolves when `point` is durable. A start then knows which parts there must be. */
  savePoint(): Promise<void>;
  /**
   * Called when the disk gets too small for the journal, and when it clearly has capacity again.
   */
  onShortDisk(isShort: boolean): void;
}

/** The entries of the next frame. `done` resolves when they are durable. */
interface Round {
  readonly entries: JournalEntry[];
  readonly owners: JournalUser[];
  readonly callbacks: (() => void)[];
  bytes: number;
  readonly done: Promise<void>;
}

/** A part, with the logs that have entries in it. */
interface UsedPart {
  readonly part: JournalPart;
  readonly owners: Set<JournalUser>;
  /** The checkpoints name it. False once its logs have its bytes in their own files. */
  isNeeded: boolean;
  /** Whether the part counts as full. */
  isOld: boolean;
}

/**
 * A part is full with this much for each of its logs. Few logs settle quickly, and a start replays
 * less.
 */
const PART_BYTES_PER_LOG = 2 * 1024 * 1024;
/** A part with an older frame is replaced: it may have records that their logs have deleted. */
const OLDEST_MS = 5 * 60_000;
/** A frame of this size takes no more entries. They are small, so few frames exceed it by much. */
const FRAME_BYTES = 4 * 1024 * 1024;
/** How many logs fsync their files at a time. Their fsyncs compete with the journal's. */
const SETTLED_AT_A_TIME = 2;

/**
 * Commits the small writes of all logs with one durable write. An fsync for each of their files
 * would take the disk many times as long. The files of the logs get the bytes later.
 *
 * The journal has at most two parts. When one is full, the journal makes the next one and names it
 * in the checkpoints, while commits go on. The logs with entries in the full part then write and
 * fsync their own files, and the part is removed. If both parts together reach the size limit
 * before that is done, the journal has no space, and logs write to their files directly.
 */
export class CommitJournal {
  readonly #settings: CommitJournalSettings;
  readonly #files: FileSystem;
  readonly #timers: Timers;
  readonly #health: DiskHealth;
  readonly #events: JournalEvents;
  readonly #stalls: StallWatch;
  #nextNumber = 1;
  /** The parts that have a file, oldest first. */
  #parts: readonly UsedPart[] = [];
  /** The part that takes new frames. */
  #current: UsedPart | null = null;
  /** Runs while a part is being replaced. */
  #rotation: Promise<void> | null = null;
  /** The frames that wait to be written, in order. New entries go into the last one. */
  readonly #rounds: Round[] = [];
  #waitingBytes = 0;
  /** Resolves after the last of `#rounds`, also if that fails. */
  #running: Promise<void> = Promise.resolve();
  readonly #frame = new ByteWriter();
  #ageTimer: Timer | null = null;
  #fitsDisk = true;
  #isReportedShort = false;
  #isStopped = false;

  constructor(settings: CommitJournalSettings, deps: CommitJournalDeps, events: JournalEvents) {
    this.#settings = settings;
    this.#files = deps.files;
    this.#timers = deps.timers;
    this.#health = deps.health;
    this.#events = events;
    this.#stalls = deps.stalls;
  }

  /** False if logs should write to their files instead. */
  get hasCapacity(): boolean {
    return this.#fitsDisk && this.heldBytes + this.#waitingBytes < this.#settings.maxBytes;
  }

  /** The most bytes that the logs may still have to write to their files. */
  get heldBytes(): number {
    let bytes = 0;
    for (const { part } of this.#parts) bytes += part.position;
    return bytes;
  }

  /** Everything before this point is durable. */
  get point(): JournalPoint {
    const needed = this.#parts.filter(({ isNeeded }) => isNeeded).map(({ part }) => part);
    const newest = needed.findLast(({ position }) => position > 0);
    return {
      part: newest?.number ?? this.#nextNumber - 1,
      position: newest?.position ?? 0,
      parts: needed.map(({ number }) => number),
    };
  }

  /** Sets the number of the first part. It must be higher than that of any earlier part. */
  begin(number: number): void {
    this.#nextNumber = number;
  }

  /**
   * Calls `onDurable` and resolves when the entry is durable. Its bytes must not change before
   * that. A failure takes the directory out of service, so the caller need not wait for it.
   */
  // Hot path: called once for each log and commit. The entries of a frame share one promise.
  append(owner: JournalUser, entry: JournalEntry, onDurable?: () => void): Promise<void> {
    const open = this.#rounds.at(-1);
    const round = open === undefined || open.bytes >= FRAME_BYTES ? this.#newRound() : open;
    const bytes = entryBytes(entry);
    round.entries.push(entry);
    round.owners.push(owner);
    if (onDurable !== undefined) round.callbacks.push(onDurable);
    round.bytes += bytes;
    this.#waitingBytes += bytes;
    return round.done;
  }

  /**
   * Tells how much space the disk has for records. The journal needs its size twice, as the files of
   * the logs get the same bytes. With less it takes no commits and frees its space, so that it never
   * is the reason for a full disk.
   */
  fitInto(spareBytes: number): void {
    this.#fitsDisk = spareBytes >= 2 * this.#settings.maxBytes;
    // A failure of the disk was reported.
    if (!this.#fitsDisk) this.release().catch(() => {});
    // The space that the journal frees must not count as the end of the shortage.
    const isShort = spareBytes < (this.#isReportedShort ? 3 : 2) * this.#settings.maxBytes;
    if (isShort === this.#isReportedShort) return;
    this.#isReportedShort = isShort;
    this.#events.onShortDisk(isShort);
  }

  /** Whether the journal has durable entries of this log. */
  holds(owner: JournalUser): boolean {
    return this.#parts.some(({ owners }) => owners.has(owner));
  }

  /**
   * Resolves when the parts that have entries of this log, or of any, at the call are removed,
   * whether they are full or not. Rejects if a failure of the disk has kept them.
   */
  async release(owner?: JournalUser): Promise<void> {
    const used = this.#parts.findLast(({ owners }) =>
      owner === undefined ? owners.size > 0 : owners.has(owner),
    );
    if (used === undefined) return;
    used.isOld = true;
    this.#rotateIfFull();
    // The end of a rotation begins the next one.
    while (this.#rotation !== null && this.#parts.includes(used)) await this.#rotation;
    if (this.#health.failure !== null && this.#parts.includes(used)) throw this.#health.failure;
  }

  /** Removes the journal at a clean stop, when the files of the logs hold everything. */
  async clear(): Promise<void> {
    await this.#stop();
    for (const used of this.#parts) await this.#health.guard(() => this.#remove(used));
  }

  /** Closes the files without writing, after the running work has ended. */
  async abandon(): Promise<void> {
    await this.#stop();
    for (const { part } of this.#parts) await part.file.close();
  }

  async #stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
    await this.#rotation;
    this.#ageTimer?.cancel();
  }

  #newRound(): Round {
    // All that is appended until the frame before is durable shares this frame.
    const done = this.#betweenFrames(() => this.#commit());
    const round = { entries: [], owners: [], callbacks: [], bytes: 0, done };
    this.#rounds.push(round);
    return round;
  }

  #betweenFrames(work: () => Promise<void>): Promise<void> {
    const done = this.#running.then(() => this.#health.guard(work));
    // The data directory is out of service, which was reported.
    this.#running = done.catch(() => {});
    return done;
  }

  async #commit(): Promise<void> {
    const endWatch = this.#stalls.begin();
    try {
      // Only the first commit of a process waits for its part.
      const used = this.#current ?? this.#use(await this.#newPart());
      const { entries, owners, callbacks, bytes } = this.#rounds.shift()!;
      if (used.part.position === 0) this.#rotateWhenOld(used);
      await used.part.write(entries, this.#frame);
      for (const owner of owners) used.owners.add(owner);
      this.#waitingBytes -= bytes;
      this.#rotateIfFull();
      this.#events.onCommit();
      for (const onDurable of callbacks) onDurable();
    } finally {
      endWatch();
    }
  }

  /** The checkpoints name a part before it gets a frame, so that a start notices its loss. */
  async #newPart(): Promise<UsedPart> {
    const { directory, maxBytes } = this.#settings;
    const part = await JournalPart.make(this.#files, directory, this.#nextNumber++, maxBytes / 2);
    const used = { part, owners: new Set<JournalUser>(), isNeeded: true, isOld: false };
    this.#parts = [...this.#parts, used];
    await this.#events.savePoint();
    return used;
  }

  /** Runs only between two frames, as the new part continues the checksums of the one before. */
  #use(next: UsedPart): UsedPart {
    next.part.chain = this.#current?.part.chain ?? 0;
    this.#current = next;
    return next;
  }

  #rotateWhenOld(used: UsedPart): void {
    this.#ageTimer?.cancel();
    this.#ageTimer = this.#timers.after(OLDEST_MS, () => {
      used.isOld = true;
      this.#rotateIfFull();
    });
  }

  #rotateIfFull(): void {
    const used = this.#current;
    if (used === null || this.#rotation !== null) return;
    if (this.#isStopped || this.#health.failure !== null) return;
    const fullBytes = Math.min(this.#settings.maxBytes / 2, used.owners.size * PART_BYTES_PER_LOG);
    if (used.owners.size === 0 || (!used.isOld && used.part.position < fullBytes)) return;
    this.#rotation = this.#health
      .guard(() => this.#replace(used))
      .catch(() => {
        // The data directory is out of service, which was reported. The parts stay.
      })
      .then(() => {
        this.#rotation = null;
        this.#rotateIfFull();
      });
  }

  async #replace(full: UsedPart): Promise<void> {
    const next = await this.#newPart();
    await this.#betweenFrames(async () => void this.#use(next));
    await forEachLimited(full.owners, SETTLED_AT_A_TIME, (owner) => owner.settleJournal());
    await this.#remove(full);
  }

  /**
   * Removes a part durably. If a power cut brought it back without the next part, the void entries
   * there would be missing, and its stale writes would count again. After an orderly stop, it would
   * also bring back records that were purged.
   */
  async #remove(used: UsedPart): Promise<void> {
    const { file } = used.part;
    used.isNeeded = false;
    await this.#events.savePoint();
    await file.close();
    try {
      await this.#files.removeFile(file.path);
    } catch (error) {
      // Someone else has removed it. The files of the logs have its bytes by now.
      if (!(error instanceof FileError && error.code === 'ENOENT')) throw error;
    }
    await this.#files.syncDirectory(this.#settings.directory);
    this.#parts = this.#parts.filter((each) => each !== used);
  }
}
