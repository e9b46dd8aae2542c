import type { Timer } from '../../../base/env/ports.ts';
import { ApiError, type ProtocolError } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import { spanText } from '../../../base/model/quantities.ts';
import { type GroupTimes, groupTimes } from '../../controller/settings/alter-group-configs.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import type {
  JoinGroupResult,
  JoinRequest,
  LeaveClaim,
  MemberClaim,
  SyncGroupResult,
  SyncRequest,
} from '../../group/classic-messages.ts';
import {
  type GroupHappening,
  leaveText,
  memberExpired,
  memberLeft,
  type Requester,
  silenceText,
} from '../../group/group-events.ts';
import type { GroupRecord } from '../../group/group-records.ts';
import { type GroupState, replayGroupRecord } from '../../group/group-state.ts';
import { heartbeatMixed, joinMixed, leaveMixed, syncMixed } from '../../group/mixed-group.ts';
import { JOIN_EPOCH, type ModernGroup } from '../../group/modern-group.ts';
import {
  type HeartbeatResponse,
  heartbeat,
  type ModernSettings,
} from '../../group/modern-heartbeat.ts';
import { heartbeatHappenings, stateOf } from '../../group/modern-queries.ts';
import type { HeartbeatRequest } from '../../group/modern-request.ts';
import {
  fenceMember,
  fenceSlowMember,
  revocationDeadline,
  updateMetadata,
} from '../../group/modern-upkeep.ts';
import { downgradeGroup, upgradeGroup } from '../../group/protocol-migration.ts';
import type { GroupTopics } from '../../group/subscription-topics.ts';
import { topicByName } from '../../metadata/image.ts';
import type { GroupConfig } from './group-config.ts';
import type { GroupRuntime, GroupShardDeps } from './group-runtime.ts';
import { GroupTopicCache } from './group-topics.ts';
import { PatternViewers } from './pattern-viewers.ts';

type Decide<Response> = (
  state: GroupState,
  topics: GroupTopics,
) => WriteResult<GroupRecord, Response>;

/** What has happened to the members, given the group after a change. */
type Explain = (after: ModernGroup | undefined) => readonly GroupHappening[];

const NOTHING: Explain = () => [];

interface Session {
  /** Ends the session of a member that is silent. */
  silent: Timer | undefined;
  /**
   * Ends the session of a member that does not give up partitions in time. Each member epoch
   * restarts it.
   */
  slow: { readonly timer: Timer; readonly memberEpoch: number } | undefined;
}

/** From this size on, a group gets new target assignments at intervals that grow with its size. */
const LARGE_GROUP = 32;
const TARGET_INTERVAL_MS_PER_MEMBER = 1;

/** Tells whether the member or the broker caused a heartbeat. */
export interface HeartbeatOrigin {
  /**
   * The broker sent it in the name of a member with an open connection. It is not a sign of life.
   */
  readonly isLook?: boolean;
}

/** The open connection of a member. */
export interface MemberWatcher {
  /** The group has changed, or this broker no longer coordinates it. */
  changed(): void;
  /**
   * The member has a newer connection. This one must end, or it would take its assignments and send
   * old commits.
   */
  replaced(): void;
}

/**
 * The members of modern groups in one shard: their sessions, and the connections to notify when a
 * group changes.
 */
export class ModernMembers {
  readonly #config: GroupConfig;
  readonly #runtime: GroupRuntime;
  readonly #deps: GroupShardDeps;
  readonly #topics = new GroupTopicCache();
  readonly #viewers: PatternViewers;
  /** By group id, then by member id. */
  readonly #sessions = new Map<string, Map<string, Session>>();
  readonly #watchers = new Map<string, Map<string, MemberWatcher>>();
  /** When the groups that are not stable began to rebalance. */
  readonly #rebalancingSinceMs = new Map<string, number>();
  /** Large groups that have just got targets, and when they may get the next. */
  readonly #targetIntervals = new Map<string, Timer>();

  constructor(config: GroupConfig, runtime: GroupRuntime, deps: GroupShardDeps) {
    this.#config = config;
    this.#runtime = runtime;
    this.#deps = deps;
    this.#viewers = new PatternViewers(deps.access);
    for (const [groupId, { members }] of runtime.latest.modern) {
      for (const memberId of members.keys()) {
        this.#heard(groupId, memberId);
        this.#expectRevocation(groupId, memberId);
      }
    }
    this.topicsChanged();
  }

  end(): void {
    for (const sessions of this.#sessions.values()) {
      for (const { silent, slow } of sessions.values()) {
        silent?.cancel();
        slow?.timer.cancel();
      }
    }
    this.#sessions.clear();
    for (const timer of this.#targetIntervals.values()) timer.cancel();
    const watchers = [...this.#watchers.values()].flatMap((each) => [...each.values()]);
    this.#watchers.clear();
    for (const watcher of watchers) watcher.changed();
  }

  /**
   * A member that joins a classic group turns it into a modern one. The caller makes sure that the
   * group is not rebalancing.
   */
  heartbeat(request: HeartbeatRequest, origin?: HeartbeatOrigin): Promise<HeartbeatResponse> {
    const { groupId, memberId, memberEpoch } = request;
    let group: ModernGroup | undefined;
    const decide: Decide<HeartbeatResponse> = (state, topics) => {
      const classic = memberEpoch === JOIN_EPOCH ? state.classic.get(groupId) : undefined;
      const upgrade = classic === undefined ? [] : upgradeGroup(groupId, classic, topics);
      group = upgrade.reduce(replayGroupRecord, state).modern.get(groupId);
      const defers =
        group !== undefined && group.targetEpoch > 0 && this.#targetIntervals.has(groupId);
      const { records, response } = heartbeat(
        group,
        request,
        topics,
        this.#settingsOf(groupId),
        defers,
      );
      return { records: [...upgrade, ...records], response };
    };
    const stored = () =>
      this.#runtime.latest.modern.get(groupId)?.members.get(memberId)?.subscribedTopicRegex;
    const { caller, subscribedTopicRegex } = request;
    const expression = subscribedTopicRegex ?? stored();
    const before = this.#viewers.get(groupId, memberId);
    const viewer =
      caller && expression
        ? { principal: caller.principal, host: caller.host, expression }
        : undefined;
    const isNews = this.#viewers.set(groupId, memberId, viewer);
    const explain: Explain = (after) => heartbeatHappenings(group, after, memberId, request);
    const result = this.#serve(groupId, memberId, decide, explain, origin);
    if (!isNews) return result;
    // A request that was refused has not changed the subscription, and may not have made a member.
    if ((stored() || undefined) !== viewer?.expression)
      this.#viewers.set(groupId, memberId, stored() ? before : undefined);
    else if (viewer !== undefined) this.#resolveAgain(groupId);
    return result;
  }

  /** This and the next three serve classic requests to a group that is modern now. */
  joinClassic(group: ModernGroup, request: JoinRequest): Promise<JoinGroupResult> {
    const memberId = request.memberId || request.newMemberId;
    return this.#serve(
      group.groupId,
      memberId,
      (_, topics) => joinMixed(group, request, topics, this.#settingsOf(group.groupId)),
      (after) => heartbeatHappenings(group, after, memberId, request),
    );
  }

  syncClassic(group: ModernGroup, request: SyncRequest): Promise<SyncGroupResult> {
    return this.#serve(group.groupId, request.memberId, (_, topics) => ({
      records: [],
      response: syncMixed(group, request, topics),
    }));
  }

  heartbeatClassic(
    group: ModernGroup,
    claim: MemberClaim,
    generation: number,
  ): Promise<ProtocolError> {
    return this.#serve(group.groupId, claim.memberId, () => ({
      records: [],
      response: heartbeatMixed(group, claim, generation),
    }));
  }

  leaveClassic(
    group: ModernGroup,
    claims: readonly LeaveClaim[],
    caller?: Requester,
  ): Promise<readonly ProtocolError[]> {
    const reasons = new Map(
      claims.map(({ memberId, instanceId, reason }) => [
        group.instances.get(instanceId ?? '') ?? memberId,
        reason,
      ]),
    );
    return this.#serve(
      group.groupId,
      '',
      (_, topics) => leaveMixed(group, claims, topics),
      (after) =>
        [...reasons]
          .filter(([id]) => group.members.has(id) && !after?.members.has(id))
          .map(([id, reason]) => memberLeft(id, leaveText(caller, reason))),
    );
  }

  /** Turns a group into a classic one if its last modern member has gone. */
  downgrade(groupId: string): void {
    const group = this.#runtime.latest.modern.get(groupId);
    if (group === undefined) return;
    this.#change(groupId, (_, { timestamp }) => downgradeGroup(group, timestamp));
  }

  /** Decides about a request of a member, and answers when the decision is committed. */
  #serve<Response>(
    groupId: string,
    memberId: string,
    decide: Decide<Response>,
    explain: Explain = NOTHING,
    { isLook = false }: HeartbeatOrigin = {},
  ): Promise<Response> {
    const { latest } = this.#runtime;
    let records: readonly GroupRecord[] | undefined;
    const response = this.#runtime.write((state) => {
      const decided = decide(state, this.#topicsNow(groupId));
      ({ records } = decided);
      return decided;
    });
    // The write has taken place; only its commit is waited for. A refused request is not a sign of
    // life.
    if (records === undefined) return response;
    if (this.#runtime.latest !== latest) this.#changed(groupId, records, explain);
    if (!isLook) this.#heard(groupId, memberId);
    this.#expectRevocation(groupId, memberId);
    return response;
  }

  /** Registers the one connection of a member, and returns a function that removes it. */
  watch(groupId: string, memberId: string, watcher: MemberWatcher): () => void {
    this.#watchers.get(groupId)?.get(memberId)?.replaced();
    const known = this.#watchers.get(groupId) ?? new Map<string, MemberWatcher>();
    this.#watchers.set(groupId, known.set(memberId, watcher));
    return () => {
      if (known.get(memberId) !== watcher) return;
      known.delete(memberId);
      if (known.size === 0) this.#watchers.delete(groupId);
    };
  }

  /**
   * Whether a static member has joined by a stream, and has none now. Its process has probably
   * died.
   */
  isDisconnected(groupId: string, instanceId: string): boolean {
    const group = this.#runtime.latest.modern.get(groupId);
    const member = group?.members.get(group.instances.get(instanceId) ?? '');
    // Only members with a stream state a session timeout.
    if (member?.sessionTimeoutMs === undefined) return false;
    return this.#watchers.get(groupId)?.has(member.memberId) !== true;
  }

  /** Undefined if the group has no such member. */
  epochOf(groupId: string, memberId: string): number | undefined {
    return this.#runtime.latest.modern.get(groupId)?.members.get(memberId)?.memberEpoch;
  }

  /** Whether a member has a partition, or has not yet said that it gave it up. */
  owns(groupId: string, memberId: string, { topic, partition }: TopicPartition): boolean {
    const id = topicByName(this.#deps.image(), topic)?.topicId;
    const owners = id && this.#runtime.latest.modern.get(groupId)?.owners.get(id);
    return owners?.get(partition) === memberId;
  }

  /** Reassigns the partitions of groups whose topics have changed. */
  topicsChanged(): void {
    for (const [groupId, group] of this.#runtime.latest.modern) {
      if (group.members.size > 0) this.#resolveAgain(groupId);
    }
  }

  #resolveAgain(groupId: string): void {
    this.#change(groupId, (state, topics) => updateMetadata(state.modern.get(groupId), topics));
  }

  /**
   * Follows appended records: it starts and ends sessions, and notifies members with a connection.
   */
  #changed(groupId: string, records: readonly GroupRecord[], explain: Explain): void {
    const happenings = explain(this.#runtime.latest.modern.get(groupId));
    for (const happening of happenings) this.#deps.history.note(groupId, happening);
    for (const record of records) {
      if (record.type !== 'modern-member') continue;
      if (record.value === null) this.#forget(groupId, record.memberId);
      else this.#heard(groupId, record.memberId);
    }
    if (records.some(({ type }) => type === 'target-epoch')) this.#beginTargetInterval(groupId);
    this.#notify(groupId);
    const isNewEpoch = records.some(({ type }) => type === 'modern-group');
    if (isNewEpoch || this.#rebalancingSinceMs.has(groupId))
      this.#measureRebalance(groupId, happenings.at(-1));
  }

  #notify(groupId: string): void {
    for (const watcher of this.#watchers.get(groupId)?.values() ?? []) watcher.changed();
  }

  /** New targets cost time and a record for each member, so n joins would cost n times n. */
  #beginTargetInterval(groupId: string): void {
    const size = this.#runtime.latest.modern.get(groupId)?.members.size ?? 0;
    if (size < LARGE_GROUP || this.#targetIntervals.has(groupId)) return;
    const timer = this.#deps.timers.after(size * TARGET_INTERVAL_MS_PER_MEMBER, () => {
      this.#targetIntervals.delete(groupId);
      this.#notify(groupId);
    });
    this.#targetIntervals.set(groupId, timer);
  }

  /** @param cause missing if no member has changed */
  #measureRebalance(groupId: string, cause: GroupHappening | undefined): void {
    const group = this.#runtime.latest.modern.get(groupId);
    const state = group === undefined ? 'Empty' : stateOf(group);
    const nowMs = this.#deps.clock.monotonicMs();
    const sinceMs = this.#rebalancingSinceMs.get(groupId) ?? nowMs;
    const isNew = !this.#rebalancingSinceMs.delete(groupId);
    if (state === 'Empty') return;
    const { meters, history } = this.#deps;
    if (isNew) history.rebalanceBegan(groupId, cause ?? 'its topics or their partitions changed');
    if (state === 'Stable') {
      meters.rebalanced(nowMs - sinceMs);
      history.rebalanceEnded(groupId, nowMs - sinceMs);
    } else this.#rebalancingSinceMs.set(groupId, sinceMs);
  }

  #topicsNow(groupId: string): GroupTopics {
    return {
      ...this.#topics.at(this.#deps.image(), this.#deps.clock.wallMs()),
      visible: (...asked) =>
        this.#viewers.visible(groupId, this.#runtime.latest.modern.get(groupId), ...asked),
    };
  }

  #timesOf(groupId: string): GroupTimes {
    const { modernHeartbeatMs: heartbeatMs, modernSessionTimeoutMs: sessionTimeoutMs } =
      this.#config;
    return groupTimes(this.#deps.image(), groupId, { heartbeatMs, sessionTimeoutMs });
  }

  #settingsOf(groupId: string): ModernSettings {
    const heartbeatIntervalMs = this.#timesOf(groupId).heartbeatMs;
    return { maxSize: this.#config.maxSize, heartbeatIntervalMs, assignors: ['uniform', 'range'] };
  }

  #heard(groupId: string, memberId: string): void {
    const member = this.#runtime.latest.modern.get(groupId)?.members.get(memberId);
    if (member === undefined) return;
    const sessions = this.#sessions.get(groupId) ?? new Map<string, Session>();
    this.#sessions.set(groupId, sessions);
    const session = sessions.get(memberId) ?? { silent: undefined, slow: undefined };
    sessions.set(memberId, session);
    const timeoutMs =
      (member.classic ?? member).sessionTimeoutMs ?? this.#timesOf(groupId).sessionTimeoutMs;
    session.silent?.cancel();
    session.silent = this.#deps.timers.after(timeoutMs, () => {
      const isOut = this.#change(
        groupId,
        (state, topics) => fenceMember(state.modern.get(groupId), memberId, topics),
        this.#expiry(groupId, memberId, silenceText(timeoutMs)),
      );
      if (!isOut) this.#heard(groupId, memberId);
    });
  }

  /**
   * Starts the time in which a member must give up partitions. Further heartbeats do not extend it.
   */
  #expectRevocation(groupId: string, memberId: string): void {
    const session = this.#sessions.get(groupId)?.get(memberId);
    const deadline = revocationDeadline(this.#runtime.latest.modern.get(groupId), memberId);
    if (session === undefined || session.slow?.memberEpoch === deadline?.memberEpoch) return;
    session.slow?.timer.cancel();
    session.slow = undefined;
    if (deadline === null) return;
    const { memberEpoch, timeoutMs } = deadline;
    const timer = this.#deps.timers.after(timeoutMs, () => {
      // If the log refuses the removal, the next heartbeat restarts this timer.
      session.slow = undefined;
      const fault = `it did not give up its partitions within ${spanText(timeoutMs)}`;
      this.#change(
        groupId,
        (state, topics) =>
          fenceSlowMember(state.modern.get(groupId), memberId, memberEpoch, topics),
        this.#expiry(groupId, memberId, fault),
      );
    });
    session.slow = { timer, memberEpoch };
  }

  /** Call it before the member is removed. */
  #expiry(groupId: string, memberId: string, fault: string): Explain {
    const member = this.#runtime.latest.modern.get(groupId)?.members.get(memberId);
    return () => (member === undefined ? [] : [memberExpired(member, fault)]);
  }

  #forget(groupId: string, memberId: string): void {
    // The others may see more than the member that has gone.
    if (this.#viewers.set(groupId, memberId, undefined) && this.#deps.access.mode === 'enforce')
      this.#deps.timers.nextTurn(() => this.#resolveAgain(groupId));
    const sessions = this.#sessions.get(groupId);
    const session = sessions?.get(memberId);
    session?.silent?.cancel();
    session?.slow?.timer.cancel();
    sessions?.delete(memberId);
    if (sessions?.size === 0) this.#sessions.delete(groupId);
  }

  /** Writes a change that no request has caused. Returns false if the log refuses it. */
  #change(
    groupId: string,
    change: (state: GroupState, topics: GroupTopics) => readonly GroupRecord[],
    explain: Explain = NOTHING,
  ): boolean {
    try {
      const records = change(this.#runtime.latest, this.#topicsNow(groupId));
      this.#runtime.append(records);
      if (records.length > 0) this.#changed(groupId, records, explain);
      return true;
    } catch (error) {
      if (error instanceof ApiError) return false;
      throw error;
    }
  }
}
