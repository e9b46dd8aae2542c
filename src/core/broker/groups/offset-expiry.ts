import { partitionName } from '../../../base/model/ids.ts';
import type { PartitionOffset } from '../../group/group-state.ts';
import { expiredOffsets, groupsBeyond, type IdleGroup } from '../../group/offset-rules.ts';
import type { GroupConfig } from './group-config.ts';
import type { GroupRuntime, GroupShardDeps } from './group-runtime.ts';

const DAY_MS = 86_400_000;
/** After this long a group counts as idle, unless offsets have a retention. */
const IDLE_MS = 7 * DAY_MS;
const MAX_LOGGED_OFFSETS = 100;

/**
 * Chooses the retention of each group in a shard, and tells the operator before and after an
 * expiry.
 */
export class OffsetExpiry {
  readonly #config: GroupConfig;
  readonly #runtime: GroupRuntime;
  readonly #deps: GroupShardDeps;
  readonly #usualMs: number;
  readonly #idleMs: number;
  /** When the log announced the expiry of each group, by the monotonic clock. */
  #warnedMs = new Map<string, number>();

  constructor(config: GroupConfig, runtime: GroupRuntime, deps: GroupShardDeps) {
    this.#config = config;
    this.#runtime = runtime;
    this.#deps = deps;
    this.#usualMs = config.retentionMinutes * 60_000 || Number.POSITIVE_INFINITY;
    this.#idleMs = config.retentionMinutes * 60_000 || IDLE_MS;
  }

  /** The time up to which the ages of offsets count. */
  get nowMs(): number {
    return this.#deps.clusterTime.confirmedMs() ?? -1;
  }

  /** Looks at all groups, warns of what expires soon, and returns the retention for each. */
  async plan(
    groupIds: Iterable<string>,
    nextTurn: () => Promise<void>,
  ): Promise<(groupId: string) => number> {
    const { clock, logger } = this.#deps;
    const warnedMs = new Map<string, number>();
    const warn = (groupId: string, setting: string): void => {
      warnedMs.set(groupId, this.#warnedMs.get(groupId) ?? clock.monotonicMs());
      if (this.#warnedMs.has(groupId)) return;
      logger.warn(
        { groupId, setting },
        'the offsets of an idle group expire soon; to keep them, run it or raise the setting',
      );
    };
    const noticeMs = Math.min(DAY_MS, this.#usualMs / 2);
    const idle: IdleGroup[] = [];
    for (const groupId of groupIds) {
      await nextTurn();
      if (this.#expired(groupId, this.#usualMs, noticeMs).length > 0) {
        warn(groupId, 'offsets.retention.minutes');
        continue;
      }
      const [newest] = this.#expired(groupId, this.#idleMs).sort(
        (a, b) => b.committedMs - a.committedMs,
      );
      if (newest !== undefined) idle.push({ groupId, newest });
    }
    const due = new Set<string>();
    for (const groupId of groupsBeyond(this.#config.maxIdleGroups, idle)) {
      warn(groupId, 'offsets.idle.groups.max');
      if (clock.monotonicMs() - warnedMs.get(groupId)! >= noticeMs) due.add(groupId);
    }
    this.#warnedMs = warnedMs;
    return (groupId) => (due.has(groupId) ? this.#idleMs : this.#usualMs);
  }

  #expired(groupId: string, retentionMs: number, inMs = 0): PartitionOffset[] {
    const { image } = this.#deps;
    return expiredOffsets(this.#runtime.latest, groupId, image(), retentionMs, this.nowMs + inMs);
  }

  /** The line has the offsets, so that an operator can set them again. */
  report(groupId: string, retentionMs: number): void {
    const expired = this.#expired(groupId, retentionMs);
    if (expired.length === 0) return;
    const offsets = Object.fromEntries(
      expired
        .slice(0, MAX_LOGGED_OFFSETS)
        .map(({ partition, offset }) => [partitionName(partition), offset]),
    );
    this.#deps.meters.expiredOffsets.add(expired.length);
    this.#deps.logger.warn(
      { groupId, count: expired.length, offsets },
      'the offsets of an idle group have expired, so it begins as a new one; `varve group reset` sets them again',
    );
  }
}
