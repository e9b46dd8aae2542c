import type { ErrorName } from '../../base/model/errors.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import type { Error as ErrorMessage } from '../../base/rpc/generated/varve/v1/error.ts';
import type { Method } from '../../base/rpc/method.ts';
import type { OffsetQuery, PartitionOffset } from '../api/admin-records.ts';
import type { HiddenOption, TopicDescription } from '../api/admin-topics.ts';
import type { CallOptions, Outcome } from '../api/calls.ts';
import type { ClientEnv } from '../client-env.ts';
import { ATTEMPT_TIMEOUT_MS, type BrokerChannels } from '../cluster/broker-channels.ts';
import type { LeaderCalls, PartitionsMethod } from '../cluster/leader-calls.ts';
import { argumentError, errorOfMessage } from '../errors.ts';
import { onlyKnown, onlyKnownIfAny } from '../options.ts';
import { Retry } from '../retry.ts';
import type { ClientLogger } from '../warnings.ts';

/** The topic queries of `Admin` that `GroupAdmin` uses. */
export interface TopicQueries {
  describeTopics(
    names: readonly string[],
    options: CallOptions & HiddenOption,
  ): Promise<Outcome<TopicDescription>[]>;
  listOffsets(
    partitions: readonly OffsetQuery[],
    options: CallOptions,
  ): Promise<Outcome<PartitionOffset>[]>;
}

/** What the methods of `Admin` share: the check of their options, and the ways to a broker. */
export class AdminCalls {
  /** For calls that give none. */
  readonly timeoutMs: number;
  readonly env: ClientEnv;
  readonly channels: BrokerChannels;
  readonly leaders: LeaderCalls;
  readonly logger: ClientLogger;

  constructor(
    timeoutMs: number,
    env: ClientEnv,
    channels: BrokerChannels,
    leaders: LeaderCalls,
    logger: ClientLogger,
  ) {
    this.timeoutMs = timeoutMs;
    this.env = env;
    this.channels = channels;
    this.leaders = leaders;
    this.logger = logger;
  }

  /** Checks the options of a call. Each takes `signal`, `timeoutMs` and `more`. */
  check(call: string, options: CallOptions, ...more: string[]): void {
    const names = Object.fromEntries(['signal', 'timeoutMs', ...more].map((name) => [name, true]));
    // The 10 of `redrive(name, 10)` is meant as one of `more`, and must not be ignored.
    const check = more.length === 0 ? onlyKnownIfAny : onlyKnown;
    check<object>(`\`${call}\``, options, names);
  }

  /** The first responses name the leaders. A briefly leaderless partition is retried. */
  callLeaders<
    Item extends TopicPartition,
    Response extends { readonly error?: ErrorMessage | undefined },
  >(
    method: PartitionsMethod<{ readonly partitions: readonly Item[] }, Response>,
    items: readonly Item[],
    { timeoutMs = this.timeoutMs, signal }: CallOptions,
  ): Promise<Response[]> {
    return this.leaders.call(items, {
      method,
      requestOf: (partitions) => ({ partitions }),
      isFinal: ({ error }, { isLate }) => isLate || error === undefined || !moving.has(error.name),
      timeoutMs,
      signal,
    });
  }

  /**
   * Repeats the items that a broker has put off, for a quota or for stale metadata, while there is
   * time.
   */
  async withinQuota<Item, Response extends { readonly error?: ErrorMessage | undefined }>(
    items: readonly Item[],
    call: (items: Item[], limits: CallOptions) => Promise<{ readonly topics: readonly Response[] }>,
    options: CallOptions,
  ): Promise<Response[]> {
    const retry = new Retry(this.env, {
      ...options,
      timeoutMs: options.timeoutMs ?? this.timeoutMs,
    });
    const responses = [...(await call([...items], options)).topics];
    for (;;) {
      const left = [...responses.keys()].filter((at) =>
        putOff.has(responses[at]!.error?.name ?? ''),
      );
      if (left.length === 0) return responses;
      const timeoutMs = retry.leftMs - retry.pauseMs;
      if (timeoutMs < LAST_ATTEMPT_MS) return responses;
      await retry.pause();
      const { topics } = await call(
        left.map((at) => items[at]!),
        { ...options, timeoutMs },
      );
      for (const [i, at] of left.entries()) responses[at] = topics[i]!;
    }
  }

  call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    { timeoutMs = this.timeoutMs, signal }: CallOptions,
  ): Promise<Response> {
    // When a broker hangs, another one can answer a read. A change is not repeated: it may be under
    // way.
    const isRead = /\/(Describe|Explain|Get|List)[A-Za-z]*$/.test(method.path);
    const limits = isRead ? { attemptTimeoutMs: ATTEMPT_TIMEOUT_MS } : {};
    return this.channels.callAny(method, request, { timeoutMs, signal, ...limits });
  }
}

/** With less time than this, a repeated change might end with an unknown outcome. */
const LAST_ATTEMPT_MS = 1_000;
const putOff: ReadonlySet<string> = new Set<ErrorName>([
  'THROTTLING_QUOTA_EXCEEDED',
  'STALE_METADATA',
]);

/** Errors that mean that the partition's leader has changed or is about to. */
export const moving: ReadonlySet<string> = new Set<ErrorName>([
  'NOT_LEADER_OR_FOLLOWER',
  'LEADER_NOT_AVAILABLE',
  'OFFSET_NOT_AVAILABLE',
  'STALE_METADATA',
]);

export function outcome<T extends { readonly error?: ErrorMessage | undefined }>(
  item: T,
  subject: string,
  naming?: readonly ErrorName[],
): Outcome<Omit<T, 'error'>> {
  const { error } = item;
  return {
    ...item,
    error: error === undefined ? undefined : errorOfMessage(error, subject, naming),
  };
}

/** A broker that explains one of these errors names the topic. */
const NAMING_TOPIC: readonly ErrorName[] = [
  'TOPIC_ALREADY_EXISTS',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'INVALID_TOPIC_EXCEPTION',
  'INVALID_PARTITIONS',
  'INVALID_REPLICATION_FACTOR',
  'TOPIC_AUTHORIZATION_FAILED',
];

export function topicOutcome<
  T extends { readonly name: string; readonly error?: ErrorMessage | undefined },
>(topic: T): Outcome<Omit<T, 'error'>> {
  return outcome(topic, `topic ${topic.name}`, NAMING_TOPIC);
}

export const asText = (
  configs: Readonly<Record<string, string | number | boolean>>,
): Record<string, string> =>
  Object.fromEntries(Object.entries(configs).map(([name, value]) => [name, String(value)]));

export function checkedNodeId(nodeId: number): number {
  if (Number.isSafeInteger(nodeId) && nodeId >= 0) return nodeId;
  throw argumentError(`\`nodeId\` is a whole number from 0, not ${nodeId}`);
}
