import { Alarm } from '../../../base/env/alarm.ts';
import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { coordinatorError } from '../../coordinator/shard-errors.ts';
import { ClassicGroup } from '../../group/classic-group.ts';
import {
  type DescribedGroup,
  type MemberClaim,
  unknownGroup,
} from '../../group/classic-messages.ts';
import type { GroupHappening } from '../../group/group-events.ts';
import { isKnownGroup } from '../../group/group-state.ts';
import type { GroupConfig } from './group-config.ts';
import type { GroupRuntime, GroupShardDeps } from './group-runtime.ts';

/** A group with members, and the alarm that expires their sessions. */
interface Active {
  readonly group: ClassicGroup;
  readonly alarm: Alarm;
  /** Since when members have waited for their assignments, or null if none waits. */
  unsettledSinceMs: number | null;
  /** The latest change of its members, which is the cause if a rebalance begins. */
  cause?: GroupHappening;
}

/**
 * The members of the classic groups of one shard. What a group has agreed on is in the log. Pending
 * joins and heartbeat times are only in memory: a new coordinator gives all members a new session.
 */
export class ClassicMembers {
  readonly #config: GroupConfig;
  readonly #runtime: GroupRuntime;
  readonly #deps: GroupShardDeps;
  readonly #active = new Map<string, Active>();
  #isEnded = false;

  constructor(config: GroupConfig, runtime: GroupRuntime, deps: GroupShardDeps) {
    this.#config = config;
    this.#runtime = runtime;
    this.#deps = deps;
    // The timers must run without any request, to expire members that died before the shard was
    // loaded.
    for (const [groupId, { members }] of runtime.latest.classic) {
      if (members.length > 0) this.#activate(groupId);
    }
  }

  /** Answers all waiting members, as this broker no longer coordinates them. */
  end(): void {
    this.#isEnded = true;
    for (const { group, alarm } of this.#active.values()) {
      alarm.cancel();
      group.abandon(Errors.NOT_COORDINATOR, this.#nowMs);
    }
    this.#active.clear();
  }

  /** The group, if it has members or is about to get one. */
  active(groupId: string): ClassicGroup | undefined {
    return this.#active.get(groupId)?.group;
  }

  get activeIds(): Iterable<string> {
    return this.#active.keys();
  }

  /** A commit also counts as a heartbeat, so the caller has to `settle` the group afterwards. */
  checkCommit(groupId: string, claim: MemberClaim, generation: number): ProtocolError {
    if (!this.knows(groupId)) return generation < 0 ? Errors.NONE : Errors.ILLEGAL_GENERATION;
    return this.#activate(groupId).group.checkCommit(claim, generation, this.#nowMs);
  }

  describe(groupId: string): DescribedGroup {
    if (!this.knows(groupId)) return unknownGroup(groupId);
    const described = this.#activate(groupId).group.describe();
    this.settle(groupId);
    return described;
  }

  get #nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  /** Whether the group exists, by any protocol or only with offsets. */
  knows(groupId: string): boolean {
    return this.#active.has(groupId) || isKnownGroup(this.#runtime.latest, groupId);
  }

  /**
   * Puts a request to a group. The response leaves when all earlier writes are committed. If the
   * log refuses the group's write, the group starts again from its stored state.
   */
  async ask<Response>(
    groupId: string,
    refused: (error: ProtocolError) => Response,
    request: (group: ClassicGroup, reply: (response: Response) => void) => void,
  ): Promise<Response> {
    const { promise, resolve } = Promise.withResolvers<Response>();
    const reply = (response: Response): void =>
      resolve(
        this.#runtime.whenLatest().then(
          () => response,
          (error: unknown) => refused(coordinatorError(error)),
        ),
      );
    this.#guarded(
      groupId,
      (group) => request(group, reply),
      (error) => resolve(refused(error)),
    );
    return await promise;
  }

  #guarded(
    groupId: string,
    change: (group: ClassicGroup) => void,
    onFailure: (error: ProtocolError) => void,
  ): void {
    const active = this.#activate(groupId);
    try {
      change(active.group);
      this.settle(groupId);
    } catch (thrown) {
      this.forget(groupId);
      const error = coordinatorError(thrown);
      active.group.abandon(error, this.#nowMs);
      onFailure(error);
      // The stored members need their timers, also if none of them ever asks again.
      if (this.#runtime.latest.classic.get(groupId)?.members.length) this.#activate(groupId);
    }
  }

  #activate(groupId: string): Active {
    const known = this.#active.get(groupId);
    if (known !== undefined) return known;
    const { latest } = this.#runtime;
    const group = new ClassicGroup(
      groupId,
      this.#config,
      (stored) => {
        const changedMs = this.#deps.clock.wallMs();
        const record = { type: 'classic-group', groupId, group: { ...stored, changedMs } } as const;
        this.#runtime.append([record]);
      },
      latest.classic.get(groupId) ?? null,
      this.#nowMs,
      (happening) => {
        active.cause = happening;
        this.#deps.history.note(groupId, happening);
      },
    );
    const active: Active = {
      group,
      alarm: new Alarm(this.#deps, () =>
        this.#guarded(
          groupId,
          (group) => group.expire(this.#nowMs),
          () => {},
        ),
      ),
      unsettledSinceMs: null,
    };
    this.#active.set(groupId, active);
    this.#arm(active);
    return active;
  }

  forget(groupId: string): void {
    this.#active.get(groupId)?.alarm.cancel();
    this.#active.delete(groupId);
  }

  /** Call this after each change of a group, which may have ended or need its timer earlier. */
  settle(groupId: string): void {
    const active = this.#active.get(groupId);
    if (active === undefined) return;
    this.#measure(active);
    if (active.group.isAbandoned) this.forget(groupId);
    else this.#arm(active);
  }

  #measure(active: Active): void {
    const { group, unsettledSinceMs, cause = 'an earlier one was not finished' } = active;
    const { meters, history } = this.#deps;
    const isUnsettled = group.state.endsWith('Rebalance');
    active.unsettledSinceMs = isUnsettled ? (unsettledSinceMs ?? this.#nowMs) : null;
    if (unsettledSinceMs === null) {
      if (isUnsettled) history.rebalanceBegan(group.groupId, cause);
    } else if (group.state === 'Stable') {
      meters.rebalanced(this.#nowMs - unsettledSinceMs);
      history.rebalanceEnded(group.groupId, this.#nowMs - unsettledSinceMs);
    }
  }

  #arm({ alarm, group }: Active): void {
    if (!this.#isEnded) alarm.ringBy(group.deadlineMs);
  }
}
