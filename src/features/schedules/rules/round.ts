import { ByteWriter } from '../../../base/codec/writer.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { batchCapacityOf, refusalOf, type TargetTopic } from './admission.ts';
import type { Entry } from './entry-buffer.ts';
import type { Repeats } from './repeats.ts';
import {
  bytesOf,
  encodeOutbox,
  entryName,
  hasKey,
  keyIn,
  type Outbox,
  outboxKey,
  placeOf,
  presentPartition,
  RECORD_OVERHEAD_BYTES,
  repeatOf,
  type StoredRecord,
  type Target,
  targetOf,
  unpackOutbox,
  withTick,
  writeEntry,
} from './stored-records.ts';
import { nextTick, type Standing } from './ticks.ts';
import type { Window } from './window.ts';

/** A round takes some milliseconds at most. One large record may exceed each limit. */
const ROUND_BYTES = 512 * 1024;
const OUTBOX_BYTES = 256 * 1024;
/** The most next ticks of cron expressions that a round computes. Equal ones count once. */
const ROUND_CRONS = 32;
/** An entry that its topic no longer takes is tried again after this time. */
export const POSTPONE_MS: number = 5 * 60_000;

/** What a shard knows when a round begins. */
export interface RoundFacts {
  readonly nowMs: number;
  /**
   * No batch with one of these ids and this serial was ever sent. The two targets of a partition do
   * not wait for each other, so they would fence each other under one id.
   */
  readonly producerIds: { readonly fixed: number; readonly byKey: number };
  readonly serial: number;
  /** The targets that have taken their outbox. */
  readonly arrived: ReadonlySet<Target>;
  /** Whether the shard still works for the target. */
  isBusy(target: Target): boolean;
  /** Whether the target has no leader. */
  isDown(target: Target): boolean;
  topicOf(topicId: TopicId): TargetTopic | 'deleted' | 'unknown';
}

export interface Round {
  /** To be appended as one batch, so that an entry is always either waiting or in an outbox. */
  readonly records: StoredRecord[];
  /** The due entries whose bodies must first be read from the log. */
  readonly unread: Map<Target, Entry[]>;
  /** The targets whose topic this broker does not know. It may be new, or deleted. */
  readonly unknown: Target[];
  readonly postponed: {
    readonly topic: string;
    readonly entry: Entry;
    readonly refusal: Refusal;
  }[];
  /** The entries of deleted topics. */
  dropped: number;
}

/** The next ticks of one round. Many entries have the same cron expression. */
class NextTicks {
  readonly #nowMs: number;
  readonly #byRule = new Map<string, number | string>();

  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  /** As `nextTick`. Undefined if the round has no time left for it. */
  after({ rule, tickMs }: Standing): number | string | undefined {
    const repeat = repeatOf(rule);
    if (repeat.cron === '') return nextTick(repeat, tickMs, this.#nowMs);
    const key = `${Math.max(tickMs, this.#nowMs)} ${rule}`;
    if (!this.#byRule.has(key) && this.#byRule.size < ROUND_CRONS)
      this.#byRule.set(key, nextTick(repeat, tickMs, this.#nowMs));
    return this.#byRule.get(key);
  }
}

/**
 * Moves due entries into the outboxes of their targets, and deletes the outboxes that have arrived.
 */
export function planRound(window: Window, facts: RoundFacts): Round {
  const { nowMs, arrived } = facts;
  const round: Round = { records: [], unread: new Map(), unknown: [], postponed: [], dropped: 0 };
  for (const target of arrived) round.records.push({ key: outboxKey(target), value: null });
  const isFree = (target: Target): boolean =>
    !facts.isBusy(target) && (!window.outboxes.has(target) || arrived.has(target));
  const heads = window.heads().filter(({ target, dueMs }) => dueMs <= nowMs && isFree(target));
  const ticks = new NextTicks(nowMs);
  let roundBytes = 0;
  for (const { target } of heads.sort((a, b) => a.dueMs - b.dueMs)) {
    if (roundBytes >= ROUND_BYTES) break;
    const topic = facts.topicOf(placeOf(target).topicId);
    if (topic === 'unknown') {
      round.unknown.push(target);
      continue;
    }
    const maxBytes =
      topic === 'deleted' ? OUTBOX_BYTES : Math.min(OUTBOX_BYTES, batchCapacityOf(topic));
    let bytes = 0;
    const due = window.firstOf(target, ({ dueMs, key, bodyBytes }) => {
      const more = key.length + bodyBytes + RECORD_OVERHEAD_BYTES;
      if (dueMs > nowMs || (bytes > 0 && bytes + more > maxBytes)) return false;
      const standing = topic === 'deleted' ? undefined : window.repeats.get(key);
      // A tick that waits here stands for all of an outage. One in an outbox would have a second.
      if (standing && (facts.isDown(target) || ticks.after(standing) === undefined)) return false;
      bytes += more;
      return true;
    });
    roundBytes += bytes;
    if (topic === 'deleted') {
      for (const { key } of due) round.records.push({ key: bytesOf(key), value: null });
      round.dropped += due.length;
    } else if (due.length > 0) {
      pack(round, { target, topic, due }, facts, { repeats: window.repeats, ticks });
    }
  }
  return round;
}

function pack(
  round: Round,
  { target, topic, due }: { target: Target; topic: TargetTopic; due: Entry[] },
  { nowMs, producerIds, serial }: RoundFacts,
  { repeats, ticks }: { repeats: Repeats; ticks: NextTicks },
): void {
  if (due[0]!.body === null) {
    round.unread.set(
      target,
      due.filter(({ body }) => body === null),
    );
    return;
  }
  const place = placeOf(target);
  const bodies: string[] = [];
  for (const entry of due) {
    const { key, body } = entry;
    if (body === null) break;
    const standing = repeats.get(key);
    const partition = presentPartition(place, keyIn(body), topic.partitionCount);
    if (partition !== place.partition) {
      const moved = targetOf(place.topicId, partition, true);
      const value = writeEntry(new ByteWriter(), entry.dueMs, moved, body, standing?.rule);
      round.records.push({ key: bytesOf(key), value });
      continue;
    }
    const next = standing && ticks.after(standing);
    // The settings of the topic may have changed since the record was scheduled, and this broker
    // may lack a time zone that another one has accepted.
    const refusal =
      typeof next === 'string'
        ? refuse('INVALID_REQUEST', next)
        : refusalOf(topic, body.length, hasKey(body));
    let value: Uint8Array | null = null;
    if (refusal !== null) {
      round.postponed.push({ topic: topic.name, entry, refusal });
      value = writeEntry(new ByteWriter(), nowMs + POSTPONE_MS, target, body, standing?.rule);
    } else {
      bodies.push(body);
      if (typeof next === 'number')
        value = writeEntry(new ByteWriter(), next, target, withTick(body, next), standing!.rule);
    }
    round.records.push({ key: bytesOf(key), value });
  }
  if (bodies.length === 0) return;
  const routing = place.isByKey
    ? { producerId: producerIds.byKey, partitionCount: topic.partitionCount }
    : { producerId: producerIds.fixed, partitionCount: 0 };
  const value = encodeOutbox({ dueMs: due[0]!.dueMs, serial, ...routing }, bodies);
  round.records.push({ key: outboxKey(target), value });
}

/**
 * Replaces an outbox whose keys have moved by entries, which the next round routes anew. To be
 * appended as one batch.
 */
export function reopenOutbox(target: Target, outbox: Outbox, prefix: string): StoredRecord[] {
  const entries = unpackOutbox(outbox, placeOf(target).partition).map(({ id, ...body }) => ({
    key: Buffer.from(entryName(prefix, id)),
    value: writeEntry(new ByteWriter(), outbox.dueMs, target, body),
  }));
  return [{ key: outboxKey(target), value: null }, ...entries];
}
