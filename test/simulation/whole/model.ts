import type { TopicId } from '../../../src/base/model/ids.ts';
import type { Record } from '../../../src/base/rpc/generated/varve/records/v1/records.ts';

export const DAY_MS = 86_400_000;
export const RETENTION_MS = 7 * DAY_MS;

/** An event store with snapshots. */
export const CUSTOMERS = 'shop.customers';
/** A plain topic with retention and scheduled records. */
export const ORDERS = 'shop.orders';
/** A table. */
export const PRICES = 'shop.prices';
/** A compacted topic with `key.index=lookup`, which transactions write. */
export const LIMITS = 'shop.limits';
export const NAMES = [CUSTOMERS, ORDERS, PRICES, LIMITS] as const;
export type Name = (typeof NAMES)[number];
/** The topics of the shop that the bank reads. */
export const SHARED: readonly Name[] = [CUSTOMERS, ORDERS];
export const INVOICES = 'bank.invoices';
export const REMINDERS = 'bank.reminders';

/** All topics have the same keys, so an erasure that goes by the key alone takes too much. */
export const KEYS = ['ann', 'bob', 'cy'];

/** One topic id. Several may have had the same name. */
export interface Topic {
  readonly name: Name;
  /** A restore changes it. */
  id: TopicId;
  state: 'live' | 'deleted' | 'purged';
  deletedMs?: number;
  readonly entries: Entry[];
}

/** A record that was written or scheduled. */
export interface Entry {
  readonly serial: number;
  readonly topic: Topic;
  readonly key: string;
  /** `replaced`: its key has a later value in a compacted topic. */
  state: 'scheduled' | 'stored' | 'erased' | 'replaced' | 'aborted' | 'cancelled';
  /** When it was stored, or is due. */
  timeMs: number;
  /** When a restore or an undelete last brought it back. */
  returnedMs?: number;
  /** Set for an erase marker: its partition is that of its key. */
  markerOffset?: number;
  erasedBy?: Entry;
  /** Where the group has read it. */
  place?: { readonly partition: number; readonly offset: number };
  /** Where `Send` has said that it is. */
  sentTo?: { readonly topicId: TopicId; readonly partition: number; readonly offset: number };
  /** It has the header that the filter of the shop's queue asks for. */
  isUrgent?: boolean;
  /** What a worker does with it at first. */
  trouble?: 'retry' | 'reject' | undefined;
  wasScheduled?: boolean;
  isInSnapshot?: boolean;
  /** Retention may have deleted it. */
  isExpired?: boolean;
  /** A consumer has found that retention or compaction took it. */
  isGone?: boolean;
  deduplicationId?: string;
}

/** How far a queue, a group or a pipeline has come. */
export class Progress {
  /** It owes these no more. */
  readonly handled = new Set<Entry>();
  /** The cluster has confirmed these, and must not deliver them again. */
  readonly finished = new Set<Entry>();

  /** Puts it before or behind these entries. */
  reset(entries: readonly Entry[], to: 'earliest' | 'latest'): void {
    for (const entry of entries)
      for (const set of [this.handled, this.finished])
        if (to === 'latest') set.add(entry);
        else set.delete(entry);
  }
}

export class QueueProgress extends Progress {
  /** They have reached a worker. */
  readonly delivered = new Set<Entry>();
  readonly deadLetters = new Set<Entry>();
  /** Redriven, and not yet accepted. */
  readonly redriven = new Set<Entry>();
  /** Redriven at some time. Workers accept these, and may get them twice. */
  readonly cured = new Set<Entry>();
  /** The cluster has confirmed their drop. They may hold retention until their turn. */
  readonly dropped = new Set<Entry>();
  readonly team: 'shop' | 'bank';
  readonly name: string;
  readonly topics: readonly Name[];

  constructor(team: 'shop' | 'bank', topics: readonly Name[]) {
    super();
    this.team = team;
    this.name = `${team}.jobs`;
    this.topics = topics;
  }

  override reset(entries: readonly Entry[], to: 'earliest' | 'latest'): void {
    super.reset(entries, to);
    for (const entry of entries) this.dropped.delete(entry);
  }

  /** Only the shop's queue has a filter, which markers pass. */
  takes(entry: Entry): boolean {
    const passes = this.team === 'bank' || entry.isUrgent === true || isMarker(entry);
    return passes && this.topics.includes(entry.topic.name);
  }
}

export const isMarker = (entry: Entry): boolean => entry.markerOffset !== undefined;
export const valueFor = ({ serial }: Entry): string => `<secret ${serial}>`;
export const describeEntry = (entry: Entry): string =>
  `${isMarker(entry) ? `marker ${entry.serial}` : valueFor(entry)} (${entry.state}, key ${entry.key} of ${entry.topic.state} ${entry.topic.name})`;

/** What the cluster must hold, and what each reader may see. It knows nothing of brokers. */
export class Model {
  readonly topics: Topic[] = [];
  /** By serial. */
  readonly entries: Entry[] = [];
  readonly bankQueue = new QueueProgress('bank', SHARED);
  readonly queues = [this.bankQueue, new QueueProgress('shop', [CUSTOMERS])];
  readonly group = new Progress();
  readonly pipeline = new Progress();
  /** The id for the next `Send` to each topic. */
  readonly sendIds = new Map<TopicId, string>();
  /** The cursor of `Read` in each topic, and all records before it. */
  readonly cursors = new Map<TopicId, { name: Name; cursor: string; records: Record[] }>();
  /** Only while the bank may read does its queue hold retention. */
  bank: 'reader' | 'revoked' | 'deleted' = 'reader';
  readonly nowMs: () => number;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  get deleted(): Topic[] {
    return this.topics.filter(({ state }) => state === 'deleted');
  }

  live(name: string): Topic | undefined {
    return this.topics.find((topic) => topic.name === name && topic.state === 'live');
  }

  add(topic: Topic, key: string, more: Partial<Entry> = {}): Entry {
    const serial = this.entries.length;
    const entry: Entry = { serial, topic, key, state: 'stored', timeMs: this.nowMs(), ...more };
    this.entries.push(entry);
    topic.entries.push(entry);
    return entry;
  }

  /** The entries whose values a text contains. */
  entriesIn(text: string | null | undefined): Entry[] {
    return [...(text ?? '').matchAll(/<secret (\d+)>/g)].flatMap(
      ([, serial]) => this.entries[Number(serial)] ?? [],
    );
  }

  /** What a read of the key gives. */
  valuesOf(topic: Topic, key: string): Entry[] {
    return topic.entries.filter(
      (one) => one.key === key && one.state === 'stored' && !isMarker(one),
    );
  }

  /** What a reader of these topics must get. */
  owed(names: readonly string[]): Entry[] {
    this.age();
    return names
      .flatMap((name) => this.live(name)?.entries ?? [])
      .filter(({ state, isExpired }) => state === 'stored' && !isExpired);
  }

  isOld({ topic, state, timeMs, returnedMs = 0 }: Entry): boolean {
    const ageMs = this.nowMs() - Math.max(timeMs, returnedMs);
    return topic.name === ORDERS && state === 'stored' && ageMs > RETENTION_MS;
  }

  /** Retention counts anew for all that a restore or an undelete brings back. */
  bringBack({ entries }: Topic): void {
    for (const entry of entries) entry.returnedMs = this.nowMs();
  }

  isHeld(entry: Entry): boolean {
    return this.bank === 'reader' && !this.bankQueue.handled.has(entry);
  }

  /** Delivers the scheduled records that are due, and lets retention take what nothing holds. */
  age(): void {
    for (const entry of this.live(ORDERS)?.entries ?? []) {
      if (entry.state === 'scheduled' && entry.timeMs <= this.nowMs()) {
        entry.state = 'stored';
        entry.timeMs = this.nowMs();
      }
      if (this.isOld(entry) && !this.isHeld(entry)) entry.isExpired = true;
    }
  }
}
