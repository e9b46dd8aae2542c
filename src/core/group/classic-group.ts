import { assert } from '../../base/model/assert.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import { ClassicMember, type Reply } from './classic-member.ts';
import {
  type ClassicState,
  type DescribedGroup,
  type JoinGroupResult,
  type JoinRequest,
  type LeaveClaim,
  type MemberClaim,
  refusedJoin,
  refusedSync,
  type SyncGroupResult,
  type SyncRequest,
} from './classic-messages.ts';
import {
  type GroupHappening,
  leaveText,
  memberExpired,
  memberJoined,
  memberLeft,
  memberReplaced,
  type Requester,
  silenceText,
  type Tell,
} from './group-events.ts';
import type { StoredGroup } from './group-records.ts';

export interface ClassicSettings {
  /** Most members of a group. */
  readonly maxSize: number;
  /** How long an empty group waits for more members before its first rebalance. */
  readonly initialRebalanceDelayMs: number;
}

/** The state that the group stores in the log. The caller adds the time. */
export type GroupToStore = Omit<StoredGroup, 'changedMs'>;

const NOTHING = new Uint8Array(0);
const NEVER = Number.POSITIVE_INFINITY;

/**
 * A group that uses Kafka's classic protocol. All members join; one of them, the leader, assigns
 * the partitions, and each fetches its part. A member that joins, leaves or times out starts a
 * rebalance, with a new generation.
 *
 * Pure: each call brings the time, and `deadlineMs` says when to call `expire`. The group passes
 * its state to `store`; if that throws, the group is unusable. The caller sends each response once
 * everything stored before it is committed. `tell` gets the changes of its members.
 */
export class ClassicGroup {
  readonly groupId: string;
  readonly #settings: ClassicSettings;
  readonly #store: (group: GroupToStore) => void;
  readonly #tell: Tell;
  #state: ClassicState = 'Empty';
  #generation = 0;
  #protocolType = '';
  #protocol: string | null = null;
  #leaderId: string | null = null;
  /** In join order. */
  readonly #members = new Map<string, ClassicMember>();
  /** Member ids of static members. */
  readonly #instances = new Map<string, string>();
  /** Member ids that were handed out and have not joined yet, with their deadlines. */
  readonly #pending = new Map<string, number>();
  /** When to go on without the members that have not joined or synced. */
  #phaseDeadlineMs = NEVER;
  /** The end of the initial rebalance delay; null outside it. */
  #beginsUntilMs: number | null = null;

  constructor(
    groupId: string,
    settings: ClassicSettings,
    store: (group: GroupToStore) => void,
    stored: StoredGroup | null,
    nowMs: number,
    tell: Tell = () => {},
  ) {
    this.#tell = tell;
    this.groupId = groupId;
    this.#settings = settings;
    this.#store = store;
    if (stored !== null) this.#restore(stored, nowMs);
  }

  get state(): ClassicState {
    return this.#state;
  }

  get protocolType(): string {
    return this.#protocolType;
  }

  get isEmpty(): boolean {
    return this.#members.size === 0;
  }

  /** The group has no members, not even pending ones. */
  get isAbandoned(): boolean {
    return this.isEmpty && this.#pending.size === 0;
  }

  /** When `expire` has something to do; infinite for never. */
  get deadlineMs(): number {
    let earliest = this.#phaseDeadlineMs;
    for (const { deadlineMs } of this.#members.values()) earliest = Math.min(earliest, deadlineMs);
    for (const deadlineMs of this.#pending.values()) earliest = Math.min(earliest, deadlineMs);
    return earliest;
  }

  join(request: JoinRequest, nowMs: number, reply: Reply<JoinGroupResult>): void {
    const { memberId, instanceId } = request;
    if (!this.#isSupported(request)) {
      reply(refusedJoin(Errors.INCONSISTENT_GROUP_PROTOCOL, memberId));
    } else if (memberId !== '') {
      this.#rejoin(request, nowMs, reply);
    } else if (instanceId !== null && this.#instances.has(instanceId)) {
      this.#replace(request, this.#members.get(this.#instances.get(instanceId)!)!, nowMs, reply);
    } else if (this.#members.size + this.#pending.size >= this.#settings.maxSize) {
      reply(refusedJoin(Errors.GROUP_MAX_SIZE_REACHED));
    } else if (instanceId === null && request.needsKnownId) {
      this.#pending.set(request.newMemberId, nowMs + request.sessionTimeoutMs);
      reply(refusedJoin(Errors.MEMBER_ID_REQUIRED, request.newMemberId));
    } else {
      this.#add(request, request.newMemberId, nowMs, reply);
    }
  }

  sync(request: SyncRequest, nowMs: number, reply: Reply<SyncGroupResult>): void {
    const error = this.#refusal(request, request.generation) ?? this.#protocolRefusal(request);
    if (error !== null) {
      reply(refusedSync(error));
      return;
    }
    const member = this.#members.get(request.memberId)!;
    if (this.#state === 'PreparingRebalance') {
      member.heardAt(nowMs);
      reply(refusedSync(Errors.REBALANCE_IN_PROGRESS));
      return;
    }
    member.hasSynced = true;
    if (this.#state === 'Stable') {
      member.heardAt(nowMs);
      reply(this.#assigned(member));
    } else {
      member.awaitSync(reply)?.(refusedSync(Errors.REBALANCE_IN_PROGRESS));
      if (member.memberId === this.#leaderId) this.#assign(request.assignments, nowMs);
    }
    if (this.#state === 'Stable' && this.#all((each) => each.hasSynced)) {
      this.#phaseDeadlineMs = NEVER;
    }
  }

  heartbeat(claim: MemberClaim, generation: number, nowMs: number): ProtocolError {
    const error = this.#refusal(claim, generation);
    if (error !== null) return error;
    this.#members.get(claim.memberId)!.heardAt(nowMs);
    return this.#state === 'PreparingRebalance' ? Errors.REBALANCE_IN_PROGRESS : Errors.NONE;
  }

  /** Takes members out of the group. A static one may be named by its instance alone. */
  leave(claims: readonly LeaveClaim[], nowMs: number, caller?: Requester): ProtocolError[] {
    const before = this.#members.size;
    const errors = claims.map((claim) => this.#leave(claim, nowMs, caller));
    if (this.#members.size < before) this.#membersLeft(nowMs);
    else this.#completeIfAllJoined(nowMs);
    return errors;
  }

  /** Whether a member may commit offsets now. A commit counts as a heartbeat. */
  checkCommit(claim: MemberClaim, generation: number, nowMs: number): ProtocolError {
    const isMember = generation >= 0 || claim.memberId !== '' || claim.instanceId !== null;
    // Tools, and consumers that choose their partitions themselves.
    if (this.isEmpty && generation < 0) return Errors.NONE;
    if (!isMember) return Errors.UNKNOWN_MEMBER_ID;
    const error = this.#refusal(claim, generation);
    if (error !== null) return error;
    this.#members.get(claim.memberId)!.heardAt(nowMs);
    return this.#state === 'CompletingRebalance' ? Errors.REBALANCE_IN_PROGRESS : Errors.NONE;
  }

  /** Removes the members whose deadlines have passed. */
  expire(nowMs: number): void {
    for (const [id, deadlineMs] of this.#pending) if (deadlineMs <= nowMs) this.#pending.delete(id);
    const isOver = this.#phaseDeadlineMs <= nowMs;
    const isPreparing = this.#state === 'PreparingRebalance';
    const before = this.#members.size;
    for (const member of [...this.#members.values()]) {
      const isLate = isOver && !isPreparing && !member.hasSynced;
      const isSilent = member.deadlineMs <= nowMs;
      if (!isLate && !isSilent) continue;
      const late = 'the rebalance timeout passed before it asked for its partitions';
      const waited = 'it waited too long for the other members to join';
      const silent = member.isJoining ? waited : silenceText(member.sessionTimeoutMs);
      this.#remove(member, nowMs, memberExpired(member, isSilent ? silent : late));
    }
    if (isPreparing && isOver && !this.isEmpty) this.#complete(nowMs);
    else if (this.#members.size < before) this.#membersLeft(nowMs);
    else this.#completeIfAllJoined(nowMs);
  }

  /** Fails all waiting requests, as this group is not coordinated here any more. */
  abandon(error: ProtocolError, nowMs: number): void {
    for (const member of this.#members.values()) {
      member.respondToJoin(refusedJoin(error, member.memberId), nowMs);
      member.respondToSync(refusedSync(error), nowMs);
    }
  }

  describe(): DescribedGroup {
    const isStable = this.#state === 'Stable';
    const protocol = isStable ? this.#protocol : null;
    return {
      error: Errors.NONE,
      groupId: this.groupId,
      state: this.#state,
      protocolType: this.#protocolType,
      protocol: protocol ?? '',
      members: [...this.#members.values()].map((member) => ({
        ...member.joined(protocol),
        clientId: member.clientId,
        clientHost: member.clientHost,
        assignment: isStable ? member.assignment : NOTHING,
      })),
    };
  }

  /** The members' metadata for the protocol that the group uses. */
  subscriptions(): Uint8Array[] {
    return [...this.#members.values()].map((member) => member.metadataFor(this.#protocol));
  }

  #restore(stored: StoredGroup, nowMs: number): void {
    this.#generation = stored.generation;
    this.#protocolType = stored.protocolType;
    this.#protocol = stored.protocol;
    this.#leaderId = stored.leaderId;
    for (const each of stored.members) {
      const member = ClassicMember.stored(each, stored.protocol, nowMs);
      this.#members.set(member.memberId, member);
      if (member.instanceId !== null) this.#instances.set(member.instanceId, member.memberId);
    }
    if (this.isEmpty) return;
    // The previous coordinator ended while the leader was assigning: the members must rejoin.
    const isAssigned = stored.members.some(({ assignment }) => assignment.length > 0);
    this.#state = isAssigned ? 'Stable' : 'PreparingRebalance';
    if (!isAssigned) this.#phaseDeadlineMs = nowMs + this.#rebalanceTimeoutMs;
  }

  #rejoin(request: JoinRequest, nowMs: number, reply: Reply<JoinGroupResult>): void {
    const { memberId, instanceId } = request;
    if (instanceId === null && this.#pending.delete(memberId)) {
      this.#add(request, memberId, nowMs, reply);
      return;
    }
    const error = this.#claimRefusal(request);
    if (error !== null) {
      reply(refusedJoin(error, memberId));
      return;
    }
    const member = this.#members.get(memberId)!;
    const changes = !member.saysAgain(request);
    // The leader joins again when it has seen that topics have changed.
    const mustRebalance = changes || (this.#state === 'Stable' && memberId === this.#leaderId);
    if (this.#state !== 'PreparingRebalance' && !mustRebalance) {
      // The member has missed the response, and gets it again.
      member.heardAt(nowMs);
      reply(this.#joined(member));
      return;
    }
    if (this.#state !== 'PreparingRebalance') {
      const reason = changes
        ? 'its subscription or the partitions that it owns have changed'
        : 'it leads the group, and may have seen its topics change';
      this.#tell({ kind: 'member-rejoined', subject: memberId, reason });
    }
    member.update(request);
    this.#awaitJoin(member, nowMs, reply);
  }

  #add(request: JoinRequest, memberId: string, nowMs: number, reply: Reply<JoinGroupResult>): void {
    if (this.isEmpty) this.#protocolType = request.protocolType;
    const member = new ClassicMember(memberId, request);
    this.#members.set(memberId, member);
    if (member.instanceId !== null) this.#instances.set(member.instanceId, memberId);
    this.#tell(memberJoined(memberId, request));
    if (this.#beginsUntilMs !== null) this.#waitForMore(nowMs);
    this.#awaitJoin(member, nowMs, reply);
  }

  /** A static member has started again, under a new id. The one with the old id is fenced. */
  #replace(
    request: JoinRequest,
    old: ClassicMember,
    nowMs: number,
    reply: Reply<JoinGroupResult>,
  ): void {
    const oldLeader = this.#leaderId;
    const member = new ClassicMember(request.newMemberId, request);
    const { memberId } = member;
    member.assignment = old.assignment;
    member.hasSynced = old.hasSynced;
    old.respondToJoin(refusedJoin(Errors.FENCED_INSTANCE_ID, old.memberId), nowMs);
    old.respondToSync(refusedSync(Errors.FENCED_INSTANCE_ID), nowMs);
    this.#members.delete(old.memberId);
    this.#members.set(memberId, member);
    this.#instances.set(request.instanceId!, memberId);
    this.#tell(memberReplaced(old.memberId));
    this.#tell(memberJoined(memberId, request));
    if (this.#leaderId === old.memberId) this.#leaderId = memberId;
    if (this.#state !== 'Stable' || this.#chooseProtocol() !== this.#protocol) {
      this.#awaitJoin(member, nowMs, reply);
      return;
    }
    // The member keeps its partitions, so the group does not rebalance.
    this.#save();
    member.awaitJoin(reply, nowMs);
    const response = this.#joined(member);
    const skips = request.canSkipAssignment && memberId === this.#leaderId;
    // A client that cannot skip the assignment must not learn that it is the leader.
    const asFollower = { ...response, leaderId: oldLeader ?? '', members: [] };
    const told = request.canSkipAssignment ? { ...response, skipsAssignment: skips } : asFollower;
    member.respondToJoin(told, nowMs);
  }

  #awaitJoin(member: ClassicMember, nowMs: number, reply: Reply<JoinGroupResult>): void {
    const before = member.awaitJoin(reply, nowMs);
    before?.(refusedJoin(Errors.REBALANCE_IN_PROGRESS, member.memberId));
    if (this.#state !== 'PreparingRebalance') this.#prepare(nowMs);
    else this.#completeIfAllJoined(nowMs);
  }

  /** Starts a rebalance: all members must join again. */
  #prepare(nowMs: number): void {
    const isBeginning = this.#state === 'Empty' && this.#settings.initialRebalanceDelayMs > 0;
    this.#state = 'PreparingRebalance';
    for (const member of this.#members.values()) {
      member.respondToSync(refusedSync(Errors.REBALANCE_IN_PROGRESS), nowMs);
    }
    this.#phaseDeadlineMs = nowMs + this.#rebalanceTimeoutMs;
    if (isBeginning) {
      this.#beginsUntilMs = this.#phaseDeadlineMs;
      this.#waitForMore(nowMs);
    }
    this.#completeIfAllJoined(nowMs);
  }

  #waitForMore(nowMs: number): void {
    const waitUntilMs = nowMs + this.#settings.initialRebalanceDelayMs;
    this.#phaseDeadlineMs = Math.min(this.#beginsUntilMs!, waitUntilMs);
  }

  #completeIfAllJoined(nowMs: number): void {
    if (this.#state !== 'PreparingRebalance' || this.#beginsUntilMs !== null) return;
    if (this.#pending.size === 0 && this.#all(({ isJoining }) => isJoining)) this.#complete(nowMs);
  }

  /** Begins the next generation with the members that have joined. Static ones may be absent. */
  #complete(nowMs: number): void {
    this.#beginsUntilMs = null;
    for (const member of [...this.#members.values()]) {
      if (member.isJoining || member.instanceId !== null) continue;
      const late = 'the rebalance timeout passed before it joined again';
      this.#remove(member, nowMs, memberExpired(member, late));
    }
    if (this.isEmpty) {
      this.#becomeEmpty();
      return;
    }
    const joined = [...this.#members.values()].filter(({ isJoining }) => isJoining);
    if (joined.length === 0) {
      this.#phaseDeadlineMs = nowMs + this.#rebalanceTimeoutMs;
      return;
    }
    if (!joined.some(({ memberId }) => memberId === this.#leaderId)) {
      this.#leaderId = joined[0]!.memberId;
    }
    this.#generation++;
    this.#protocol = this.#chooseProtocol();
    this.#state = 'CompletingRebalance';
    this.#phaseDeadlineMs = nowMs + this.#rebalanceTimeoutMs;
    for (const member of this.#members.values()) {
      member.assignment = NOTHING;
      member.hasSynced = !member.isJoining;
    }
    this.#save();
    for (const member of joined) member.respondToJoin(this.#joined(member), nowMs);
  }

  #assign(assignments: ReadonlyMap<string, Uint8Array>, nowMs: number): void {
    for (const member of this.#members.values()) {
      member.assignment = assignments.get(member.memberId) ?? NOTHING;
    }
    this.#state = 'Stable';
    this.#save();
    for (const member of this.#members.values()) {
      member.respondToSync(this.#assigned(member), nowMs);
    }
  }

  #leave(
    { memberId, instanceId, reason }: LeaveClaim,
    nowMs: number,
    caller: Requester | undefined,
  ): ProtocolError {
    if (instanceId === null && this.#pending.delete(memberId)) return Errors.NONE;
    const id = instanceId === null ? memberId : this.#instances.get(instanceId);
    const member = id === undefined ? undefined : this.#members.get(id);
    if (member === undefined) return Errors.UNKNOWN_MEMBER_ID;
    if (memberId !== '' && memberId !== id) return Errors.FENCED_INSTANCE_ID;
    this.#remove(member, nowMs, memberLeft(member.memberId, leaveText(caller, reason)));
    return Errors.NONE;
  }

  #remove(member: ClassicMember, nowMs: number, happening: GroupHappening): void {
    this.#tell(happening);
    const { memberId, instanceId } = member;
    this.#members.delete(memberId);
    if (instanceId !== null) this.#instances.delete(instanceId);
    member.respondToJoin(refusedJoin(Errors.UNKNOWN_MEMBER_ID, memberId), nowMs);
    member.respondToSync(refusedSync(Errors.UNKNOWN_MEMBER_ID), nowMs);
  }

  /** After members have gone, the others share their partitions. */
  #membersLeft(nowMs: number): void {
    if (this.isEmpty) this.#becomeEmpty();
    else if (this.#state === 'PreparingRebalance') this.#completeIfAllJoined(nowMs);
    else this.#prepare(nowMs);
  }

  #becomeEmpty(): void {
    this.#state = 'Empty';
    this.#generation++;
    this.#protocol = null;
    this.#leaderId = null;
    this.#phaseDeadlineMs = NEVER;
    this.#beginsUntilMs = null;
    this.#save();
  }

  #save(): void {
    this.#store({
      protocolType: this.#protocolType,
      generation: this.#generation,
      protocol: this.#protocol,
      leaderId: this.#leaderId,
      members: [...this.#members.values()].map((member) => member.stored(this.#protocol)),
    });
  }

  #joined(member: ClassicMember): JoinGroupResult {
    const isLeader = member.memberId === this.#leaderId;
    return {
      error: Errors.NONE,
      memberId: member.memberId,
      generation: this.#generation,
      protocolType: this.#protocolType,
      protocol: this.#protocol,
      leaderId: this.#leaderId ?? '',
      skipsAssignment: false,
      members: isLeader
        ? [...this.#members.values()].map((each) => each.joined(this.#protocol))
        : [],
    };
  }

  #assigned({ assignment }: ClassicMember): SyncGroupResult {
    const protocolType = this.#protocolType;
    return { error: Errors.NONE, protocolType, protocol: this.#protocol, assignment };
  }

  /** The protocol that most members prefer among those that all of them have. */
  #chooseProtocol(): string {
    const votes = new Map<string, number>();
    const common = this.#commonProtocols();
    for (const { protocols } of this.#members.values()) {
      const { name } = protocols.find((each) => common.has(each.name))!;
      votes.set(name, (votes.get(name) ?? 0) + 1);
    }
    const most = Math.max(...votes.values());
    const chosen = [...votes].find(([, count]) => count === most);
    assert(chosen !== undefined, 'members of a group have a protocol in common');
    return chosen[0];
  }

  /** @param except a member that is about to change its protocols */
  #commonProtocols(except?: string): ReadonlySet<string> {
    let common: ReadonlySet<string> | undefined;
    for (const { memberId, protocols } of this.#members.values()) {
      if (memberId === except) continue;
      const names = protocols.map(({ name }) => name);
      common = new Set(common === undefined ? names : names.filter((name) => common!.has(name)));
    }
    return common ?? new Set();
  }

  #isSupported({ memberId, instanceId, protocolType, protocols }: JoinRequest): boolean {
    if (protocolType === '' || protocols.length === 0) return false;
    const own = memberId !== '' ? memberId : this.#instances.get(instanceId ?? '');
    const isAlone = this.isEmpty || (this.#members.size === 1 && this.#members.has(own ?? ''));
    if (isAlone) return this.isEmpty || protocolType === this.#protocolType;
    const common = this.#commonProtocols(own);
    return protocolType === this.#protocolType && protocols.some(({ name }) => common.has(name));
  }

  #protocolRefusal({ protocolType, protocol }: SyncRequest): ProtocolError | null {
    const isOther =
      (protocolType !== null && protocolType !== this.#protocolType) ||
      (protocol !== null && protocol !== this.#protocol);
    return isOther && this.#state !== 'PreparingRebalance'
      ? Errors.INCONSISTENT_GROUP_PROTOCOL
      : null;
  }

  #refusal(claim: MemberClaim, generation: number): ProtocolError | null {
    const error = this.#claimRefusal(claim);
    if (error !== null) return error;
    return generation === this.#generation ? null : Errors.ILLEGAL_GENERATION;
  }

  #claimRefusal({ memberId, instanceId }: MemberClaim): ProtocolError | null {
    if (instanceId !== null) {
      const current = this.#instances.get(instanceId);
      if (current === undefined) return Errors.UNKNOWN_MEMBER_ID;
      if (current !== memberId) return Errors.FENCED_INSTANCE_ID;
    }
    return this.#members.has(memberId) ? null : Errors.UNKNOWN_MEMBER_ID;
  }

  get #rebalanceTimeoutMs(): number {
    return Math.max(...[...this.#members.values()].map((member) => member.rebalanceTimeoutMs));
  }

  #all(holds: (member: ClassicMember) => boolean): boolean {
    for (const member of this.#members.values()) if (!holds(member)) return false;
    return true;
  }
}
