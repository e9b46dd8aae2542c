import { Alarm } from '../../../base/env/alarm.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import type { StateAccount } from '../../../base/model/state-account.ts';
import { coordinatorError, rethrow } from '../../coordinator/shard-errors.ts';
import {
  type DescribedGroup,
  type JoinGroupResult,
  type JoinRequest,
  type LeaveClaim,
  type MemberClaim,
  refusedJoin,
  refusedSync,
  type SyncGroupResult,
  type SyncRequest,
  unknownGroup,
} from '../../group/classic-messages.ts';
import { CONSUMER_PROTOCOL } from '../../group/consumer-protocol.ts';
import type { Requester } from '../../group/group-events.ts';
import { type GroupState, groupIds } from '../../group/group-state.ts';
import { JOIN_EPOCH } from '../../group/modern-group.ts';
import type { HeartbeatResponse } from '../../group/modern-heartbeat.ts';
import { type DescribedModernGroup, describe, stateOf } from '../../group/modern-queries.ts';
import type { HeartbeatRequest } from '../../group/modern-request.ts';
import { deleteGroup } from '../../group/modern-upkeep.ts';
import { type ShareHeartbeat, ShareMembers, type ShareTerms } from '../../group/share-members.ts';
import { liveTopic } from '../../metadata/image.ts';
import { ClassicMembers } from './classic-members.ts';
import type { GroupConfig } from './group-config.ts';
import type { ShardHistory } from './group-history.ts';
import { GroupOffsets } from './group-offsets.ts';
import type { GroupRuntime, GroupShardDeps } from './group-runtime.ts';
import { type HeartbeatOrigin, ModernMembers } from './modern-members.ts';

/** The sessions of share groups are checked at most this often. */
const SHARE_CHECK_MS = 1_000;

export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  readonly state: string;
  /** The group's protocol: `consumer` is that of KIP-848. */
  readonly type: 'classic' | 'consumer';
}

/**
 * The groups of one partition of `__consumer_offsets`, for as long as this broker coordinates them.
 * It passes the request of a member to the protocol that the group uses at the moment.
 */
export class GroupShard {
  readonly #runtime: GroupRuntime;
  readonly #deps: GroupShardDeps;
  readonly #classic: ClassicMembers;
  readonly #memory: StateAccount;
  readonly #shareAlarm: Alarm;
  /** The members of groups that use KIP-848. */
  readonly modern: ModernMembers;
  readonly offsets: GroupOffsets;
  readonly share: ShareMembers;
  readonly history: ShardHistory;

  constructor(
    config: GroupConfig,
    runtime: GroupRuntime,
    memory: StateAccount,
    deps: GroupShardDeps,
  ) {
    this.#runtime = runtime;
    this.#deps = deps;
    this.#classic = new ClassicMembers(config, runtime, deps);
    this.modern = new ModernMembers(config, runtime, deps);
    this.offsets = new GroupOffsets(config, runtime, this.#classic, memory, deps);
    this.#memory = memory;
    this.history = deps.history;
    // No call describes the events of a share group.
    this.share = new ShareMembers((groupId, happening) => deps.history.log(groupId, happening));
    this.#shareAlarm = new Alarm(deps, () => {
      const nextMs = this.share.expire(this.#nowMs);
      this.#shareAlarm.ringBy(Math.max(nextMs, this.#nowMs + SHARE_CHECK_MS));
    });
  }

  get committed(): GroupState {
    return this.#runtime.committed;
  }

  /** Whether a consumer group of this name has members or offsets, or has had some. */
  knows(groupId: string): boolean {
    return this.#classic.knows(groupId);
  }

  /** @throws ApiError if the node has no memory for another group */
  checkRoomFor(groupId: string): void {
    if (!this.#memory.isFull) return;
    const detail = this.#memory.whyRefused(`the new group ${groupId}`, 'delete unused groups');
    throw new ApiError(Errors.POLICY_VIOLATION, detail);
  }

  /** Answers all waiting members, as this broker no longer coordinates them. */
  end(): void {
    this.offsets.end();
    this.#classic.end();
    this.modern.end();
    this.#shareAlarm.cancel();
    this.history.end();
  }

  heartbeatShare(beat: ShareHeartbeat, terms: ShareTerms): ReturnType<ShareMembers['heartbeat']> {
    this.#shareAlarm.ringBy(this.#nowMs + terms.sessionTimeoutMs);
    return this.share.heartbeat(beat, terms, this.#nowMs);
  }

  join(groupId: string, request: JoinRequest): Promise<JoinGroupResult> {
    const refused = (error: ProtocolError): JoinGroupResult => refusedJoin(error, request.memberId);
    if (request.memberId !== '' && !this.#classic.knows(groupId)) {
      return Promise.resolve(refused(Errors.UNKNOWN_MEMBER_ID));
    }
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined) {
      if (modern.members.size > 0)
        return orRefused(this.modern.joinClassic(modern, request), refused);
      try {
        this.#runtime.append(deleteGroup(modern));
      } catch (error) {
        return Promise.resolve(refused(coordinatorError(error)));
      }
    }
    return this.#classic.ask(groupId, refused, (group, reply) =>
      group.join(request, this.#nowMs, reply),
    );
  }

  sync(groupId: string, request: SyncRequest): Promise<SyncGroupResult> {
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined)
      return orRefused(this.modern.syncClassic(modern, request), refusedSync);
    if (!this.#classic.knows(groupId))
      return Promise.resolve(refusedSync(Errors.UNKNOWN_MEMBER_ID));
    return this.#classic.ask(groupId, refusedSync, (group, reply) =>
      group.sync(request, this.#nowMs, reply),
    );
  }

  heartbeat(groupId: string, claim: MemberClaim, generation: number): Promise<ProtocolError> {
    this.modern.downgrade(groupId);
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined)
      return this.modern.heartbeatClassic(modern, claim, generation).catch(coordinatorError);
    if (!this.#classic.knows(groupId)) return Promise.resolve(Errors.UNKNOWN_MEMBER_ID);
    return this.#classic.ask(
      groupId,
      (error) => error,
      (group, reply) => reply(group.heartbeat(claim, generation, this.#nowMs)),
    );
  }

  leave(
    groupId: string,
    claims: readonly LeaveClaim[],
    caller?: Requester,
  ): Promise<readonly ProtocolError[]> {
    const refused = (error: ProtocolError): readonly ProtocolError[] => claims.map(() => error);
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined)
      return orRefused(this.modern.leaveClassic(modern, claims, caller), refused);
    if (!this.#classic.knows(groupId)) return Promise.resolve(refused(Errors.UNKNOWN_MEMBER_ID));
    return this.#classic.ask(groupId, refused, (group, reply) =>
      reply(group.leave(claims, this.#nowMs, caller)),
    );
  }

  /**
   * A heartbeat by the newer protocol.
   *
   * @throws ApiError if the member is refused, or has to join again
   */
  heartbeatModern(request: HeartbeatRequest, origin?: HeartbeatOrigin): Promise<HeartbeatResponse> {
    const { groupId, memberEpoch } = request;
    const classic = this.#classic.active(groupId);
    if (memberEpoch === JOIN_EPOCH && classic?.state.endsWith('Rebalance')) {
      // The assignment is not known during a classic rebalance. All clients retry after this error.
      const detail = `the classic members of group ${groupId} are rebalancing; try again`;
      return Promise.reject(new ApiError(Errors.COORDINATOR_LOAD_IN_PROGRESS, detail));
    }
    const response = this.modern.heartbeat(request, origin);
    if (this.#runtime.latest.modern.has(groupId)) this.#classic.forget(groupId);
    return response.catch(rethrow);
  }

  topicName(topicId: TopicId): string | undefined {
    return liveTopic(this.#deps.image(), topicId)?.name;
  }

  describe(groupId: string): DescribedGroup {
    const isModern = this.#runtime.latest.modern.has(groupId);
    return isModern ? unknownGroup(groupId) : this.#classic.describe(groupId);
  }

  /** Undefined unless the group uses KIP-848. */
  describeModern(groupId: string): DescribedModernGroup | undefined {
    const group = this.#runtime.committed.modern.get(groupId);
    return group && describe(group, 'uniform');
  }

  list(): ListedGroup[] {
    const { committed } = this.#runtime;
    const { classic, modern } = committed;
    return [...new Set([...groupIds(committed), ...this.#classic.activeIds])].map((groupId) => {
      const consumers = modern.get(groupId);
      if (consumers !== undefined) {
        return {
          groupId,
          protocolType: CONSUMER_PROTOCOL,
          state: stateOf(consumers),
          type: 'consumer',
        };
      }
      const group = this.#classic.active(groupId);
      const protocolType = group?.protocolType ?? classic.get(groupId)?.protocolType ?? '';
      return { groupId, protocolType, state: group?.state ?? 'Empty', type: 'classic' };
    });
  }

  get #nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }
}

const orRefused = <Response>(
  response: Promise<Response>,
  refused: (error: ProtocolError) => Response,
): Promise<Response> => response.catch((error: unknown) => refused(coordinatorError(error)));
