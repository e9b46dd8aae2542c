import type { ByteWriter } from '../../../base/codec/writer.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import type { ScheduleEntry } from '../../../base/rpc/generated/varve/v1/schedule.ts';
import { MAX_REPEATS, type RepeatingEntry, Repeats } from './repeats.ts';
import type { Now } from './steady-clock.ts';
import {
  bodyBytesIn,
  isRepeating,
  ruleOf,
  type Target,
  textOf,
  writeEntry,
} from './stored-records.ts';
import { firstTick, tickBody } from './ticks.ts';

/** No quota counts the ticks, and each one rewrites its entry. */
const MAX_REPEATING_BYTES = 64 * 1024;

interface Topic {
  readonly name: string;
  readonly topicId: TopicId;
  readonly prefix: string;
}

/** Admits the repeating entries of one request. Each sees what the entries before it have done. */
export class RepeatAdmission {
  readonly #stored: Repeats;
  readonly #topic: Topic;
  readonly #nowMs: number;
  readonly #changedKeys = new Set<string>();
  readonly #changed = new Repeats();
  #freeCapacity: number;

  constructor(stored: Repeats, topic: Topic, now: Now) {
    this.#stored = stored;
    this.#topic = topic;
    // While the clock is in doubt, the later time could pass over ticks for as long as the jump is.
    this.#nowMs = now.earliestMs;
    this.#freeCapacity = stored.capacityFor(topic.prefix);
  }

  /** Appends the value of the entry, and returns a view of it. */
  write(
    writer: ByteWriter,
    key: Uint8Array,
    target: Target,
    entry: ScheduleEntry,
  ): Uint8Array | Refusal {
    const standing = this.#standing(key);
    const tickMs = firstTick(entry, standing, this.#nowMs);
    if (typeof tickMs === 'string') return refuse('INVALID_REQUEST', tickMs);
    if (standing === undefined && this.#freeCapacity-- <= 0) {
      const detail = `a partition of __scheduled may hold ${MAX_REPEATS} repeating records, and topic ${this.#topic.name} has used its share; cancel some`;
      return refuse('SCHEDULES_FULL', detail);
    }
    const value = writeEntry(
      writer,
      tickMs,
      target,
      tickBody(entry, tickMs, this.#topic.topicId),
      ruleOf(entry.repeat!),
    );
    if (bodyBytesIn(value) <= MAX_REPEATING_BYTES) return value;
    const detail = `the record has ${bodyBytesIn(value)} bytes with the headers of a tick; one that repeats may have ${MAX_REPEATING_BYTES}`;
    return refuse('MESSAGE_TOO_LARGE', detail);
  }

  /**
   * Whether an entry needs capacity. A service that gives its schedules again must start also when
   * there is none.
   */
  grows(key: Uint8Array, value: Uint8Array): boolean {
    return !isRepeating(value) || bodyBytesIn(value) > (this.#standing(key)?.bodyBytes ?? 0);
  }

  /** Takes in a record that the request will store, of whatever kind. */
  note(key: Uint8Array, value: Uint8Array | null): void {
    this.#changedKeys.add(textOf(key));
    this.#changed.apply(textOf(key), key, value, 0);
  }

  #standing(keyBytes: Uint8Array): RepeatingEntry | undefined {
    const key = textOf(keyBytes);
    const entry = (this.#changedKeys.has(key) ? this.#changed : this.#stored).get(key);
    // Two topics from before metadata.version 6 may share a prefix.
    return entry?.topicId === this.#topic.topicId ? entry : undefined;
  }
}
