import type { Right } from '../../base/model/acl.ts';
import type { Caller } from '../../base/model/caller.ts';
import type { RequestMemory } from '../../base/rpc/memory/request-memory.ts';
import type { Channel } from '../../base/rpc/transport.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Client, ClientOptions } from '../../client/api/client.ts';
import type { ClientDeps } from '../../client/client.ts';
import type { ClientEnv } from '../../client/client-env.ts';
import type { TopicMetadata } from '../../client/cluster/cluster-metadata.ts';
import type { KeyedTopic } from '../../client/keys/keyed-topic.ts';
import type { ResponsePermit } from './response-permit.ts';
import { invalid } from './statuses.ts';

interface KnownTopic {
  readonly topicId: string;
  readonly partitions: readonly unknown[];
  readonly configs: ReadonlyMap<string, string>;
}

/** What the gateway needs of its node. */
export interface GatewayNode {
  readonly nodeId: number;
  readonly env: ClientEnv;
  readonly logger: Logger;
  /** `queued.max.request.bytes`. */
  readonly memory: RequestMemory;
  readonly routes: {
    to(nodeId: number, caller: Caller): Channel;
    isInService(nodeId: number): boolean;
    openClient(caller: Caller, options: Partial<ClientOptions>): Promise<Client>;
  };
  /** The largest batch that the topic takes. */
  maxBatchBytes(topic: string): number;
  metadataLevel(): number;
  /** All registered nodes. */
  nodeIds(): number[];
  hasProducerQuota(caller: Caller): boolean;
  /** @throws ApiError if the caller lacks the right */
  demand(caller: Caller, right: Right): void;
  /** The topic as this node knows it now. */
  topic(name: string): KnownTopic | undefined;
  /** The copy that has taken the place of this event store. */
  movedTo(name: string): string | undefined;
}

/** The client that acts for one caller. */
export interface CallerClient {
  readonly deps: ClientDeps;
  /** By topic id. */
  readonly keyedTopics: Map<string, KeyedTopic>;
  /** Keeps the client open until the result is called. */
  retain(): () => void;
}

/** One call that this node serves itself. */
export interface Call {
  readonly node: GatewayNode;
  readonly caller: Caller;
  readonly client: CallerClient;
}

export interface ReadCall extends Call {
  readonly permit: ResponsePermit;
}

/** After this long a step ends with UNAVAILABLE. It outlasts a failover, and no proxy's patience. */
export const TIMEOUT_MS = 10_000;
export const MAX_WAIT_MS = 20_000;
const THROTTLED_TIMEOUT_MS = 300_000;
const MAX_NAME_LENGTH = 1024;

/** A write that is given up while it waits for a quota is still charged, so its repeat would starve. */
export const writeLimits = ({
  node,
  caller,
}: Call): { timeoutMs: number; signal: AbortSignal } => ({
  timeoutMs: node.hasProducerQuota(caller) ? THROTTLED_TIMEOUT_MS : TIMEOUT_MS,
  signal: caller.signal,
});

/** Leaders check rights, too. But the node may hold records that it read before a revocation. */
export function demandOn(
  { node, caller }: Call,
  field: 'topic' | 'group' | 'queue',
  name: string,
  operation: 'Read' | 'Write',
): void {
  if (name === '') throw invalid(`the request names no ${field}`);
  if (name.length > MAX_NAME_LENGTH)
    throw invalid(`the name of the ${field} has more than ${MAX_NAME_LENGTH} characters`);
  node.demand(caller, { operation, resource: field === 'topic' ? 'topic' : 'group', name });
}

/** The client's view of a topic, renewed if the node knows better, or if it lacks `partition`. */
export async function topicOf(
  { node, caller, client }: Call,
  name: string,
  partition = 0,
): Promise<TopicMetadata> {
  const { metadata } = client.deps;
  const [known, now] = [metadata.topic(name), node.topic(name)];
  const count = Math.max(partition + 1, now?.partitions.length ?? 0);
  if (known !== undefined && known.topicId === now?.topicId && known.partitions.length >= count)
    return known;
  return await metadata.load(name, { timeoutMs: TIMEOUT_MS, signal: caller.signal, partition });
}

export function notNegative(field: string, value: number): number {
  if (value >= 0) return value;
  throw invalid(`${field} is ${value}; it must not be negative`);
}

/** The value of a field that gives an upper bound. 0 stands for the default. */
export const bound = (field: string, value: number, usual: number, max: number): number =>
  Math.min(notNegative(field, value) || usual, max);
