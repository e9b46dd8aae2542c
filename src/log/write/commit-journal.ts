import { ByteWriter } from '../../codec/writer.ts';
import { nextTurn } from '../../env/abortable.ts';
import type { Clock, File, FileSystem, Timer, Timers } from '../../env/ports.ts';
import { forEachLimited } from '../../env/serial-lane.ts';
import type { DiskHealth } from '../disk/disk-health.ts';
import { StallWatch } from '../disk/stall-watch.ts';
import { journalFile } from '../format/file-names.ts';
import {
  chainOfHeader,
  encodeEnd,
  encodeFrame,
  encodeJournalHeader,
  entryBytes,
  type JournalEntry,
  type JournalPoint,
} from '../format/journal-format.ts';

/** A log that can commit its bytes to the journal before they are in its own files. */
export interface JournalUser {
  /** Whether none of its bytes are only in the journal. */
  readonly isSettled: boolean;
  /** Writes and fsyncs to the log's own files the bytes that only the journal has. */
  settleJournal(): Promise<void>;
}

export interface CommitJournalSettings {
  readonly directory: string;
  /** The size limit of both parts together. */
  readonly maxBytes: number;
  /** Commits that take longer, in ms, are reported as stalls. */
  readonly stallMs: number;
}

export interface JournalEvents {
  /** Called after each commit, when `point` has moved. */
  onCommit(): void;
  /** Resolves when `point` is durable. A start then knows whether there must be a journal. */
  savePoint(): Promise<void>;
  onStall(stalledMs: number): void;
}

/** The entries of the next frame. `done` resolves when they are durable. */
interface Round {
  readonly entries: JournalEntry[];
  readonly owners: Set<JournalUser>;
  bytes: number;
  readonly done: Promise<void>;
}

interface Part {
  readonly number: number;
  readonly path: string;
  readonly file: File;
  /** It is written with the first frame. */
  readonly header: Uint8Array;
  readonly owners: Set<JournalUser>;
  /** The end of the last frame. */
  position: number;
  /** The size of the file, with its zeros. */
  size: number;
  chain: number;
  /** From its first frame until its logs have its bytes in their own files. */
  isNeeded: boolean;
  /** It counts as full. */
  isOld?: boolean;
}

/** A larger commit takes its time for its bytes, so it gains little by zeros or by the journal. */
export const SMALL_COMMIT_BYTES: number = 16 * 1024;
/** The most zeros that are written ahead at a time. The commit that writes them waits for them. */
const ZEROS_BYTES = 256 * 1024;
/**
 * A part is full with this much for each of its logs. Few logs settle quickly, and a start replays
 * less.
 */
const PART_BYTES_PER_LOG = 2 * 1024 * 1024;
/** A part that has had no commit for this long is removed, if no log needs it. */
const IDLE_MS = 5_000;
/** An older part is removed in any case: it may have records that their logs have deleted since. */
const OLDEST_MS = 5 * 60_000;
/** A frame of this size takes no more entries. They are small, so few frames exceed it by much. */
const FRAME_BYTES = 4 * 1024 * 1024;
/** How many logs write their files at a time. Their fsyncs compete with the journal's. */
const SETTLED_AT_A_TIME = 2;

/**
 * Commits small writes of many logs with one write and one fsync. An fsync for each of a thousand
 * files would take the disk many times as long. The bytes are written to the files of the logs
 * later, in larger pieces.
 *
 * A small commit overwrites zeros that an earlier one has written ahead. The file then keeps its
 * size and its blocks, so the file system has nothing of its own to make durable.
 *
 * The journal has at most two parts. When one is full, the next begins. The logs with entries in
 * the full part then write and fsync their own files, and the part is removed. If the second part
 * fills up before that is done, the journal has no room, and logs write to their files directly.
 */
export class CommitJournal {
  readonly #settings: CommitJournalSettings;
  readonly #files: FileSystem;
  readonly #timers: Timers;
  readonly #clock: Clock;
  readonly #health: DiskHealth;
  readonly #events: JournalEvents;
  readonly #stalls: StallWatch;
  #nextNumber = 1;
  /** The part that takes new frames. */
  #part: Part | null = null;
  /** The full part whose logs are writing their files. */
  #settling: Part | null = null;
  #drained: Promise<void> = Promise.resolve();
  /** The frames that wait to be written, in order. New entries go into the last one. */
  readonly #rounds: Round[] = [];
  #waitingBytes = 0;
  #running: Promise<void> = Promise.resolve();
  readonly #frame = new ByteWriter();
  #idleTimer: Timer | null = null;

  constructor(
    settings: CommitJournalSettings,
    ports: { readonly files: FileSystem; readonly timers: Timers; readonly clock: Clock },
    health: DiskHealth,
    events: JournalEvents,
  ) {
    this.#settings = settings;
    this.#files = ports.files;
    this.#timers = ports.timers;
    this.#clock = ports.clock;
    this.#health = health;
    this.#events = events;
    this.#stalls = new StallWatch(ports.timers, settings.stallMs, (ms) => events.onStall(ms));
  }

  /** False if logs should write to their files instead. */
  get hasRoom(): boolean {
    const position = this.#part?.position ?? 0;
    return this.#settling === null || position + this.#waitingBytes < this.#partBytes;
  }

  /** Whether a commit has taken longer than `stallMs`. */
  get isStalled(): boolean {
    return this.#stalls.isStalled;
  }

  /** The most bytes that the logs may still have to write to their files. */
  get heldBytes(): number {
    return (this.#part?.position ?? 0) + (this.#settling?.position ?? 0);
  }

  /** Everything before this point is durable. */
  get point(): JournalPoint {
    const newest = [this.#part, this.#settling].find((part) => part?.isNeeded);
    if (newest == null) return { part: this.#nextNumber - 1, position: 0 };
    return { part: newest.number, position: newest.position };
  }

  /** Sets the number of the first part. It must be higher than that of any earlier part. */
  begin(number: number): void {
    this.#nextNumber = number;
  }

  /** Resolves when the entry is durable. Its bytes must not change before that. */
  // Hot path: called once for each log and commit.
  append(owner: JournalUser, entry: JournalEntry): Promise<void> {
    const open = this.#rounds.at(-1);
    const round = open === undefined || open.bytes >= FRAME_BYTES ? this.#newRound() : open;
    const bytes = entryBytes(entry);
    round.entries.push(entry);
    round.owners.add(owner);
    round.bytes += bytes;
    this.#waitingBytes += bytes;
    return round.done;
  }

  /** Whether the journal has entries of this log. */
  holds(owner: JournalUser): boolean {
    return [this.#part, this.#settling].some((part) => part?.owners.has(owner) === true);
  }

  /**
   * Resolves when the parts that have entries of this log, or of any, at the call are removed,
   * whether they are full or not.
   */
  async release(owner?: JournalUser): Promise<void> {
    const part = this.#part;
    await this.#drained;
    if (part === null || (owner !== undefined && !part.owners.has(owner))) return;
    this.#running = this.#running.then(() => this.#settleIfFull(part));
    await this.#running;
    await this.#drained;
  }

  /** Removes the journal at a clean stop, when the files of the logs hold everything. */
  async clear(): Promise<void> {
    this.#idleTimer?.cancel();
    await this.#drained;
    if (this.#part === null) return;
    const part = this.#part;
    this.#part = null;
    await this.#health.guard(() => this.#remove(part));
  }

  /** Closes the files without writing, after the running commit has ended. */
  async abandon(): Promise<void> {
    await this.#running.catch(() => {});
    this.#idleTimer?.cancel();
    await this.#drained;
    await this.#part?.file.close();
    await this.#settling?.file.close();
  }

  get #partBytes(): number {
    return this.#settings.maxBytes / 2;
  }

  #newRound(): Round {
    // Waits until the frame before is written and the turn ends, so that more commits share this
    // frame.
    const done = this.#running
      .then(() => nextTurn(this.#timers))
      .then(() => this.#health.guard(() => this.#watched()));
    this.#running = done;
    const round = { entries: [], owners: new Set<JournalUser>(), bytes: 0, done };
    this.#rounds.push(round);
    return round;
  }

  async #watched(): Promise<void> {
    const end = this.#stalls.begin();
    try {
      await this.#commit();
    } finally {
      end();
    }
  }

  async #commit(): Promise<void> {
    const { entries, owners, bytes } = this.#rounds.shift()!;
    // The other part may be settled by now.
    this.#settleIfFull();
    const part = this.#part ?? (await this.#newPart());
    await this.#write(part, entries);
    for (const owner of owners) part.owners.add(owner);
    const isFirst = this.point.position === 0;
    part.isNeeded = true;
    // The commit does not wait: the checkpoints of many logs take long. A failure was reported.
    if (isFirst) this.#events.savePoint().catch(() => {});
    this.#waitingBytes -= bytes;
    this.#settleIfFull();
    this.#events.onCommit();
  }

  /** Makes a frame durable with one write. */
  async #write(part: Part, entries: readonly JournalEntry[]): Promise<void> {
    const frame = this.#frame;
    frame.clear();
    if (part.position === 0) frame.bytes(part.header);
    const chain = encodeFrame(frame, entries, part.chain);
    const position = part.position + frame.length;
    encodeEnd(frame, chain);
    if (part.position + frame.length > part.size && frame.length <= SMALL_COMMIT_BYTES) {
      // At most doubles the file, so that a part that gets few commits stays small.
      const zeros = Math.min(position, ZEROS_BYTES, this.#partBytes - position);
      if (zeros > 0) frame.bytes(new Uint8Array(zeros));
    }
    await part.file.write(part.position, [frame.toBytes()]);
    part.size = Math.max(part.size, part.position + frame.length);
    part.position = position;
    part.chain = chain;
  }

  async #newPart(): Promise<Part> {
    const number = this.#nextNumber++;
    const { directory } = this.#settings;
    const path = `${directory}/${journalFile(number)}`;
    const file = await this.#files.open(path, 'write-through');
    const chainBefore = this.#settling?.chain ?? 0;
    const header = encodeJournalHeader({ number, chainBefore });
    // The name must be durable before anything in the part counts.
    await this.#files.syncDirectory(directory);
    const chain = chainOfHeader(header);
    const empty = { owners: new Set<JournalUser>(), position: 0, size: 0, isNeeded: false };
    this.#part = { number, path, file, header, chain, ...empty };
    this.#removeWhenIdleOrOld(this.#part, this.#clock.monotonicMs());
    return this.#part;
  }

  #removeWhenIdleOrOld(part: Part, bornMs: number): void {
    const { position } = part;
    this.#idleTimer = this.#timers.after(IDLE_MS, () => {
      const isIdle = part.position === position && this.#waitingBytes === 0;
      if (isIdle && [...part.owners].every((owner) => owner.isSettled)) this.#settleIfFull(part);
      part.isOld = this.#clock.monotonicMs() - bornMs >= OLDEST_MS;
      // A frame that is under way does this at its end.
      if (part.isOld && this.#waitingBytes === 0) this.#settleIfFull();
      if (part === this.#part) this.#removeWhenIdleOrOld(part, bornMs);
    });
  }

  /**
   * Runs only between two frames, so that no log is added to a part that is being settled. `due`
   * counts as full.
   */
  #settleIfFull(due?: Part): void {
    const part = this.#part;
    if (part === null || this.#settling !== null) return;
    const fullBytes = Math.min(this.#partBytes, part.owners.size * PART_BYTES_PER_LOG);
    if (part !== due && !part.isOld && part.position < fullBytes) return;
    this.#idleTimer?.cancel();
    this.#part = null;
    this.#settling = part;
    this.#drained = this.#settle(part).catch(() => {
      // The data directory is out of service, which was reported. The part stays.
    });
  }

  async #settle(part: Part): Promise<void> {
    await forEachLimited(part.owners, SETTLED_AT_A_TIME, (owner) => owner.settleJournal());
    await this.#health.guard(() => this.#remove(part));
    this.#settling = null;
  }

  /**
   * Removes a part durably. If a power cut brought it back without the next part, the void entries
   * there would be missing, and its stale writes would count again. After an orderly stop, it would
   * also meet an earlier version that cannot read it, or bring back records that were purged.
   */
  async #remove(part: Part): Promise<void> {
    part.isNeeded = false;
    await this.#events.savePoint();
    await part.file.close();
    await this.#files.removeFile(part.path);
    await this.#files.syncDirectory(this.#settings.directory);
  }
}
