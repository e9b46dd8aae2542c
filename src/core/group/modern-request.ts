import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { TopicPartitions } from './modern-assignment.ts';
import { AWAY_EPOCH, JOIN_EPOCH, LEAVE_EPOCH } from './modern-group.ts';
import type { ClassicMetadata } from './modern-records.ts';

/** A heartbeat. Null means "as before", as in Kafka's request. */
export interface HeartbeatRequest {
  readonly groupId: string;
  /** The caller generates an id for a member that has none. */
  readonly memberId: string;
  /** 0 joins, -1 leaves, -2 leaves for a while (static members). */
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  /** Whose rights limit a regular expression. It is not stored. */
  readonly caller?: { readonly principal: string; readonly host: string } | undefined;
  readonly rebalanceTimeoutMs: number | null;
  readonly subscribedTopicNames: readonly string[] | null;
  /** An empty string removes the expression. */
  readonly subscribedTopicRegex: string | null;
  readonly serverAssignor: string | null;
  /** The member's session timeout. Kafka's protocol has no such field. */
  readonly sessionTimeoutMs?: number | undefined;
  /** Only if the heartbeat stands for a JoinGroup request. */
  readonly classic?: ClassicMetadata;
  /**
   * A static member that joins may replace the holder of its instance id, although that one has not
   * left.
   */
  readonly takesOverInstance?: boolean;
  /** The partitions that the member has. */
  readonly ownedPartitions: readonly TopicPartitions[] | null;
}

/** Most characters of an id, a rack or the name of a topic. */
const MAX_TEXT = 1000;
const MAX_TOPICS = 10_000;

/** Refuses a request that is wrong whatever the group looks like, as Kafka does. */
export function checkHeartbeat(request: HeartbeatRequest, assignors: readonly string[]): void {
  const { memberEpoch, serverAssignor } = request;
  checkText('the group id', request.groupId);
  checkText('the member id', request.memberId);
  checkText('the instance id', request.instanceId);
  checkText('the rack id', request.rackId);
  if (memberEpoch < AWAY_EPOCH) {
    refuse(`the member epoch is ${memberEpoch}; 0 joins, -1 leaves, -2 leaves for a while`);
  }
  if (memberEpoch === AWAY_EPOCH && request.instanceId === null) {
    refuse('only a member with an instance id can leave for a while; others leave with epoch -1');
  }
  if (memberEpoch === JOIN_EPOCH) checkJoin(request);
  if (memberEpoch > LEAVE_EPOCH) checkSubscription(request);
  if (serverAssignor !== null && !assignors.includes(serverAssignor)) {
    const names = assignors.join(', ');
    refuse(
      `there is no assignor ${JSON.stringify(serverAssignor.slice(0, 100))}; there are: ${names}`,
      Errors.UNSUPPORTED_ASSIGNOR,
    );
  }
}

function checkJoin(request: HeartbeatRequest): void {
  if (request.rebalanceTimeoutMs === null) {
    refuse('a joining member says how long it needs to give up partitions (rebalance time-out)');
  }
  if (request.ownedPartitions?.length !== 0) {
    refuse('a joining member has no partitions, and says so with an empty list');
  }
  // An empty list is right: a member that matches its pattern itself may have found no topic yet.
  if (request.subscribedTopicNames === null && request.subscribedTopicRegex === null) {
    refuse('a joining member subscribes to topics, by name or by a regular expression');
  }
}

function checkSubscription({ subscribedTopicNames, rebalanceTimeoutMs }: HeartbeatRequest): void {
  if (rebalanceTimeoutMs !== null && rebalanceTimeoutMs < 0) {
    refuse(`the rebalance time-out is ${rebalanceTimeoutMs} ms; it is at least 0`);
  }
  const names = subscribedTopicNames ?? [];
  if (names.length > MAX_TOPICS) {
    refuse(`${names.length} topics are subscribed to; at most ${MAX_TOPICS} names are allowed`);
  }
  for (const name of names) checkText('the name of a topic', name);
}

function checkText(what: string, text: string | null): void {
  if (text === '') refuse(`${what} is empty`);
  if (text !== null && text.length > MAX_TEXT) {
    refuse(`${what} has ${text.length} characters; at most ${MAX_TEXT} are allowed`);
  }
}

function refuse(detail: string, error: ProtocolError = Errors.INVALID_REQUEST): never {
  throw new ApiError(error, detail);
}
