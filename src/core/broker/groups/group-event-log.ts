import type { Clock, Timer, Timers } from '../../../base/env/ports.ts';
import { changeText } from '../../../base/model/event-text.ts';
import type { GroupEvent } from '../../../base/rpc/generated/varve/v1/group.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { GroupHappening } from '../../group/group-events.ts';

const WINDOW_MS = 60_000;
/** Lines of one kind in a window. Each kind has its own limits, so that joins hide no reset. */
const LINES_MAX = { ofGroup: 20, ofNode: 200 };
const NAMED_MAX = 10;

const MESSAGES: Readonly<Record<GroupHappening['kind'], string>> = {
  'member-joined': 'a member joined a group',
  'member-rejoined': 'a member joined its group again',
  'member-left': 'a member left a group',
  'member-expired': 'a member of a group expired',
  'rebalance-began': 'a group began to rebalance',
  'rebalance-ended': 'a group has rebalanced',
  'offsets-reset': 'offsets of a group were reset',
  'offsets-deleted': 'offsets of a group were deleted',
  'group-deleted': 'a group was deleted',
};

/** The events of one kind in this window. */
interface Counted {
  lines: number;
  readonly linesByGroup: Map<string, number>;
  omitted: number;
  /** The first few groups whose events were omitted. */
  readonly groups: Set<string>;
}

interface LogDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Writes the events of groups to the node's log, at a bounded rate, and counts what it omits. */
export class GroupEventLog {
  readonly #deps: LogDeps;
  readonly #kinds = new Map<string, Counted>();
  #untilMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(deps: LogDeps) {
    this.#deps = deps;
  }

  write(group: string, { kind, subject, count, changes, reason }: GroupEvent): void {
    if (!this.#admits(group, kind)) return;
    const fields = {
      group,
      ...(subject !== '' && { member: subject }),
      ...(changes.length > 0 && { count, changes: changes.map((each) => changeText(kind, each)) }),
      reason,
    };
    this.#deps.logger.info(fields, MESSAGES[kind as GroupHappening['kind']]);
  }

  /** Tells what was omitted, and ends the window. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#untilMs = Number.NEGATIVE_INFINITY;
    for (const [kind, { omitted: count, groups }] of this.#kinds) {
      if (count === 0) continue;
      const fields = { kind, count, groups: [...groups] };
      this.#deps.logger.info(fields, 'further events of groups were not logged');
    }
    this.#kinds.clear();
  }

  #admits(group: string, kind: string): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs >= this.#untilMs) {
      this.flush();
      this.#untilMs = nowMs + WINDOW_MS;
    }
    const counted: Counted = this.#kinds.get(kind) ?? {
      lines: 0,
      linesByGroup: new Map(),
      omitted: 0,
      groups: new Set(),
    };
    this.#kinds.set(kind, counted);
    const own = counted.linesByGroup.get(group) ?? 0;
    if (own < LINES_MAX.ofGroup && counted.lines < LINES_MAX.ofNode) {
      counted.lines++;
      counted.linesByGroup.set(group, own + 1);
      return true;
    }
    counted.omitted++;
    if (counted.groups.size < NAMED_MAX) counted.groups.add(group);
    this.#timer ??= this.#deps.timers.after(Math.ceil(this.#untilMs - nowMs), () => this.flush());
    this.#timer.unref();
    return false;
  }
}
