import { ApiError, Errors } from '../../base/model/errors.ts';
import {
  type GroupHappening,
  type MemberOrigin,
  memberExpired,
  memberJoined,
  memberLeft,
  requestText,
  silenceText,
} from './group-events.ts';
import { JOIN_EPOCH } from './modern-group.ts';
import type { GroupTopic } from './subscription-topics.ts';

export const LEAVE_EPOCH = -1;
/** The topics of a queue, and its redrive topic. */
const MAX_TOPICS = 101;
const MAX_TEXT = 255;

/** A heartbeat of a member of a share group (KIP-932). Null means "as before". */
export interface ShareHeartbeat extends MemberOrigin {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly rackId: string | null;
  readonly subscribedTopicNames: readonly string[] | null;
}

/** A member gets all partitions of a topic. */
export type AssignedTopic = Omit<GroupTopic, 'racks'>;

export interface ShareMember extends Omit<ShareHeartbeat, 'groupId' | 'caller'> {
  readonly subscribedTopicNames: readonly string[];
  readonly assignment: readonly AssignedTopic[];
  /** The member may have missed the response that raised its epoch. */
  readonly previousEpoch: number;
  readonly sessionTimeoutMs: number;
  readonly expiresMs: number;
}

export interface ShareGroup {
  epoch: number;
  /** The one that has been silent longest comes first. */
  readonly members: Map<string, ShareMember>;
}

/** What the coordinator grants with a heartbeat. */
export interface ShareTerms {
  readonly assignment: readonly AssignedTopic[];
  readonly sessionTimeoutMs: number;
  readonly maxSize: number;
}

/**
 * The members of the share groups of one coordinator. They own no partitions, so nothing is stored,
 * and nobody waits for a member that has gone. Its methods throw `ApiError`.
 */
export class ShareMembers {
  readonly #groups = new Map<string, ShareGroup>();
  readonly #tell: (groupId: string, happening: GroupHappening) => void;

  constructor(tell: (groupId: string, happening: GroupHappening) => void) {
    this.#tell = tell;
  }

  /** Undefined if the group has no members. */
  groupOf(groupId: string, nowMs: number): ShareGroup | undefined {
    const group = this.#groups.get(groupId);
    for (const member of group?.members.values() ?? []) {
      if (member.expiresMs > nowMs) break;
      this.#remove(groupId, memberExpired(member, silenceText(member.sessionTimeoutMs)));
    }
    return this.#groups.get(groupId);
  }

  /** Checks a heartbeat, and returns the topics that the member subscribes to with it. */
  subscriptionOf(beat: ShareHeartbeat, nowMs: number): readonly string[] {
    const { groupId, memberId, memberEpoch, subscribedTopicNames } = beat;
    const known = this.groupOf(groupId, nowMs)?.members.get(memberId);
    const epochs = [JOIN_EPOCH, known?.memberEpoch, known?.previousEpoch];
    if (known !== undefined && !epochs.includes(memberEpoch)) {
      const detail = `member ${memberId} has epoch ${known.memberEpoch}, not ${memberEpoch}; join again`;
      throw new ApiError(Errors.FENCED_MEMBER_EPOCH, detail);
    }
    // After a failover a client names its topics again. It goes on without joining, and so keeps
    // its locks.
    const topics = subscribedTopicNames ?? known?.subscribedTopicNames;
    if (topics !== undefined) return [...new Set(topics)].sort();
    const detail = `share group ${groupId} has no member ${memberId}; join again`;
    throw new ApiError(Errors.UNKNOWN_MEMBER_ID, detail);
  }

  /** `assignment` is null if the member knows it. */
  heartbeat(
    beat: ShareHeartbeat,
    { assignment, sessionTimeoutMs, maxSize }: ShareTerms,
    nowMs: number,
  ): { readonly memberEpoch: number; readonly assignment: readonly AssignedTopic[] | null } {
    const subscribedTopicNames = this.subscriptionOf(beat, nowMs);
    const { groupId, memberId, clientId, clientHost } = beat;
    const group = this.#groups.get(groupId) ?? { epoch: 0, members: new Map() };
    const known: ShareMember | undefined = group.members.get(memberId);
    if (known === undefined && group.members.size >= maxSize) {
      const detail = `share group ${groupId} has ${maxSize} members, which is group.max.size`;
      throw new ApiError(Errors.GROUP_MAX_SIZE_REACHED, detail);
    }
    const isSame = known !== undefined && keyOf(known.assignment) === keyOf(assignment);
    if (!isSame) group.epoch = (Math.max(group.epoch, beat.memberEpoch) % (2 ** 31 - 1)) + 1;
    const memberEpoch = isSame ? known.memberEpoch : group.epoch;
    group.members.delete(memberId);
    group.members.set(memberId, {
      memberId,
      memberEpoch,
      clientId: clientId.slice(0, MAX_TEXT),
      clientHost,
      subscribedTopicNames,
      assignment,
      previousEpoch: beat.memberEpoch,
      rackId: beat.rackId ?? known?.rackId ?? null,
      sessionTimeoutMs,
      expiresMs: nowMs + sessionTimeoutMs,
    });
    if (known === undefined) this.#tell(groupId, memberJoined(memberId, beat));
    this.#groups.set(groupId, group);
    const isKnown = isSame && memberEpoch === beat.memberEpoch && !beat.subscribedTopicNames;
    return { memberEpoch, assignment: isKnown ? null : assignment };
  }

  /** @param reason if the member has not asked for it */
  leave({ groupId, memberId, caller, clientId }: ShareHeartbeat, reason?: string): void {
    this.#remove(groupId, memberLeft(memberId, reason ?? requestText(caller, clientId)));
  }

  /** Removes the silent members of all groups. Returns when the next session may end. */
  expire(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const groupId of this.#groups.keys()) {
      const [first] = this.groupOf(groupId, nowMs)?.members.values() ?? [];
      nextMs = Math.min(nextMs, first?.expiresMs ?? nextMs);
    }
    return nextMs;
  }

  #remove(groupId: string, happening: GroupHappening): void {
    const group = this.#groups.get(groupId);
    if (!group?.members.delete(happening.subject)) return;
    if (group.members.size === 0) this.#groups.delete(groupId);
    this.#tell(groupId, happening);
  }
}

const keyOf = (assignment: readonly AssignedTopic[]): string =>
  assignment.map(({ topicId, partitionCount }) => `${topicId} ${partitionCount}`).join();

/** @throws ApiError INVALID_REQUEST */
export function checkShareHeartbeat(beat: ShareHeartbeat): void {
  const { memberId, memberEpoch, rackId, subscribedTopicNames: topics } = beat;
  checkText('member id', memberId);
  if (rackId !== null) checkText('rack', rackId);
  if (memberEpoch < LEAVE_EPOCH)
    throw invalid(`a member epoch is at least ${LEAVE_EPOCH}, not ${memberEpoch}`);
  if (memberEpoch === JOIN_EPOCH && !topics?.length)
    throw invalid('a member that joins has to subscribe to a topic');
  if (topics !== null && topics.length > MAX_TOPICS)
    throw invalid(`a share group reads at most ${MAX_TOPICS - 1} topics, not ${topics.length}`);
  for (const topic of topics ?? []) checkText('topic name', topic);
}

/** @throws ApiError INVALID_REQUEST */
export function checkText(what: string, text: string): void {
  if (text.length === 0 || text.length > MAX_TEXT)
    throw invalid(`a ${what} has 1 to ${MAX_TEXT} characters, not ${text.length}`);
}

const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);
