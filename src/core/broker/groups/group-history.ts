import type { Clock, Timers } from '../../../base/env/ports.ts';
import { headlineOf } from '../../../base/model/event-text.ts';
import { spanText } from '../../../base/model/quantities.ts';
import type { StateBudget, StateHolder } from '../../../base/model/state-budget.ts';
import type { GroupEvent } from '../../../base/rpc/generated/varve/v1/group.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { GroupHappening } from '../../group/group-events.ts';
import { GroupEventLog } from './group-event-log.ts';

const EVENTS_MAX = 50;
/** Of all groups of the node. */
const BYTES_MAX = 4 * 1024 ** 2;
const CHANGES_MAX = 10;
const [SUBJECT_MAX, REASON_MAX] = [256, 800];
/** What the objects take in the heap, without their texts. */
const BYTES = { group: 300, event: 250, change: 150 };
/**
 * In Kafka's protocol a reset looks like the commit of a consumer that chooses its own partitions.
 * A client counts as such a consumer after so many steps forward, each soon after the last.
 */
const ROUTINE = { steps: 3, gapMs: 60_000 };

export interface RecentEvents {
  /** The oldest first. */
  readonly events: readonly GroupEvent[];
  /** Nothing is known of the time before. */
  readonly sinceMs: number;
}

interface Kept {
  readonly event: GroupEvent;
  readonly bytes: number;
  /** Of a commit that may be routine: the steps of its client so far. */
  readonly run: { readonly steps: number; lastMs: number } | undefined;
}

interface Entry {
  readonly shard: ShardHistory;
  readonly kept: Kept[];
  sinceMs: number;
  bytes: number;
}

interface HistoryDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly stateBudget: StateBudget;
}

/**
 * The recent events of the groups that this node coordinates. They are a cache in the node's budget:
 * the group that has been quiet for longest loses its events first.
 */
export class GroupHistory implements StateHolder {
  readonly kind = 'group-events';
  readonly name = '';
  readonly isCache = true;
  readonly log: GroupEventLog;
  readonly #deps: HistoryDeps;
  /** The one that has been quiet for longest comes first. */
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
    this.log = new GroupEventLog(deps);
  }

  /** For a shard that has just been loaded. */
  open(): ShardHistory {
    return new ShardHistory(this, this.#nowMs);
  }

  giveWay(wantedBytes: number): number {
    const before = this.#bytes;
    for (const [groupId, { shard, kept }] of this.#entries) {
      if (before - this.#bytes >= wantedBytes) break;
      shard.sinceMs = Math.max(shard.sinceMs, kept.at(-1)!.event.timeMs);
      this.#drop(groupId);
    }
    this.#charge();
    return before - this.#bytes;
  }

  /** This and the next two are for `ShardHistory`. */
  add(
    shard: ShardHistory,
    groupId: string,
    happening: GroupHappening,
    mayBeRoutine: boolean,
  ): void {
    const [event, lastMs] = [eventOf(happening, this.#nowMs), this.#deps.clock.monotonicMs()];
    const entry = this.#entries.get(groupId) ?? {
      shard,
      kept: [],
      sinceMs: shard.sinceMs,
      bytes: BYTES.group + 2 * groupId.length,
    };
    const earlier = entry.kept.findLast(
      ({ run, event: { reason } }) =>
        mayBeRoutine && run && lastMs - run.lastMs < ROUTINE.gapMs && reason === event.reason,
    )?.run;
    if (earlier?.steps === ROUTINE.steps) {
      earlier.lastMs = lastMs;
      return;
    }
    this.log.write(groupId, event);
    this.#drop(groupId);
    const run = mayBeRoutine ? { steps: (earlier?.steps ?? 0) + 1, lastMs } : undefined;
    const bytes = bytesOf(event);
    entry.bytes += bytes;
    if (entry.kept.push({ event, bytes, run }) > EVENTS_MAX) {
      const oldest = entry.kept.shift()!;
      entry.bytes -= oldest.bytes;
      entry.sinceMs = oldest.event.timeMs;
    }
    this.#entries.set(groupId, entry);
    this.#bytes += entry.bytes;
    this.giveWay(this.#bytes - BYTES_MAX);
  }

  find(shard: ShardHistory, groupId: string): RecentEvents {
    const { kept = [], sinceMs = shard.sinceMs } = this.#entries.get(groupId) ?? {};
    return { events: kept.map(({ event }) => event), sinceMs };
  }

  forget(shard: ShardHistory): void {
    for (const [groupId, entry] of this.#entries) if (entry.shard === shard) this.#drop(groupId);
    this.#charge();
  }

  #drop(groupId: string): void {
    this.#bytes -= this.#entries.get(groupId)?.bytes ?? 0;
    this.#entries.delete(groupId);
  }

  #charge(): void {
    this.#deps.stateBudget.heap.charge(this, this.#bytes);
  }

  get #nowMs(): number {
    return Math.floor(this.#deps.clock.wallMs());
  }
}

/** The events of the groups of one shard. They end with it, as the next coordinator has the rest. */
export class ShardHistory {
  /** For the groups that have no events in memory. */
  sinceMs: number;
  readonly #history: GroupHistory;
  #isEnded = false;

  constructor(history: GroupHistory, sinceMs: number) {
    this.#history = history;
    this.sinceMs = sinceMs;
  }

  /** Logs and keeps an event. For `mayBeRoutine`, see `ROUTINE`. */
  note(groupId: string, happening: GroupHappening, mayBeRoutine = false): void {
    if (this.#isEnded) this.log(groupId, happening);
    else this.#history.add(this, groupId, happening, mayBeRoutine);
  }

  /** Logs an event without keeping it. */
  log(groupId: string, happening: GroupHappening): void {
    this.#history.log.write(groupId, eventOf(happening, 0));
  }

  /** @param cause the event that has begun the rebalance, or a reason */
  rebalanceBegan(groupId: string, cause: GroupHappening | string): void {
    const reason = typeof cause === 'string' ? cause : headlineOf(eventOf(cause, 0));
    this.note(groupId, { kind: 'rebalance-began', subject: '', reason });
  }

  rebalanceEnded(groupId: string, tookMs: number): void {
    const reason = `all members have their partitions, after ${spanText(Math.round(tookMs))}`;
    this.note(groupId, { kind: 'rebalance-ended', subject: '', reason });
  }

  of(groupId: string): RecentEvents {
    return this.#history.find(this, groupId);
  }

  end(): void {
    this.#isEnded = true;
    this.#history.forget(this);
  }
}

const eventOf = (
  { kind, subject, reason, changes = [] }: GroupHappening,
  timeMs: number,
): GroupEvent => ({
  timeMs,
  kind,
  subject: copyOf(subject, SUBJECT_MAX),
  count: Math.max(1, changes.length),
  changes: changes.slice(0, CHANGES_MAX),
  reason: copyOf(reason, REASON_MAX),
});

/** A slice of a text would keep all of it in memory. */
const copyOf = (text: string, maxLength: number): string =>
  Buffer.from(text.slice(0, maxLength)).toString();

const bytesOf = ({ subject, reason, changes }: GroupEvent): number =>
  changes.reduce(
    (sum, { name }) => sum + BYTES.change + name.length,
    BYTES.event + 2 * (subject.length + reason.length),
  );
