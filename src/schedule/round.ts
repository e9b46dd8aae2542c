import { ByteWriter } from '../codec/writer.ts';
import type { TopicId } from '../model/ids.ts';
import type { Refusal } from '../model/refusal.ts';
import { batchRoomOf, refusalOf, type TargetTopic } from './admission.ts';
import {
  bytesOf,
  encodeOutbox,
  hasKey,
  outboxKey,
  placeOf,
  RECORD_OVERHEAD_BYTES,
  type StoredRecord,
  type Target,
  writeEntry,
} from './stored-records.ts';
import type { Entry, Window } from './window.ts';

/** A round takes some milliseconds at most. One large record may exceed each limit. */
const ROUND_BYTES = 512 * 1024;
const OUTBOX_BYTES = 256 * 1024;
/** An entry that its topic no longer takes is tried again after this time. */
export const POSTPONE_MS: number = 5 * 60_000;

/** What a shard knows when a round begins. */
export interface RoundFacts {
  readonly nowMs: number;
  /** No batch with this producer id and serial was ever sent. */
  readonly producerId: number;
  readonly serial: number;
  /** The targets that have taken their outbox. */
  readonly arrived: ReadonlySet<Target>;
  /** Whether the shard still works for the target. */
  isBusy(target: Target): boolean;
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
  let roundBytes = 0;
  for (const { target } of heads.sort((a, b) => a.dueMs - b.dueMs)) {
    if (roundBytes >= ROUND_BYTES) break;
    const topic = facts.topicOf(placeOf(target).topicId);
    if (topic === 'unknown') {
      round.unknown.push(target);
      continue;
    }
    const room = topic === 'deleted' ? OUTBOX_BYTES : Math.min(OUTBOX_BYTES, batchRoomOf(topic));
    let bytes = 0;
    const due = window.firstOf(target, ({ dueMs, key, bodyBytes }) => {
      const more = key.length + bodyBytes + RECORD_OVERHEAD_BYTES;
      if (dueMs > nowMs || (bytes > 0 && bytes + more > room)) return false;
      bytes += more;
      return true;
    });
    roundBytes += bytes;
    if (topic === 'deleted') {
      for (const { key } of due) round.records.push({ key: bytesOf(key), value: null });
      round.dropped += due.length;
    } else {
      pack(round, { target, topic, due }, facts);
    }
  }
  return round;
}

function pack(
  round: Round,
  { target, topic, due }: { target: Target; topic: TargetTopic; due: Entry[] },
  { nowMs, producerId, serial }: RoundFacts,
): void {
  if (due[0]!.body === null) {
    round.unread.set(
      target,
      due.filter(({ body }) => body === null),
    );
    return;
  }
  const bodies: string[] = [];
  for (const entry of due) {
    const { key, body } = entry;
    if (body === null) break;
    // The settings of the topic may have changed since the record was scheduled.
    const refusal = refusalOf(topic, body.length, hasKey(body));
    if (refusal === null) bodies.push(body);
    else round.postponed.push({ topic: topic.name, entry, refusal });
    const value = refusal && writeEntry(new ByteWriter(), nowMs + POSTPONE_MS, target, body);
    round.records.push({ key: bytesOf(key), value });
  }
  if (bodies.length === 0) return;
  const value = encodeOutbox({ dueMs: due[0]!.dueMs, producerId, serial }, bodies);
  round.records.push({ key: outboxKey(target), value });
}
