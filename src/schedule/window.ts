import { Heap } from '../model/heap.ts';
import { Repeats } from './repeats.ts';
import {
  bodyBytesIn,
  bodyIn,
  dueOf,
  isOutboxKey,
  isReadable,
  shortTopicIdIn,
  type Target,
  targetIn,
  textOf,
} from './stored-records.ts';
import { Totals, weightOf } from './totals.ts';

/** Entries leave in the order of these two numbers. */
export interface Position {
  readonly dueMs: number;
  /** In the log of the shard. */
  readonly offset: number;
}

/** A record that waits. */
export interface Entry extends Position {
  readonly key: string;
  readonly bodyBytes: number;
  /** Null while a large body is only in the log. */
  body: string | null;
  /** False once it has left the window. */
  isLive: boolean;
}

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
 * The entries for one target. The heap also has replaced and cancelled ones, until they come up or
 * `#trim` runs.
 */
interface Lane {
  readonly heap: Heap<Entry>;
  bytes: number;
}

const ENTRY_OVERHEAD_BYTES = 184;
/** Larger bodies would leave room for too few entries. */
const KEPT_BODY_BYTES = 1024;
/** A scan begins this long before it is needed. */
const SCAN_LEAD_MS = 10_000;
/**
 * When not all entries fit, later ones are not worth their memory: a scan costs little if it is
 * that rare.
 */
const LOOKAHEAD_MS = 600_000;
/** So many entries are sorted to place the horizon. Sorting all would pause the event loop. */
const SAMPLE = 2_000;
const NOWHERE: Position = { dueMs: Number.POSITIVE_INFINITY, offset: 0 };

const compare = (a: Position, b: Position): number => a.dueMs - b.dueMs || a.offset - b.offset;
const isBefore = (a: Position, b: Position): boolean => compare(a, b) < 0;
const memoryOf = ({ key, bodyBytes }: Entry): number =>
  ENTRY_OVERHEAD_BYTES + key.length + (bodyBytes > KEPT_BODY_BYTES ? 0 : bodyBytes);

/**
 * The part of a shard's log that is in memory: all outboxes, the rules of all repeating entries,
 * and all entries before the *horizon*, except those of *parked* targets.
 *
 * When the entries outgrow their budget, the window parks the
 * targets that are held, and then moves the horizon closer. Only a new window, which a scan of the
 * log fills, gets them back.
 */
export class Window {
  readonly outboxes: Map<Target, Position> = new Map();
  readonly repeats: Repeats = new Repeats();
  /** Counts an entry outside the window even after it was replaced or cancelled. */
  totals: Totals = new Totals();
  /** False if `totals` may be too high. */
  isCounted = true;
  readonly #limits: WindowLimits;
  readonly #entries = new Map<string, Entry>();
  readonly #lanes = new Map<Target, Lane>();
  /** The short ids of the topics that were not purged when the window first met them. */
  readonly #kept = new Set<number>();
  /** Each with the time of its first entry, which may have been cancelled since. */
  readonly #parked = new Map<Target, number>();
  /** The first entry that did not fit. */
  #horizon = NOWHERE;
  /** The time that the entries covered when the budget last set the horizon. */
  #spanMs: number | null = null;
  #bytes = 0;

  /** @param before the window that this one will replace */
  constructor(limits: WindowLimits, before: Window | null = null) {
    this.#limits = limits;
    // If entries stay as dense as they were, later ones would be taken in only to be cut again.
    if (before !== null && before.#spanMs !== null)
      this.#horizon = { dueMs: before.horizonMs + before.#spanMs + 1, offset: 0 };
  }

  /** The time from which entries may be missing. */
  get horizonMs(): number {
    return this.#horizon.dueMs;
  }

  /**
   * The time of the first entry of a parked target that is not suspended; infinite if there is
   * none.
   */
  get parkedMs(): number {
    return [...this.#parked].reduce(
      (ms, [target, dueMs]) => (this.#limits.isSuspended?.(target) ? ms : Math.min(ms, dueMs)),
      Number.POSITIVE_INFINITY,
    );
  }

  /** When an entry leaves. */
  dueOf(value: Uint8Array): number {
    const topic = shortTopicIdIn(value);
    if (!this.#kept.has(topic)) {
      if (this.#limits.isRemoved?.(targetIn(value))) return 0;
      this.#kept.add(topic);
    }
    return dueOf(value);
  }

  /** Takes in the next record of the log. It keeps no view of the bytes. */
  apply(keyBytes: Uint8Array, value: Uint8Array | null, offset: number): void {
    const isLive = value !== null && isReadable(keyBytes, value);
    if (isOutboxKey(keyBytes)) {
      const target = textOf(keyBytes, 1);
      if (isLive) this.outboxes.set(target, { dueMs: dueOf(value), offset });
      else this.outboxes.delete(target);
      return;
    }
    const key = textOf(keyBytes);
    const old = this.#entries.get(key);
    if (old !== undefined) this.#remove(old);
    const counted = old ?? this.repeats.get(key);
    this.repeats.apply(key, keyBytes, isLive ? value : null, offset);
    if (counted !== undefined) {
      this.totals.change(keyBytes, weightOf(key.length, counted.bodyBytes), 0);
    } else if (this.#horizon !== NOWHERE || this.#parked.size > 0) {
      this.isCounted = false;
    }
    if (!isLive) return;
    const bodyBytes = bodyBytesIn(value);
    this.totals.change(keyBytes, 0, weightOf(key.length, bodyBytes));
    const dueMs = this.dueOf(value);
    if (!isBefore({ dueMs, offset }, this.#horizon)) return;
    const target = targetIn(value);
    if (this.#parked.has(target)) {
      this.#park(target, dueMs);
      return;
    }
    const body = bodyBytes > KEPT_BODY_BYTES ? null : bodyIn(value);
    const entry = { dueMs, offset, key, bodyBytes, body, isLive: true };
    this.#entries.set(key, entry);
    this.#push(target, entry);
    if (this.#bytes > this.#limits.budgetBytes()) this.#trim();
  }

  /** The targets that have entries and are not suspended, each with the time of its first. */
  heads(): { readonly target: Target; readonly dueMs: number }[] {
    const heads = [];
    for (const [target, lane] of this.#lanes) {
      const first = this.#first(lane);
      if (first === undefined) this.#lanes.delete(target);
      else if (!this.#limits.isSuspended?.(target)) heads.push({ target, dueMs: first.dueMs });
    }
    return heads;
  }

  /**
   * The first entries of a target, for as long as `wants` says so. They stay until their tombstones
   * are applied.
   */
  firstOf(target: Target, wants: (entry: Entry) => boolean): Entry[] {
    const lane = this.#lanes.get(target)!;
    const entries: Entry[] = [];
    for (let entry = this.#first(lane); entry && wants(entry); entry = this.#first(lane))
      entries.push(lane.heap.pop()!);
    for (const entry of entries) lane.heap.push(entry);
    return entries;
  }

  /**
   * Whether entries that are not in the window can leave soon, and a scan would find room for them.
   */
  needsScan(): boolean {
    const { isHeld, budgetBytes, nowMs } = this.#limits;
    for (const target of this.#parked.keys()) if (!isHeld(target)) return true;
    if (this.#horizon.dueMs > nowMs() + SCAN_LEAD_MS) return false;
    let bytes = 0;
    for (const [target, lane] of this.#lanes) if (!isHeld(target)) bytes += lane.bytes;
    return bytes < budgetBytes() / 2;
  }

  #park(target: Target, dueMs: number): void {
    this.#parked.set(target, Math.min(dueMs, this.#parked.get(target) ?? dueMs));
  }

  #remove(entry: Entry): void {
    this.#entries.delete(entry.key);
    entry.isLive = false;
  }

  #first(lane: Lane): Entry | undefined {
    while (lane.heap.size > 0 && !lane.heap.peek()!.isLive) {
      const bytes = memoryOf(lane.heap.pop()!);
      lane.bytes -= bytes;
      this.#bytes -= bytes;
    }
    return lane.heap.peek();
  }

  #push(target: Target, entry: Entry): void {
    const bytes = memoryOf(entry);
    if (!this.#lanes.has(target))
      this.#lanes.set(target, { heap: new Heap<Entry>(isBefore), bytes: 0 });
    const lane = this.#lanes.get(target)!;
    lane.heap.push(entry);
    lane.bytes += bytes;
    this.#bytes += bytes;
  }

  /** Keeps three quarters of the budget, so that it does not run again soon. */
  #trim(): void {
    const { isHeld, budgetBytes, nowMs } = this.#limits;
    const lanes = [...this.#lanes].map(([target, { heap }]) => ({
      target,
      entries: heap.unordered(),
    }));
    for (const { target, entries } of lanes.filter(({ target }) => isHeld(target))) {
      for (const entry of entries.filter(({ isLive }) => isLive)) {
        this.#park(target, entry.dueMs);
        this.#remove(entry);
      }
    }
    const stride = Math.ceil(this.#entries.size / SAMPLE);
    let bytes = 0;
    const isBeyond = (entry: Entry): boolean => {
      bytes += stride * memoryOf(entry);
      return bytes - stride * memoryOf(entry) >= 0.75 * budgetBytes();
    };
    const sorted = [...this.#entries.values()].filter((_, at) => at % stride === 0).sort(compare);
    const beyond = sorted.find(isBeyond);
    if (beyond !== undefined) {
      const far = { dueMs: nowMs() + LOOKAHEAD_MS, offset: 0 };
      const { dueMs, offset } = [this.#horizon, beyond, far].sort(compare)[0]!;
      this.#horizon = { dueMs, offset };
      this.#spanMs = dueMs === beyond.dueMs ? dueMs - sorted[0]!.dueMs : null;
    }
    this.#lanes.clear();
    this.#bytes = 0;
    for (const { target, entries } of lanes) {
      for (const entry of entries) {
        if (!entry.isLive) continue;
        if (isBefore(entry, this.#horizon)) this.#push(target, entry);
        else this.#remove(entry);
      }
    }
  }
}
