import type { Caller } from '../../base/model/caller.ts';
import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { TopicId } from '../../base/model/ids.ts';
import { rpcStatusOf, rpcStatusOfError } from '../../base/rpc/error-message.ts';
import type {
  JoinRequest,
  JoinResponse,
  OffsetCommit,
  OwnedPartition,
} from '../../base/rpc/generated/varve/v1/group.ts';
import type { TypedStream, TypedStreamEvents } from '../../base/rpc/method.ts';
import type { AssignedPartition, MemberNews } from '../../core/broker/groups/group-member.ts';
import { visibleTopics } from '../../core/broker/topics/visible-topics.ts';
import type { OpenMember } from '../../core/broker/use-cases/groups.ts';
import type { TopicPartitions } from '../../core/group/modern-assignment.ts';
import type { OffsetToCommit } from '../../core/group/offset-rules.ts';
import type { BrokerApi, UseCases } from '../broker-api.ts';
import { offsetError } from './refusals.ts';

/** A member that follows the protocol never has this many unanswered messages. */
const MAX_UNANSWERED = 1_000;
/** As in Kafka's consumers. */
const DEFAULT_REBALANCE_TIMEOUT_MS = 300_000;

/** One `Join` stream: a member of a group. Messages are carried out and answered in order. */
export class GroupStream implements TypedStreamEvents<JoinRequest> {
  readonly #broker: BrokerApi;
  readonly #useCases: UseCases;
  readonly #stream: TypedStream<JoinResponse>;
  readonly #peer: string;
  #member: OpenMember | undefined;
  #last: Promise<void> = Promise.resolve();
  #partlyHidden:
    | { readonly all: readonly AssignedPartition[]; readonly shownCount: number }
    | undefined;
  #unanswered = 0;
  #isClosed = false;

  constructor(broker: BrokerApi, caller: Caller, stream: TypedStream<JoinResponse>, peer: string) {
    this.#broker = broker;
    this.#useCases = broker.as(caller);
    this.#stream = stream;
    this.#peer = peer;
  }

  onMessage(request: JoinRequest): void {
    if (this.#isClosed) return;
    this.#unanswered++;
    if (this.#unanswered > MAX_UNANSWERED) {
      const detail = `${this.#unanswered} messages of the member wait for an answer`;
      this.#fail(new ApiError(Errors.BROKER_OVERLOADED, detail));
      return;
    }
    this.#last = this.#last.then(() => this.#respond(request)).catch((error) => this.#fail(error));
  }

  /** Messages to a member are small and rare, so they may wait in the stream. */
  onDrain(): void {}

  onEnd(): void {
    void this.#last.then(() => this.#stream.end());
  }

  shutdown(reason: ApiError): void {
    this.#fail(reason);
  }

  onClose(): void {
    this.#isClosed = true;
    this.#member?.close();
  }

  async #respond(request: JoinRequest): Promise<void> {
    if (this.#isClosed) return;
    const { correlationId, owned, commits, leave, progress } = request;
    if (correlationId <= 0) throw invalid(`correlation id ${correlationId} is not above 0`);
    const member = this.#member ?? (await this.#memberOf(request));
    const errors =
      commits.length === 0
        ? []
        : await this.#useCases.commitAsMember(member, commits.map(offsetOf));
    if (progress !== undefined)
      await this.#useCases.commitAsMember(member, progress.offsets.map(offsetOf), 'any');
    // A member that joined now would never be closed, as its stream has closed already.
    if (this.#isClosed) return;
    const ownedPartitions = owned === undefined ? null : owned.partitions.map(ownedOf);
    const isFirst = this.#member === undefined;
    this.#member = member;
    const news = isFirst
      ? await member.join()
      : leave
        ? await member.leave()
        : await member.heartbeat(ownedPartitions, owned?.assignmentNumber);
    this.#unanswered--;
    this.#send(correlationId, news ?? null, commits, errors);
  }

  async #memberOf({ membership, owned }: JoinRequest): Promise<OpenMember> {
    if (membership === undefined) throw invalid('the first message of a member has no membership');
    const { topics, topicPattern, sessionTimeoutMs, ...asked } = membership;
    return await this.#useCases.openMember(
      {
        groupId: asked.groupId,
        memberId: asked.memberId,
        memberEpoch: asked.memberEpoch,
        instanceId: asked.instanceId || null,
        rackId: asked.rack || null,
        clientId: asked.clientId,
        clientHost: this.#peer,
        fromEarliest: asked.fromEarliest,
        rebalanceTimeoutMs: asked.rebalanceTimeoutMs || DEFAULT_REBALANCE_TIMEOUT_MS,
        subscribedTopicNames: topics,
        subscribedTopicRegex: topicPattern,
        sessionTimeoutMs: sessionTimeoutMs === 0 ? undefined : sessionTimeoutMs,
        ownedPartitions: owned?.partitions.map(ownedOf) ?? [],
      },
      {
        changed: (news) => this.#send(0, news),
        failed: (error) => this.#fail(error),
      },
    );
  }

  #send(
    correlationId: number,
    news: MemberNews | null,
    commits: readonly OffsetCommit[] = [],
    errors: readonly ProtocolError[] = [],
  ): void {
    if (this.#isClosed) return;
    const { assignmentNumber: number = 0, memberId = '', memberEpoch = 0 } = news ?? {};
    const assignment = news && this.#shown(news.assignment);
    this.#stream.send({
      correlationId,
      memberId,
      memberEpoch,
      assignment: assignment === null ? undefined : { partitions: assignment, number },
      commits: commits.map(({ topic, partition }, at) => ({
        topic,
        partition,
        error: offsetError(this.#useCases, topic, errors[at]!),
      })),
    });
  }

  /**
   * A pattern may match topics that the member must not see. It is told of them with the first
   * response after it has got the right. Null if there is no news.
   */
  #shown(changed: MemberNews['assignment']): MemberNews['assignment'] {
    const all = changed ?? this.#partlyHidden?.all;
    if (all === undefined) return null;
    const isVisible = visibleTopics(this.#useCases);
    const shown = all.filter(({ topic }) => isVisible(topic));
    if (changed === null && shown.length === this.#partlyHidden!.shownCount) return null;
    this.#partlyHidden = shown.length < all.length ? { all, shownCount: shown.length } : undefined;
    return shown;
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#member?.close();
    if (!(error instanceof ApiError)) {
      this.#broker.reportUnexpected('member of a group', error);
      this.#stream.fail(rpcStatusOfError(Errors.UNKNOWN_SERVER_ERROR));
      return;
    }
    this.#stream.fail(rpcStatusOf(error));
  }
}

const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);

const ownedOf = ({ topicId, partition }: OwnedPartition): TopicPartitions => ({
  topicId: topicId as TopicId,
  partitions: [partition],
});

export const offsetOf = (commit: OffsetCommit): OffsetToCommit => ({
  partition: { topic: commit.topic, partition: commit.partition },
  offset: commit.offset,
  leaderEpoch: commit.leaderEpoch ?? -1,
  metadata: commit.metadata,
  topicId: commit.topicId,
});
