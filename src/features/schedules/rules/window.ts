import Heap from 'tinyqueue';
import type { TopicId } from '../../../base/model/ids.ts';
import type { HashSeed } from '../../../core/log/format/key-hash.ts';
import { bufferedBytes, type Entry, EntryBuffer, type Position } from './entry-buffer.ts';
import { LiveRecords } from './live-records.ts';
import { type LogRange, LogRanges, mayHold, topicBits, type Wanted } from './log-ranges.ts';
import { Repeats } from './repeats.ts';
import {
  bodyBytesIn,
  dueOf,
  isOutboxKey,
  isReadable,
  isRepeating,
  placeOf,
  shortTopicIdIn,
  shortTopicIdOf,
  type Target,
  targetIn,
  textOf,
} from './stored-records.ts';
import { weightOf } from './totals.ts';

export interface WindowLimits {
  /** The memory that the entries may take. */
  budgetBytes(): number;
  nowMs(): number;
  /** Whether a target has taken no records for a while. */
  isHeld(target: Target): boolean;
  /**
   * Whether the entries of a target are not to leave for now, however late they are. It must be
   * held, too.
   */
  readonly isSuspended?: (target: Target) => boolean;
  /** Whether its topic is purged. Its entries are then due at once, and a round drops them. */
  readonly isRemoved?: ((target: Target) => boolean) | undefined;
}

/**
 * The entries for one target, as places in the buffer. The heap also has replaced and cancelled
 * ones, until they come up or `#repack` runs.
 */
interface TargetQueue {
  readonly heap: Heap<number>;
  bytes: number;
}

/** A refill begins this long before it is needed. */
const LEAD_MS = 10_000;
/** Later entries are not worth their memory: a refill costs little if it is that rare. */
const LOOKAHEAD_MS = 600_000;
/**
 * Shares of the budget: below which a refill begins, what it aims at, and what a trim leaves. A
 * refill that knows nothing of the entries' density trims deep, or it would trim a dozen times.
 */
const FILL = { low: 0.5, aim: 0.9, trim: 0.75, deepTrim: 0.25 };
const MIN_BUFFER_BYTES = 64 * 1024;
/** How many entries are sampled to decide where to trim. Sorting all would pause the event loop. */
const SAMPLE = 2_000;
const NEVER = Number.POSITIVE_INFINITY;
/** When the entries of a purged topic are due. They leave at once, but are not late. */
export const PURGED_MS = 0;

export interface StoredOutbox extends Position {
  readonly bytes: number;
}

/**
 * What a leader knows of its shard: all outboxes, the rules of all repeating entries, an index of
 * all entries, and the earliest entries themselves.
 *
 * Each live entry is in the window, or parked, or not due before the `dueMs` of its range. When
 * the entries outgrow their budget, the window parks the targets that are held, and then aborts
 * the latest entries. A *refill* gets them back from the log.
 */
export class Window {
  readonly outboxes: Map<Target, StoredOutbox> = new Map();
  readonly repeats: Repeats = new Repeats();
  readonly live: LiveRecords;
  readonly ranges: LogRanges;
  readonly #limits: WindowLimits;
  readonly #buffer = new EntryBuffer();
  /** The offsets of the live entries in the buffer, each with its large body once that is read. */
  readonly #loaded = new Map<number, string | null>();
  readonly #queues = new Map<Target, TargetQueue>();
  /** The short ids of the topics that were not purged when the window first met them. */
  readonly #kept = new Set<number>();
  /** Entries of one topic come in runs. */
  #lastKept = -1;
  /** Each with the time of its first entry, which may have been cancelled since. */
  readonly #parked = new Map<Target, number>();
  /** The window takes in the entries before it. So it takes none until the first refill. */
  #reach: Position = { dueMs: Number.NEGATIVE_INFINITY, offset: 0 };
  #horizonMs = NEVER;
  /** The time that the whole budget would cover, if entries stay as dense as they were. */
  #spanMs = NEVER;
  #trimTo = FILL.trim;
  /** A topic was purged since the last refill began. */
  #hasPurged = false;
  /** The buffer has unloaded entries. One that comes back would be there twice. */
  #mustRepack = false;

  constructor(limits: WindowLimits, seed: HashSeed, ranges: LogRanges = new LogRanges()) {
    this.#limits = limits;
    this.live = new LiveRecords(seed);
    this.ranges = ranges;
  }

  /** The time from which entries may be missing, besides those that are parked. */
  get horizonMs(): number {
    return this.#horizonMs;
  }

  /**
   * The time of the first entry of a parked target that is not suspended; infinite if there is
   * none.
   */
  get parkedMs(): number {
    return [...this.#parked].reduce(
      (ms, [target, dueMs]) => (this.#limits.isSuspended?.(target) ? ms : Math.min(ms, dueMs)),
      NEVER,
    );
  }

  /** Takes in the next record of the log, whose batch `stretches` has. It keeps no view of the bytes. */
  apply(key: Uint8Array, value: Uint8Array | null, offset: number): void {
    const old = this.live.apply(key, value, offset);
    const readable = value !== null && isReadable(key, value) ? value : null;
    if (isOutboxKey(key)) {
      const target = textOf(key, 1);
      if (readable === null) this.outboxes.delete(target);
      else this.outboxes.set(target, { dueMs: dueOf(readable), offset, bytes: readable.length });
      return;
    }
    if (old !== undefined) {
      this.#loaded.delete(old.offset);
      this.ranges.at(old.offset)!.weight -= old.weight;
    }
    if ((old !== undefined && this.repeats.size > 0) || (readable && isRepeating(readable)))
      this.repeats.apply(textOf(key), key, readable, offset);
    if (readable === null) return;
    const range = this.ranges.at(offset)!;
    range.weight += weightOf(key.length, bodyBytesIn(readable));
    range.topics |= topicBits(shortTopicIdIn(readable));
    this.#place({ dueMs: this.#dueOf(readable), offset }, key, readable);
  }

  /** The targets that have entries and are not suspended, each with the time of its first. */
  heads(): { readonly target: Target; readonly dueMs: number }[] {
    const heads = [];
    for (const [target, queue] of this.#queues) {
      const first = this.#first(queue);
      if (first === undefined) this.#queues.delete(target);
      else if (!this.#limits.isSuspended?.(target))
        heads.push({ target, dueMs: this.#buffer.dueAt(first) });
    }
    return heads;
  }

  /**
   * The first entries of a target, for as long as `wants` says so. They stay until their tombstones
   * are applied.
   */
  firstOf(target: Target, wants: (entry: Entry) => boolean): Entry[] {
    const queue = this.#queues.get(target)!;
    const entries: Entry[] = [];
    const places: number[] = [];
    for (let at = this.#first(queue); at !== undefined; at = this.#first(queue)) {
      const entry = this.#buffer.entryAt(at, this.#loaded.get(this.#buffer.offsetAt(at)) ?? null);
      if (!wants(entry)) break;
      entries.push(entry);
      places.push(queue.heap.pop()!);
    }
    for (const at of places) queue.heap.push(at);
    return entries;
  }

  /** Gives an entry its large body, if it is still in the window. */
  keepBody(offset: number, body: string): void {
    if (this.#loaded.has(offset)) this.#loaded.set(offset, body);
  }

  /** From now on the entries of this topic are due at once. */
  purged(topicId: TopicId): void {
    const topic = shortTopicIdOf(topicId);
    if (!this.#kept.delete(topic)) return;
    this.#lastKept = -1;
    this.#hasPurged = true;
    for (const target of this.#queues.keys())
      if (placeOf(target).topicId === topicId) this.#unload(target);
    for (const range of this.ranges.all)
      if (mayHold(range, topicBits(topic))) this.#leaveIn(range, PURGED_MS);
  }

  /**
   * Whether entries that are not in the window can leave soon, and a refill would find capacity for
   * them.
   */
  needsRefill(): boolean {
    const { isHeld, nowMs } = this.#limits;
    for (const target of this.#parked.keys()) if (!isHeld(target)) return true;
    return this.#hasPurged || (this.#horizonMs <= nowMs() + LEAD_MS && this.#fill() < FILL.low);
  }

  /**
   * Yields the parts of the log that have the next entries. The caller reads about this many bytes,
   * gives each record to `offer`, and answers with the offset that it has reached. Anything else
   * may happen to the window meanwhile, except another refill.
   */
  *refill(maxBytes: number): Generator<Wanted, void, number> {
    const { ranges } = this;
    this.#hasPurged = false;
    const spanMs = this.#spanMs;
    this.#trimTo = spanMs === NEVER ? FILL.deepTrim : FILL.trim;
    this.#reachOut();
    this.#unpark();
    for (const range of ranges.all) range.foundMs = NEVER;
    const wants = ({ dueMs, from }: LogRange): boolean => this.#reaches(dueMs, from);
    // All records between these two offsets have been offered.
    let [from, to] = [0, 0];
    for (let next = ranges.find(to, maxBytes, wants); next !== undefined;) {
      if (next.from > to) from = next.from;
      to = yield next;
      for (const range of ranges.within(from, to)) {
        range.dueMs = range.foundMs;
        from = range.to;
      }
      next = ranges.find(to, maxBytes, wants);
    }
    this.#horizonMs = ranges.all.reduce(
      (ms, { weight, dueMs }) => (weight > 0 ? Math.min(ms, dueMs) : ms),
      NEVER,
    );
    this.#trimTo = FILL.trim;
    if (this.#spanMs === spanMs && this.#fill() < FILL.low) this.#spanMs = 2 * spanMs + 1;
  }

  // Hot path of a refill: most records change nothing, and their keys are never hashed.
  offer(key: Uint8Array, value: Uint8Array | null, offset: number): void {
    if (value === null || isOutboxKey(key) || !isReadable(key, value)) return;
    const dueMs = this.#dueOf(value);
    const foundMs = this.ranges.at(offset)?.foundMs ?? NEVER;
    if (dueMs >= foundMs && !this.#reaches(dueMs, offset)) return;
    if (!this.#loaded.has(offset) && this.live.has(key, offset))
      this.#place({ dueMs, offset }, key, value);
  }

  /** When an entry leaves. */
  #dueOf(value: Uint8Array): number {
    const topic = shortTopicIdIn(value);
    if (topic !== this.#lastKept && !this.#kept.has(topic)) {
      if (this.#limits.isRemoved?.(targetIn(value))) return PURGED_MS;
      this.#kept.add(topic);
    }
    this.#lastKept = topic;
    return dueOf(value);
  }

  #reaches(dueMs: number, offset: number): boolean {
    const reach = this.#reach;
    return dueMs < reach.dueMs || (dueMs === reach.dueMs && offset < reach.offset);
  }

  /** Moves the reach as far as the free memory will probably allow. */
  #reachOut(): void {
    const share = FILL.aim - this.#fill();
    if (share <= 0) return;
    const dueMs = Math.min(
      this.#horizonMs + share * this.#spanMs + 1,
      this.#limits.nowMs() + LOOKAHEAD_MS,
    );
    if (dueMs > this.#reach.dueMs) this.#reach = { dueMs, offset: 0 };
  }

  /** The refill parks the entries of the other targets again. */
  #unpark(): void {
    const free = [...this.#parked.keys()].filter((target) => !this.#limits.isHeld(target));
    if (free.length === 0) return;
    for (const target of free) this.#parked.delete(target);
    for (const range of this.ranges.all) {
      this.#leaveIn(range, range.parkedMs);
      range.parkedMs = NEVER;
    }
  }

  /** The share of the budget that the targets take which are not held. */
  #fill(): number {
    let bytes = 0;
    for (const [target, queue] of this.#queues)
      if (this.#first(queue) !== undefined && !this.#limits.isHeld(target)) bytes += queue.bytes;
    return bytes / this.#limits.budgetBytes();
  }

  /**
   * Takes a live entry that is not in the window, and loads it, parks it or leaves it in the log.
   */
  #place(position: Position, key: Uint8Array, value: Uint8Array): void {
    const { dueMs, offset } = position;
    const target = this.#reaches(dueMs, offset) ? targetIn(value) : undefined;
    if (target !== undefined && !this.#parked.has(target))
      this.#ensureCapacity(bufferedBytes(key, value));
    if (target === undefined || !this.#reaches(dueMs, offset)) {
      this.#leaveIn(this.ranges.at(offset)!, dueMs);
    } else if (this.#parked.has(target)) {
      this.#park(target, position);
    } else {
      this.#loaded.set(offset, null);
      this.#push(target, this.#buffer.add(position, target, key, value));
    }
  }

  /** An entry of this time is only in the log. */
  #leaveIn(range: LogRange, dueMs: number): void {
    range.dueMs = Math.min(range.dueMs, dueMs);
    range.foundMs = Math.min(range.foundMs, dueMs);
    this.#horizonMs = Math.min(this.#horizonMs, dueMs);
  }

  #park(target: Target, { dueMs, offset }: Position): void {
    this.#parked.set(target, Math.min(dueMs, this.#parked.get(target) ?? dueMs));
    const range = this.ranges.at(offset)!;
    range.parkedMs = Math.min(range.parkedMs, dueMs);
  }

  /** Takes a target's queue out of the window, and returns its live entries. */
  #unload(target: Target): Position[] {
    const places = this.#liveOf(this.#queues.get(target)!.heap.data);
    const positions = places.map((at) => this.#positionAt(at));
    for (const { offset } of positions) this.#loaded.delete(offset);
    this.#queues.delete(target);
    this.#mustRepack = true;
    return positions;
  }

  #positionAt(at: number): Position {
    return { dueMs: this.#buffer.dueAt(at), offset: this.#buffer.offsetAt(at) };
  }

  #liveOf(places: readonly number[]): number[] {
    return places.filter((at) => this.#loaded.has(this.#buffer.offsetAt(at)));
  }

  #bytesOf(places: readonly number[]): number {
    return places.reduce((sum, at) => sum + this.#buffer.sizeAt(at), 0);
  }

  #first(queue: TargetQueue): number | undefined {
    const { heap } = queue;
    while (heap.length > 0 && !this.#loaded.has(this.#buffer.offsetAt(heap.peek()!)))
      queue.bytes -= this.#buffer.sizeAt(heap.pop()!);
    return heap.peek();
  }

  #push(target: Target, at: number): void {
    let queue = this.#queues.get(target);
    if (queue === undefined) {
      queue = { heap: new Heap<number>([], (a, b) => this.#buffer.compare(a, b)), bytes: 0 };
      this.#queues.set(target, queue);
    }
    queue.heap.push(at);
    queue.bytes += this.#buffer.sizeAt(at);
  }

  /** If the buffer is full, it drops the dead entries, and also live ones if those are many. */
  #ensureCapacity(bytes: number): void {
    const buffer = this.#buffer;
    const budgetBytes = Math.floor(this.#limits.budgetBytes());
    if (buffer.used + bytes <= Math.min(buffer.capacity, budgetBytes) && !this.#mustRepack) return;
    let places = this.#liveOf(buffer.places());
    if (this.#bytesOf(places) > FILL.trim * budgetBytes) {
      for (const target of [...this.#queues.keys()].filter(this.#limits.isHeld))
        for (const position of this.#unload(target)) this.#park(target, position);
      places = this.#cut(this.#mustRepack ? this.#liveOf(places) : places);
    }
    this.#repack(places);
    const needed = buffer.used + bytes;
    const grown = 2 * needed > buffer.capacity ? 8 * needed : buffer.capacity;
    const capacity = Math.max(needed, Math.min(budgetBytes, Math.max(MIN_BUFFER_BYTES, grown)));
    if (capacity !== buffer.capacity) buffer.resize(capacity);
  }

  #repack(places: readonly number[]): void {
    const buffer = this.#buffer;
    buffer.keepOnly(places);
    this.#mustRepack = false;
    this.#queues.clear();
    for (const at of buffer.places()) this.#push(buffer.targetAt(at), at);
  }

  /**
   * Moves the reach closer, and leaves the entries beyond it to the log. Returns those that stay,
   * which the first one always does.
   */
  #cut(places: number[]): number[] {
    const buffer = this.#buffer;
    const stride = Math.ceil(places.length / SAMPLE);
    const sample = places.filter((_, n) => n % stride === 0).sort((a, b) => buffer.compare(a, b));
    // The sizes may have the rhythm of the stride, so the sample does not tell their sum.
    const scale = this.#bytesOf(places) / this.#bytesOf(sample);
    let remainingBytes = this.#trimTo * this.#limits.budgetBytes();
    const beyond = sample.find((at) => {
      const isFull = remainingBytes <= 0;
      remainingBytes -= scale * buffer.sizeAt(at);
      return isFull;
    });
    if (beyond === undefined) return places;
    this.#reach = this.#positionAt(beyond);
    this.#spanMs = (this.#reach.dueMs - buffer.dueAt(sample[0]!)) / this.#trimTo;
    for (const at of places) {
      if (buffer.compare(at, beyond) < 0) continue;
      this.#loaded.delete(buffer.offsetAt(at));
      this.#leaveIn(this.ranges.at(buffer.offsetAt(at))!, buffer.dueAt(at));
    }
    return places.filter((at) => buffer.compare(at, beyond) < 0);
  }
}
