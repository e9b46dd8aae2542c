import type { Clock } from '../../../base/env/ports.ts';
import { changeText } from '../../../base/model/event-text.ts';
import type { ClusterEvent } from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import { type EventKind, type Happening, NAMED_MAX } from './events-of.ts';

const KEPT_MAX = 200;
/**
 * Changes of partitions for one reason make one event in this time. A large move ends in thousands of
 * entries.
 */
const GATHER_MS = 5_000;
/** Ids follow the positions in the metadata log, so those of the next controller are higher. */
const IDS_PER_POSITION = 1_000;

const LINES: { readonly [kind in EventKind]: readonly ['info' | 'warn', string, field?: string] } =
  {
    'broker-fenced': ['warn', 'a broker was fenced', 'broker'],
    'broker-unfenced': ['info', 'a broker came into service', 'broker'],
    'broker-removed': ['info', 'a broker was removed', 'broker'],
    'broker-degraded': ['warn', 'a broker is degraded', 'broker'],
    'broker-recovered': ['info', 'a broker is no longer degraded', 'broker'],
    'broker-replaced': ['warn', 'an empty data directory replaces that of a broker', 'broker'],
    'vote-passing': ['warn', 'the vote of a node passes to another', 'broker'],
    'vote-settled': ['info', 'the passing of a vote has ended', 'broker'],
    'replicas-moving': ['info', 'replicas move to other brokers'],
    'leaders-moved': ['info', 'partitions have new leaders'],
    'leaders-lost': ['warn', 'partitions have lost their leaders'],
    'partitions-added': ['info', 'partitions were added to a topic', 'topic'],
    'queue-reset': ['info', 'a queue was reset', 'queue'],
    'topic-settings': ['info', 'settings of a topic were changed', 'topic'],
    'group-settings': ['info', 'settings of a group were changed', 'group'],
    'broker-settings': ['info', 'settings of brokers were changed', 'broker'],
  };

type Unnumbered = Happening & Pick<ClusterEvent, 'timeMs' | 'reason'>;

/**
 * The latest events of the cluster, in memory. The active controller makes and logs them. The other
 * nodes get copies in the responses to their heartbeats, so the events outlive the controller.
 */
export class EventLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #events: ClusterEvent[] = [];
  #position = 0;
  /** By kind and reason. */
  readonly #gathering = new Map<string, { readonly untilMs: number; held?: Unnumbered }>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  get lastId(): number {
    return this.#events.at(-1)?.id ?? 0;
  }

  /**
   * The events after `id`, the oldest first. Heartbeats call this all the time, so gathering needs
   * no timer.
   */
  after(id: number): ClusterEvent[] {
    this.release(this.#clock.monotonicMs());
    return id < this.lastId ? this.#events.filter((event) => event.id > id) : [];
  }

  /** Takes the events of the committed entry at `position`. */
  record(position: number, happenings: readonly Happening[], reason: string): void {
    const nowMs = this.#clock.monotonicMs();
    this.release(nowMs);
    this.#position = position;
    for (const happening of happenings) {
      const event = { ...happening, timeMs: Math.floor(this.#clock.wallMs()), reason };
      const key = `${event.kind} ${reason}`;
      const open = this.#gathering.get(key);
      if (open !== undefined) {
        open.held = open.held === undefined ? event : joined(open.held, event);
        continue;
      }
      this.#publish(event);
      if (/^(leaders|replicas)/.test(event.kind))
        this.#gathering.set(key, { untilMs: nowMs + GATHER_MS });
    }
  }

  /** Takes copies from the controller, which has logged them. */
  copy(events: readonly ClusterEvent[]): void {
    const { lastId } = this;
    this.#events = [...this.#events, ...events.filter(({ id }) => id > lastId)].slice(-KEPT_MAX);
  }

  /** Publishes what was gathered until `nowMs`; by default all. */
  release(nowMs: number = Number.POSITIVE_INFINITY): void {
    for (const [key, { untilMs, held }] of this.#gathering) {
      if (untilMs > nowMs) break;
      this.#gathering.delete(key);
      if (held !== undefined) this.#publish(held);
    }
  }

  #publish(event: Unnumbered): void {
    this.copy([{ ...event, id: Math.max(this.#position * IDS_PER_POSITION, this.lastId + 1) }]);
    const { kind, subject, count, changes, reason } = event;
    const [level, message, field] = LINES[kind];
    const fields = {
      ...(subject === '' ? { count } : { [field!]: subject }),
      ...(changes.length > 0 && { changes: changes.map((each) => changeText(kind, each)) }),
      reason,
    };
    this.#logger[level](fields, message);
  }
}

const joined = (first: Unnumbered, next: Unnumbered): Unnumbered => ({
  ...next,
  count: first.count + next.count,
  changes: [...first.changes, ...next.changes].slice(0, NAMED_MAX),
});
