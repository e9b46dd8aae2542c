import { nextTurn } from '../../env/abortable.ts';
import type { Timer } from '../../env/ports.ts';
import { SerialLane } from '../../env/serial-lane.ts';
import type { Offset, TopicId } from '../../model/ids.ts';
import type {
  ListScheduledRequest,
  ListScheduledResponse,
} from '../../rpc/generated/varve/internal/v1/scheduler.ts';
import type { ListedSchedule } from '../../rpc/generated/varve/v1/schedule.ts';
import { listedOf } from '../../schedule/listed.ts';
import { LiveRecords } from '../../schedule/live-records.ts';
import {
  entryName,
  hasPrefix,
  isRepeating,
  placeOf,
  type StoredRecord,
  targetIn,
  textOf,
} from '../../schedule/stored-records.ts';
import { weightOf } from '../../schedule/totals.ts';
import type { Window } from '../../schedule/window.ts';
import { SCAN_BYTES, type ScheduleLog, type ShardLogParts } from './shard-log.ts';

/** An index is dropped when no page has used it for this long. */
const IDLE_MS = 60_000;
/** Beyond these limits of a broker, the indexes that were used least recently are dropped. */
const MAX_INDEXES = 256;
const MAX_INDEX_BYTES = 128 * 1024 * 1024;

/** Which records of one topic in one shard are live. Pages build it, a part each. */
interface Index {
  readonly log: ScheduleLog;
  readonly live: LiveRecords;
  /** The parts of the log that have records of the topic. */
  readonly stretches: { readonly from: Offset; to: Offset }[];
  /** It covers the log up to here. */
  end: Offset;
  timer?: Timer;
}

/** The work on one request. */
interface Page extends ListScheduledRequest {
  readonly log: ScheduleLog;
  readonly schedules: ListedSchedule[];
  readBytes: number;
}

const isFull = (page: Page): boolean =>
  page.schedules.length >= page.limit || page.readBytes >= page.maxBytes;

const keyOf = ({ prefix }: Page, id: string): Uint8Array => Buffer.from(entryName(prefix, id));

/** Lists the entries of the shards that a broker leads, for one request at a time. */
export class ShardLister {
  readonly #parts: ShardLogParts;
  readonly #lane = new SerialLane();
  /** In the order of their last use. */
  readonly #indexes = new Map<string, Index>();

  constructor(parts: ShardLogParts) {
    this.#parts = parts;
  }

  stop(): void {
    for (const name of this.#indexes.keys()) this.#drop(name);
  }

  /** The answer may have what is not committed yet. */
  list(
    log: ScheduleLog,
    window: Window,
    request: ListScheduledRequest,
  ): Promise<ListScheduledResponse> {
    return this.#lane.run(async () => {
      const page: Page = { ...request, log, schedules: [], readBytes: 0 };
      const position = await (page.repeating
        ? this.#listRepeating(page, window)
        : this.#listOthers(page, window));
      return { schedules: page.schedules, position, readBytes: page.readBytes };
    });
  }

  /** By id, as each tick moves an entry in the log. Returns where to go on. */
  async #listRepeating(page: Page, { repeats }: Window): Promise<string | undefined> {
    const after = textOf(keyOf(page, page.position));
    const only = page.id && textOf(keyOf(page, page.id));
    const keys = repeats
      .keysOf(page.topicId as TopicId)
      .filter((key) => key > after && (only === '' || key === only))
      .sort();
    const wanted = new Set(keys.slice(0, page.limit));
    const found = new Map<string, ListedSchedule>();
    for (const key of keys) {
      if (isFull(page)) return page.schedules.at(-1)?.id ?? page.position;
      // It may have ticked, or been cancelled, during the last read.
      const entry = repeats.get(key);
      if (entry !== undefined && !found.has(key))
        await this.#read(page, entry.offset as Offset, 1, ({ key: name, value }, offset) => {
          const each = textOf(name);
          const isNewest = offset === entry.offset || offset === repeats.get(each)?.offset;
          if (isNewest && wanted.has(each)) found.set(each, listedOf(name, value!));
        });
      if (found.has(key)) page.schedules.push(found.get(key)!);
    }
    return undefined;
  }

  /** In the order of the log. Returns where to go on. */
  async #listOthers(page: Page, { repeats, totals }: Window): Promise<string | undefined> {
    const repeating = repeats
      .keysOf(page.topicId as TopicId)
      .reduce((sum, key) => sum + weightOf(key.length, repeats.get(key)!.bodyBytes), 0);
    if (totals.weightUnder(page.prefix) <= repeating) return undefined;
    const index = this.#indexFor(page);
    if (!(await this.#catchUp(page, index))) return page.position;
    let from = Number(page.position) as Offset;
    const take = ({ key, value }: StoredRecord, offset: Offset): void => {
      if (offset < from || page.schedules.length >= page.limit) return;
      from = (offset + 1) as Offset;
      if (!hasPrefix(key, page.prefix) || !index.live.has(key, offset)) return;
      if (!isRepeating(value!) && placeOf(targetIn(value!)).topicId === page.topicId)
        page.schedules.push(listedOf(key, value!));
    };
    let { stretches } = index;
    if (page.id !== '') {
      const at = index.live.offsetOf(keyOf(page, page.id)) as Offset | undefined;
      stretches = at === undefined ? [] : [{ from: at, to: (at + 1) as Offset }];
    }
    for (const stretch of stretches) {
      for (from = Math.max(from, stretch.from) as Offset; from < stretch.to; ) {
        if (isFull(page)) return `${from}`;
        const next = await this.#read(page, from, SCAN_BYTES, (record, offset) => {
          if (offset < stretch.to) take(record, offset);
        });
        if (page.schedules.length < page.limit) from = Math.min(next, stretch.to) as Offset;
      }
    }
    return undefined;
  }

  /**
   * Returns whether the index has reached the end of the log. Compaction may take a tombstone that
   * it has not seen, but only after the record that the tombstone deletes.
   */
  async #catchUp(page: Page, index: Index): Promise<boolean> {
    for (const end = page.log.endOffset; index.end < end; ) {
      if (isFull(page)) return false;
      const from = Math.max(index.end, page.log.startOffset) as Offset;
      let hasAny = false;
      index.end = await this.#read(page, from, SCAN_BYTES, ({ key, value }, offset) => {
        if (offset < from || !hasPrefix(key, page.prefix)) return;
        index.live.apply(key, value, offset);
        hasAny ||= value !== null;
      });
      if (!hasAny) continue;
      const last = index.stretches.at(-1);
      if (last?.to === from) last.to = index.end;
      else index.stretches.push({ from, to: index.end });
    }
    return true;
  }

  async #read(page: Page, ...read: Parameters<ScheduleLog['read']>): Promise<Offset> {
    await nextTurn(this.#parts.timers);
    const { next, bytes } = await page.log.read(...read);
    page.readBytes += bytes;
    return next;
  }

  #indexFor({ log, shard, prefix }: Page): Index {
    const { random, timers } = this.#parts;
    const name = `${shard} ${prefix}`;
    const known = this.#indexes.get(name);
    this.#drop(name);
    let bytes = [...this.#indexes.values()].reduce((sum, { live }) => sum + live.bytes, 0);
    for (const [other, { live }] of this.#indexes) {
      if (bytes <= MAX_INDEX_BYTES && this.#indexes.size < MAX_INDEXES) break;
      bytes -= live.bytes;
      this.#drop(other);
    }
    // The log may have been cut between two leaderships. An index in constant use fills with the
    // keys of records that are gone.
    const isUsable =
      known?.log === log && known.live.bytes <= MAX_INDEX_BYTES + 128 * known.live.totals.count;
    const index: Index = isUsable
      ? known
      : {
          log,
          live: new LiveRecords([random.uint32(), random.uint32()]),
          stretches: [],
          end: log.startOffset,
        };
    index.timer = timers.after(IDLE_MS, () => this.#drop(name));
    index.timer.unref();
    this.#indexes.set(name, index);
    return index;
  }

  #drop(name: string): void {
    this.#indexes.get(name)?.timer?.cancel();
    this.#indexes.delete(name);
  }
}
