import { delay } from '../../base/env/abortable.ts';
import { randomId } from '../../base/env/random-id.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import { groupMethods } from '../../base/rpc/api/services.ts';
import { errorOfRpcStatus } from '../../base/rpc/error-message.ts';
import type {
  AssignedPartition,
  CommittedOffset,
  JoinRequest,
  JoinResponse,
  OffsetCommit,
  OwnedPartition,
} from '../../base/rpc/generated/varve/v1/group.ts';
import type { RpcStatus } from '../../base/rpc/transport.ts';
import { retryMs } from '../backoff.ts';
import type { ClientEnv } from '../client-env.ts';
import { BrokerStream, type StreamLink } from '../cluster/broker-stream.ts';
import { BrokerStreams, type ClusterDeps } from '../cluster/broker-streams.ts';
import { groupCoordinator } from '../cluster/coordinator-calls.ts';
import { closedError, errorOfMessage, errorOfStatus, VarveError } from '../errors.ts';
import { every } from '../every.ts';
import { partitionKey } from './member-state.ts';

export interface GroupSessionSettings {
  readonly group: string;
  readonly instanceId: string;
  readonly clientId: string;
  /** Begins the member's id in place of the client id. */
  readonly name?: string | undefined;
  readonly rack: string;
  readonly topics: readonly string[];
  readonly topicPattern: string;
  readonly fromEarliest?: boolean;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly requestTimeoutMs: number;
}

export type GroupSessionDeps = Omit<ClusterDeps, 'metadata'>;

export interface GroupSessionEvents {
  /** The member's full new assignment. */
  onAssigned(partitions: readonly AssignedPartition[]): void;
  /** The group goes on without this member: others read its partitions. Called once and last. */
  onExpelled(error: VarveError): void;
  /** The group refuses the member. Called once and last. */
  onFailed(error: unknown): void;
}

/** How a member names itself outside its stream. */
export interface MemberClaim {
  readonly memberId: string;
  readonly memberEpoch: number;
}

/** A message that is not answered yet. It is sent again if the stream is lost. */
interface Unanswered {
  readonly commits: readonly OffsetCommit[];
  readonly leave: boolean;
  readonly answered: PromiseWithResolvers<readonly CommittedOffset[]>;
}

/** So much of the client id begins a member id. */
const MAX_NAME_LENGTH = 200;

/** Heartbeats per session timeout. */
const HEARTBEATS = 4;
const MAX_HEARTBEAT_MS = 3_000;

/** A broker that takes longer to name the coordinator may be frozen, so another is asked. */
const ATTEMPT_TIMEOUT_MS = 3_000;

/**
 * Only a stream that lasts this long ends the backoff: a coordinator that cannot write takes a
 * member and then drops it.
 */
const STEADY_MS = 1_000;

/** Errors that mean that the coordinator has removed the member. */
const expelling: readonly ProtocolError[] = [
  Errors.UNKNOWN_MEMBER_ID,
  Errors.FENCED_MEMBER_EPOCH,
  Errors.STALE_MEMBER_EPOCH,
];

/** A stream to the coordinator, which responds to each heartbeat. */
class JoinStream extends BrokerStream<JoinRequest, JoinResponse> {
  readonly limitMs: number;
  readonly #session: GroupSession;

  constructor(link: StreamLink, session: GroupSession, limitMs: number) {
    super(link, groupMethods.join);
    this.#session = session;
    this.limitMs = limitMs;
  }

  onMessage(response: JoinResponse): void {
    this.silence.reset();
    this.#session.onMessage(response);
  }
}

/** The membership of a consumer in a group, over as many streams as it takes. */
export class GroupSession {
  readonly #settings: GroupSessionSettings;
  readonly #env: ClientEnv;
  readonly #deps: GroupSessionDeps;
  readonly #events: GroupSessionEvents;
  /** At most one. */
  readonly #streams: BrokerStreams<JoinStream>;
  /** A join that is repeated under this id adds no second member. */
  readonly #proposedId: string;
  /** Empty until the coordinator has responded. */
  #memberId = '';
  #memberEpoch = 0;
  /** The partitions that the member last confirmed, and those assigned to it since. */
  #owned: readonly OwnedPartition[] = [];
  /** The number of the newest assignment on this stream; undefined before the first. */
  #assignmentNumber: number | undefined;
  #hasWarnedOfTwin = false;
  #correlationId = 0;
  readonly #unanswered = new Map<number, Unanswered>();
  readonly #stopBeating: () => void;
  /** The session expires by the clock: the coordinator counts on while this process is blocked. */
  #heardMs = 0;
  #openedMs = 0;
  #attempts = 0;
  readonly #over = new AbortController();

  constructor(
    settings: GroupSessionSettings,
    env: ClientEnv,
    deps: GroupSessionDeps,
    events: GroupSessionEvents,
  ) {
    this.#settings = settings;
    this.#env = env;
    this.#deps = deps;
    this.#events = events;
    this.#streams = new BrokerStreams(env.clock, {
      channels: deps.channels,
      onLost: (_stream, _error, status) => this.#lost(status),
    });
    const name = (settings.name || settings.clientId).slice(0, MAX_NAME_LENGTH).toWellFormed();
    this.#proposedId = `${name}-${randomId(env.random)}`;
    this.#stopBeating = this.#beat();
    void this.#connect();
  }

  get claim(): MemberClaim {
    return { memberId: this.#memberId, memberEpoch: this.#memberEpoch };
  }

  /**
   * The member has carried out the newest assignment, and reads these partitions. The rest goes to
   * others.
   */
  owns(partitions: readonly OwnedPartition[]): void {
    this.#owned = partitions;
    const assignmentNumber = this.#assignmentNumber;
    if (assignmentNumber !== undefined) this.#send({ owned: { partitions, assignmentNumber } });
  }

  /**
   * Resolves when the offsets are stored. Rejects if one is not, as the partition belongs to
   * another member.
   */
  async commit(commits: readonly OffsetCommit[]): Promise<void> {
    expectStored(await this.#ask({ commits, leave: false }));
  }

  /** Sets offsets also of partitions that the member does not own. It is not retried. */
  report(offsets: readonly OffsetCommit[]): void {
    this.#send({ progress: { offsets } });
  }

  /**
   * Leaves the group after a last commit. Rejects if the offsets are not stored; the session is
   * over in any case.
   */
  async leave(commits: readonly OffsetCommit[] = []): Promise<void> {
    try {
      // The coordinator may have accepted a join that it has not answered yet.
      if (this.#memberId === '' && this.#streams.all.length === 0) return;
      expectStored(await this.#ask({ commits, leave: true }));
    } catch (error) {
      // Without a response the coordinator ends the session by itself.
      if (commits.length > 0) throw error;
    } finally {
      this.#end();
    }
  }

  /** Ends the session without notifying the coordinator. */
  abort(): void {
    // A stream that is only ended stays open until a silent coordinator answers.
    for (const stream of this.#streams.release()) stream.abandon('the session is over');
    this.#end();
  }

  /** Ends the membership if the coordinator was silent for a session timeout, and returns true. */
  expireIfSilent(): boolean {
    const { sessionTimeoutMs, group } = this.#settings;
    const silentMs = Math.round(this.#env.clock.monotonicMs() - this.#heardMs);
    if (this.#memberId === '' || silentMs <= sessionTimeoutMs || this.#over.signal.aborted)
      return false;
    this.expel(`group ${group} has not been heard of for ${silentMs} ms`);
    return true;
  }

  onMessage(response: JoinResponse): void {
    const { correlationId, memberId, memberEpoch, assignment, commits } = response;
    if (this.#over.signal.aborted) return;
    this.#heardMs = this.#env.clock.monotonicMs();
    if (this.#heardMs - this.#openedMs > STEADY_MS) this.#attempts = 0;
    if (memberId !== '') {
      this.#memberId = memberId;
      this.#memberEpoch = memberEpoch;
    }
    const asked = this.#unanswered.get(correlationId);
    this.#unanswered.delete(correlationId);
    asked?.answered.resolve(commits);
    if (assignment === undefined) return;
    this.#assignmentNumber = assignment.number;
    const all = [...this.#owned, ...assignment.partitions];
    this.#owned = [...new Map(all.map((each) => [partitionKey(each), each])).values()];
    this.#events.onAssigned(assignment.partitions);
  }

  #lost(status: RpcStatus): void {
    this.#assignmentNumber = undefined;
    const error = errorOfRpcStatus(status);
    const { group } = this.#settings;
    this.#deps.logger.info(
      { group, code: error.name, reason: status.message },
      'member lost its stream',
    );
    // A consumer that was not a member yet need not join again only to leave.
    if (this.#memberId === '') this.#rejectAll(closedError('consumer'));
    if (error === Errors.UNRELEASED_INSTANCE_ID) this.#warnOfTwin();
    const failure = errorOfStatus(status, `group ${group}`);
    if (expelling.includes(error)) this.expel(status.message);
    // A static member's previous instance stays until its session expires.
    else if (failure.retriable || error === Errors.UNRELEASED_INSTANCE_ID) void this.#connect();
    else this.#failed(failure);
  }

  #warnOfTwin(): void {
    if (this.#hasWarnedOfTwin) return;
    this.#hasWarnedOfTwin = true;
    const { group, instanceId } = this.#settings;
    this.#deps.logger.warn(
      { group, instanceId },
      'another member has this instanceId; this one reads nothing until the other is gone',
    );
  }

  #ask(what: Pick<Unanswered, 'commits' | 'leave'>): Promise<readonly CommittedOffset[]> {
    if (this.#over.signal.aborted) return Promise.reject(closedError('consumer'));
    const answered = Promise.withResolvers<readonly CommittedOffset[]>();
    this.#unanswered.set(this.#send(what), { ...what, answered });
    const { group, requestTimeoutMs } = this.#settings;
    const timer = this.#env.timers.after(requestTimeoutMs, () => {
      for (const [id, asked] of this.#unanswered) {
        if (asked.answered === answered) this.#unanswered.delete(id);
      }
      const text = `the coordinator of group ${group} has not answered within ${requestTimeoutMs} ms`;
      answered.reject(new VarveError('REQUEST_TIMED_OUT', text, { retriable: true }));
    });
    return answered.promise.finally(() => timer.cancel());
  }

  /** Without a stream it is sent when there is one. */
  #send(message: Partial<JoinRequest>): number {
    const correlationId = ++this.#correlationId;
    this.#streams.all[0]?.wire.send({ commits: [], leave: false, ...message, correlationId });
    return correlationId;
  }

  async #connect(): Promise<void> {
    const { signal } = this.#over;
    const { group, sessionTimeoutMs, requestTimeoutMs: timeoutMs } = this.#settings;
    while (!signal.aborted && this.#streams.all.length === 0) {
      try {
        if (this.#attempts > 0) {
          await delay(retryMs(this.#attempts - 1, this.#env.random), this.#env.timers, signal);
        }
        this.#attempts++;
        const { channels } = this.#deps;
        const options = { timeoutMs, attemptTimeoutMs: ATTEMPT_TIMEOUT_MS, signal };
        const { nodeId } = await groupCoordinator(group).find(channels, options);
        if (signal.aborted) return;
        this.#openedMs = this.#env.clock.monotonicMs();
        const open = (link: StreamLink) => new JoinStream(link, this, sessionTimeoutMs / 2);
        if (this.#streams.open(nodeId, open) instanceof JoinStream) this.#join();
        else await channels.learnBrokers(options);
      } catch (error) {
        if (signal.aborted) return;
        if (VarveError.is(error) && error.retriable) continue;
        this.#failed(error);
      }
    }
  }

  #join(): void {
    const { requestTimeoutMs: _, group: groupId, ...settings } = this.#settings;
    this.#send({
      membership: {
        ...settings,
        groupId,
        ...this.claim,
        memberId: this.#memberId || this.#proposedId,
      },
      owned: { partitions: this.#owned, assignmentNumber: 0 },
    });
    // These may have arrived already, but storing an offset twice does no harm.
    const again = [...this.#unanswered];
    this.#unanswered.clear();
    for (const [, { answered, ...what }] of again) {
      this.#unanswered.set(this.#send(what), { ...what, answered });
    }
  }

  #beat(): () => void {
    const { sessionTimeoutMs } = this.#settings;
    const intervalMs = Math.min(MAX_HEARTBEAT_MS, Math.ceil(sessionTimeoutMs / HEARTBEATS));
    const beat = (): void => {
      this.#send({});
      // The coordinator may be frozen, and another broker coordinate the group by now.
      if (!this.expireIfSilent()) this.#streams.tick(intervalMs);
    };
    return every(this.#env.timers, intervalMs, beat, { keepsProcess: true });
  }

  /** Ends the membership here. The coordinator ends it by itself, if it has not done so. */
  expel(reason: string): void {
    const { group } = this.#settings;
    const error = new VarveError(
      'UNKNOWN_MEMBER_ID',
      `group ${group} goes on without this member: ${reason}`,
    );
    this.#rejectAll(error);
    this.abort();
    this.#events.onExpelled(error);
  }

  #failed(error: unknown): void {
    this.#end(error);
    this.#events.onFailed(error);
  }

  #rejectAll(error: unknown): void {
    for (const { answered } of this.#unanswered.values()) answered.reject(error);
    this.#unanswered.clear();
  }

  #end(error: unknown = closedError('consumer')): void {
    this.#over.abort();
    this.#stopBeating();
    this.#rejectAll(error);
    for (const { wire } of this.#streams.release()) wire.end();
  }
}

function expectStored(outcomes: readonly CommittedOffset[]): void {
  const refused = outcomes.find(({ error }) => error !== undefined);
  if (refused?.error === undefined) return;
  throw errorOfMessage(refused.error, `the offset of ${refused.topic}-${refused.partition}`);
}
