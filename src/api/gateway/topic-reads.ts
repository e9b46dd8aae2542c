import type { Timer } from '../../base/env/ports.ts';
import { movedText } from '../../base/model/cutover.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { WATCHED_CURSORS_LEVEL } from '../../base/model/features.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import { MAX_RECORDS } from '../../base/rpc/api/record-service.ts';
import { onBehalfOf } from '../../base/rpc/callers.ts';
import type {
  ReadRequest,
  ReadResponse,
  Record,
} from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { StartPosition } from '../../client/api/consumer.ts';
import type { TopicMetadata } from '../../client/cluster/cluster-metadata.ts';
import { VarveError } from '../../client/errors.ts';
import { isTransient } from '../../client/keys/keyed-topic.ts';
import { noPartition } from '../../client/producer/partitioner.ts';
import {
  bound,
  type Call,
  MAX_WAIT_MS,
  notNegative,
  type ReadCall,
  TIMEOUT_MS,
  topicOf,
} from './call.ts';
import { endsOf, timeOf, timesOf } from './read-range.ts';
import { type SeenTo, seenAfter } from './read-tombstones.ts';
import type { NeedsPermit } from './response-permit.ts';
import type { Sessions } from './sessions.ts';
import { invalid, recreated } from './statuses.ts';
import { hashOf, MAX_CURSOR_MS, type TopicCursor, writeTopicCursor } from './tokens.ts';
import { endsFor, type ReadStart, TopicReader } from './topic-reader.ts';
import { Watch } from './watch.ts';

/** A reader that its caller has not used for so long is closed. */
const IDLE_MS = 10_000;

/** `Read` without a key. A cursor says all, so the readers that are kept only save time. */
export class TopicReads {
  readonly #sessions: Sessions;
  /** All readers, with the key and the timer of those that are idle. */
  readonly #readers = new Map<TopicReader, { key: string; timer: Timer } | undefined>();
  /** Many callers may follow a topic at the same offsets. */
  readonly #idle = new Map<string, Set<TopicReader>>();
  /** By user, client id and cursor. */
  readonly #watches = new Map<string, Watch>();

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
  }

  async read(
    call: ReadCall,
    request: ReadRequest,
    given: TopicCursor | undefined,
  ): Promise<ReadResponse> {
    const { node, caller } = call;
    const limit = bound('limit', request.limit, MAX_RECORDS, MAX_RECORDS);
    const waitMs = bound('wait_ms', request.waitMs, 0, MAX_WAIT_MS);
    const start = await startOf(call, request, given);
    const copy = node.movedTo(request.topic);
    const hasEnd =
      start.ends !== undefined || (start.times?.untilMs ?? MAX_CURSOR_MS) < MAX_CURSOR_MS;
    if (copy !== undefined && !hasEnd && (await isAtEnd(call, start)))
      throw new ApiError(Errors.POLICY_VIOLATION, movedText(request.topic, copy));
    const fields = {
      node: node.nodeId,
      topic: hashOf(start.topic.topicId),
      partition: request.partition ?? -1,
      times: start.times,
    };
    const seenTo = seenAtStart(call, request, given, start);
    const first = writeTopicCursor({ ...fields, offsets: start.offsets, seenTo });
    const asked = `${onBehalfOf(caller)} ${request.topic} ${request.untilCursor} ${request.skipDeleted}`;
    const keyOf = (cursor: string): string => `${asked} ${cursor}`;
    // A caller must not wait for another one's quota.
    const place = JSON.stringify([
      caller.principal,
      caller.clientId,
      start.topic.topicId,
      first,
      request.untilCursor,
    ]);
    const untilMs = node.env.clock.monotonicMs() + waitMs;
    const leftMs = (): number => Math.max(0, untilMs - node.env.clock.monotonicMs());
    const response = { records: [], cursor: first, warnings: [], version: -1, erased: false };
    if (start.ends?.every((end, at) => start.offsets[at]! >= end)) return response;
    let other = this.#idle.has(keyOf(first)) ? undefined : this.#watches.get(place);
    while (other !== undefined && leftMs() > 0) {
      caller.signal.throwIfAborted();
      await other.follow(untilMs, caller.signal);
      other = other.hasNews ? undefined : this.#watches.get(place);
    }
    if (other !== undefined && (await isAtEnd(call, start))) return response;
    caller.signal.throwIfAborted();
    const watch = new Watch(node.env);
    if (!this.#watches.has(place)) this.#watches.set(place, watch);
    try {
      const readOwn = () => this.#readOwn(call, start, keyOf(first), limit, leftMs);
      let read = await readOwn();
      for (; 'neededBytes' in read; read = await readOwn())
        await call.permit.take(read.neededBytes);
      const { reader, records } = read;
      const { offsets, warnings } = reader;
      const page = { records, ends: offsets, warnings };
      const seen = await (seenTo && seenAfter(call, start, seenTo, page))?.catch((error) => {
        reader.end();
        throw error;
      });
      const cursor = writeTopicCursor({ ...fields, offsets, seenTo: seen });
      watch.hasNews = cursor !== first;
      if (watch.hasNews || this.#watches.get(place) === watch)
        this.#park(call, reader, keyOf(cursor));
      else reader.end();
      return { ...response, records, cursor, warnings: warnings.splice(0) };
    } catch (error) {
      watch.hasNews = !caller.signal.aborted;
      throw explained(error, request.topic);
    } finally {
      if (this.#watches.get(place) === watch) this.#watches.delete(place);
      watch.end();
    }
  }

  /**
   * Reads with the reader that is kept under `key`, or with a new one. A call that needs a permit
   * puts its reader back, so that the node can end it and free its cache.
   */
  async #readOwn(
    call: ReadCall,
    start: ReadStart,
    key: string,
    limit: number,
    leftMs: () => number,
  ): Promise<{ reader: TopicReader; records: Record[] } | NeedsPermit> {
    const [kept] = this.#idle.get(key) ?? [];
    const open = (): TopicReader => this.#open(call, start, limit);
    for (let reader = kept ?? open(); ; reader = open()) {
      this.#unpark(reader);
      try {
        const read = await reader.read(call, limit, leftMs());
        if (Array.isArray(read)) return { reader, records: read };
        this.#park(call, reader, key);
        return read;
      } catch (error) {
        // Records of other times may take longer than one call. Its repeat goes on from here.
        if (start.times !== undefined && call.caller.signal.aborted) {
          this.#park(call, reader, key);
          throw error;
        }
        reader.end();
        // It may have failed while it was idle, before an undelete or a new grant.
        const mayBeOver = reader === kept && VarveError.is(error) && !isTransient(error);
        if (!mayBeOver) throw error;
      }
    }
  }

  close(): void {
    for (const reader of this.#readers.keys()) reader.end(new ApiError(Errors.BROKER_STOPPING));
  }

  #open(call: Call, start: ReadStart, limit: number): TopicReader {
    return this.#sessions.add(call.caller.principal, () => {
      const reader: TopicReader = new TopicReader(call, start, limit, {
        onResize: () => this.#sessions.resize(reader),
        onEnd: () => {
          this.#unpark(reader);
          this.#readers.delete(reader);
          this.#sessions.delete(reader);
        },
      });
      this.#readers.set(reader, undefined);
      return reader;
    });
  }

  #park({ node }: Call, reader: TopicReader, key: string): void {
    if (!this.#readers.has(reader)) return;
    this.#readers.set(reader, { key, timer: node.env.timers.after(IDLE_MS, () => reader.end()) });
    this.#idle.set(key, (this.#idle.get(key) ?? new Set<TopicReader>()).add(reader));
    this.#sessions.touch(reader);
  }

  #unpark(reader: TopicReader): void {
    const parked = this.#readers.get(reader);
    if (parked === undefined) return;
    parked.timer.cancel();
    this.#readers.set(reader, undefined);
    const others = this.#idle.get(parked.key)!;
    others.delete(reader);
    if (others.size === 0) this.#idle.delete(parked.key);
  }

  /** Closes a reader that no call uses. False if there is none. */
  dropIdle(): boolean {
    const [[reader] = []] = this.#idle.values();
    reader?.end();
    return reader !== undefined;
  }
}

async function startOf(
  call: Call,
  request: ReadRequest,
  cursor: TopicCursor | undefined,
): Promise<ReadStart> {
  const { partition, skipDeleted } = request;
  const first = notNegative('partition', partition ?? 0);
  if (cursor !== undefined && cursor.partition !== (partition ?? -1))
    throw invalid(
      `the cursor is of ${cursor.partition < 0 ? 'all partitions' : `partition ${cursor.partition}`}; keep the field partition as it was`,
    );
  const last = first + Math.max(1, cursor?.offsets.length ?? 0) - 1;
  const load = async (partition: number): Promise<TopicMetadata> => {
    const topic = await topicOf(call, request.topic, partition);
    if (cursor !== undefined && cursor.topic !== hashOf(topic.topicId)) throw recreated(topic.name);
    return topic;
  };
  // A topic that was created again may never get the partitions of the cursor.
  const known = await load(0);
  const topic = last < known.partitions.length ? known : await load(last);
  if (last >= topic.partitions.length) throw noPartition(topic, last);
  const count = partition === undefined ? topic.partitions.length : 1;
  const places = placesOf(topic.name, first, count);
  const times = timesOf(call, request, cursor);
  const ends = endsOf(request, topic.topicId, count);
  const limits = { readCommitted: true, timeoutMs: TIMEOUT_MS, signal: call.caller.signal };
  // A partition that is newer than the cursor is read from its beginning.
  const offsets = cursor
    ? places.map((_, at) => cursor.offsets[at] ?? 0)
    : await call.client.deps.offsets
        .find(places, positionOf(request, count), { ...limits, needsAll: !skipDeleted })
        .catch((error: unknown) => {
          throw explained(error, topic.name);
        });
  return { topic, first, offsets, ends, times, skipDeleted };
}

/** Undefined while nodes of 0.5.0 may get the cursor. */
function seenAtStart(
  { node }: Call,
  { fromLatest }: ReadRequest,
  cursor: TopicCursor | undefined,
  { offsets }: ReadStart,
): SeenTo | undefined {
  if (cursor?.seenTo !== undefined) return cursor.seenTo;
  if (node.metadataLevel() < WATCHED_CURSORS_LEVEL) return undefined;
  // A reader that begins at the end needs every change from there on.
  return cursor === undefined && fromLatest ? offsets : [];
}

async function isAtEnd(call: Call, { topic, first, offsets }: ReadStart): Promise<boolean> {
  const places = placesOf(topic.name, first, offsets.length);
  const ends = await endsFor(call, places, offsets, call.caller.signal);
  return ends.every((end, at) => end === offsets[at]);
}

const placesOf = (topic: string, first: number, count: number): TopicPartition[] =>
  Array.from({ length: count }, (_, at) => ({ topic, partition: first + at }));

function positionOf(
  { topic, fromLatest, fromOffset, fromTimestampMs }: ReadRequest,
  partitions: number,
): StartPosition {
  if (fromTimestampMs !== undefined)
    return { timestampMs: timeOf('from_timestamp_ms', fromTimestampMs) };
  if (fromOffset === undefined) return fromLatest ? 'latest' : 'earliest';
  if (partitions > 1)
    throw invalid(
      `${topic} has ${partitions} partitions, so from_offset needs the field partition`,
    );
  return { offset: notNegative('from_offset', fromOffset) };
}

function explained(error: unknown, topic: string): unknown {
  if (!VarveError.is(error)) return error;
  if (error.code === 'INCONSISTENT_TOPIC_ID') return recreated(topic);
  return error.code === 'OFFSET_OUT_OF_RANGE'
    ? new VarveError(error.code, `${error.message}, or set skip_deleted`)
    : error;
}
