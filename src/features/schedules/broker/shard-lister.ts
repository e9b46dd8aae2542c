import { nextTurn } from '../../../base/env/abortable.ts';
import { SerialQueue } from '../../../base/env/concurrency.ts';
import type { Offset, TopicId } from '../../../base/model/ids.ts';
import type {
  ListScheduledRequest,
  ListScheduledResponse,
} from '../../../base/rpc/generated/varve/internal/v1/scheduler.ts';
import type { ListedSchedule } from '../../../base/rpc/generated/varve/v1/schedule.ts';
import { listedOf } from '../rules/listed.ts';
import { type LogRange, mayHold, topicBits } from '../rules/log-ranges.ts';
import {
  entryName,
  hasPrefix,
  isRepeating,
  placeOf,
  type StoredRecord,
  shortTopicIdOf,
  targetIn,
  textOf,
} from '../rules/stored-records.ts';
import { weightOf } from '../rules/totals.ts';
import type { Window } from '../rules/window.ts';
import { READ_BYTES, type ScheduleLog, type ShardLogDeps } from './shard-log.ts';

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
  readonly #deps: ShardLogDeps;
  readonly #queue = new SerialQueue();

  constructor(deps: ShardLogDeps) {
    this.#deps = deps;
  }

  /** The response may have what is not committed yet. */
  list(
    log: ScheduleLog,
    window: Window,
    request: ListScheduledRequest,
  ): Promise<ListScheduledResponse> {
    return this.#queue.run(async () => {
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
      // The schedule may tick or be cancelled during any read, and compaction may then remove its
      // record.
      for (let at = -1; !found.has(key) && (repeats.get(key)?.offset ?? at) > at;) {
        at = repeats.get(key)!.offset;
        await this.#read(page, at as Offset, 1, ({ key: name, value }, offset) => {
          const each = textOf(name);
          const isAhead = wanted.has(each) && offset === repeats.get(each)?.offset;
          if (offset === at || isAhead)
            found.set(each, listedOf(name, value!, page.partitionCount));
        });
      }
      if (found.has(key)) page.schedules.push(found.get(key)!);
    }
    return undefined;
  }

  /** In the order of the log. Returns where to go on. */
  async #listOthers(page: Page, window: Window): Promise<string | undefined> {
    const { repeats, live, ranges } = window;
    const topicId = page.topicId as TopicId;
    const repeating = repeats
      .keysOf(topicId)
      .reduce((sum, key) => sum + weightOf(key.length, repeats.get(key)!.bodyBytes), 0);
    if (live.totals.weightUnder(page.prefix) <= repeating) return undefined;
    let from = Number(page.position);
    const take = ({ key, value }: StoredRecord, offset: Offset): void => {
      if (offset < from || page.schedules.length >= page.limit) return;
      from = offset + 1;
      if (!hasPrefix(key, page.prefix) || !live.has(key, offset)) return;
      if (!isRepeating(value!) && placeOf(targetIn(value!)).topicId === topicId)
        page.schedules.push(listedOf(key, value!, page.partitionCount));
    };
    if (page.id !== '') {
      const key = keyOf(page, page.id);
      // The schedule may be replaced during the read.
      for (let at = live.offsetOf(key); at !== undefined && at >= from; at = live.offsetOf(key)) {
        if (isFull(page)) return `${from}`;
        await this.#read(page, at as Offset, 1, (record, offset) => {
          if (offset === at) take(record, offset);
        });
        if (page.schedules.length > 0) break;
        from = at + 1;
      }
      return undefined;
    }
    const bits = topicBits(shortTopicIdOf(topicId));
    const find = () => ranges.find(from, READ_BYTES, (each: LogRange) => mayHold(each, bits));
    for (let wanted = find(); wanted !== undefined; wanted = find()) {
      if (isFull(page)) return `${from}`;
      const next = await this.#read(page, wanted.from as Offset, wanted.bytes, take);
      if (page.schedules.length < page.limit) from = next;
    }
    return undefined;
  }

  async #read(page: Page, ...read: Parameters<ScheduleLog['read']>): Promise<Offset> {
    await nextTurn(this.#deps.timers);
    const { next, bytes } = await page.log.read(...read);
    page.readBytes += bytes;
    return next;
  }
}
