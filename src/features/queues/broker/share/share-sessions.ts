import { delay } from '../../../../base/env/abortable.ts';
import type { Clock, Timers } from '../../../../base/env/ports.ts';
import type { Caller } from '../../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import { NO_LEADER_EPOCH } from '../../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../../base/model/refusal.ts';
import { StateAccount } from '../../../../base/model/state-account.ts';
import type { StateBudget } from '../../../../base/model/state-budget.ts';
import { shareSetting } from '../../../../core/controller/settings/share-settings.ts';
import { checkText } from '../../../../core/group/share-members.ts';
import { liveTopic } from '../../../../core/metadata/image.ts';
import { jobTopicsOf } from '../../../../core/metadata/queues.ts';
import type { Partition } from '../../../../core/replication/partition.ts';
import { readerError } from '../../../../core/replication/partition-lookup.ts';
import type { ReplicaManager } from '../../../../core/replication/replica-manager.ts';
import type { Queues } from '../queues.ts';
import { checkRanges } from './record-locks.ts';
import {
  type AcknowledgedPartition,
  CLOSE_EPOCH,
  type FetchLimits,
  OPEN_EPOCH,
  ShareOutcome,
  type SharePartition,
  type SharePartitionResponse,
  type ShareRequest,
  type ShareResponse,
} from './share-messages.ts';
import { ShareSession } from './share-session.ts';

const SESSION_BYTES = 2_000;
const PARTITION_BYTES = 200;
/** Each fetch looks up all partitions of its session. */
const MAX_PARTITIONS = 10_000;
const MAX_EPOCH = 2 ** 31 - 1;
/** Clients repeat a refused fetch at once, so the broker takes this long to refuse. */
const REFUSAL_MS = 100;

export interface ShareSessionsDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly stateBudget: StateBudget;
  readonly replicas: Pick<ReplicaManager, 'image' | 'findById'>;
  readonly queues: Pick<Queues, 'addWorker'>;
}

/** Who sends a request. */
export interface ShareCaller extends Caller {
  /** Aborts when its connection ends. */
  readonly signal: AbortSignal;
  /** Why it may not read a topic; undefined if it may. */
  refusalOn(topic: string): Refusal | undefined;
  /** Calls `listener` in the turn in which rights change. The returned function removes it. */
  onRightsChange(listener: () => void): () => void;
}

/** A session with what the protocol keeps between its requests. */
interface Entry {
  readonly session: ShareSession;
  readonly partitions: Map<string, SharePartition>;
  nextEpoch: number;
  /** Stops watching the connection that has opened the session. */
  unwatch(): void;
}

/** The share sessions of a broker, one for each member of a share group that fetches from it. */
export class ShareSessions {
  readonly #deps: ShareSessionsDeps;
  readonly #entries = new Map<string, Entry>();
  readonly #memory: StateAccount;
  #partitionCount = 0;

  constructor(deps: ShareSessionsDeps) {
    this.#deps = deps;
    this.#memory = new StateAccount(deps.stateBudget, 'sessions', 'share consumers');
  }

  /** @throws ApiError if the whole request is refused */
  async serve(request: ShareRequest, caller: ShareCaller): Promise<ShareResponse> {
    const { clock, timers, replicas } = this.#deps;
    const { groupId, epoch, fetch } = request;
    const beganMs = clock.monotonicMs();
    checkRequest(request);
    // This broker may hear of a new group later than its members do.
    if (epoch === OPEN_EPOCH && (!replicas.image.queues.has(groupId) || this.#memory.isFull))
      await delay(REFUSAL_MS, timers);
    const entry = epoch === OPEN_EPOCH ? this.#open(request, caller) : this.#continue(request);
    const { lockMs } = replicas.image.queues.get(groupId)!;
    const { session, nextEpoch } = entry;
    if (fetch !== undefined) this.#update(entry, request.partitions, fetch.forgotten);
    session.cancelFetch();

    const responses = new Map<string, SharePartitionResponse>();
    const stored = request.partitions.map(async (asked) => {
      const response = responseIn(responses, asked);
      if (asked.ranges.length === 0) return;
      const refusal = await this.#acknowledge(session, asked, request, caller);
      response.acknowledgeRefusal ??= refusal;
    });
    if (epoch === CLOSE_EPOCH) session.close('the share consumer was closed');
    // Fetching afterwards keeps jobs from waiting for the save, and finds those that it has
    // unblocked.
    await Promise.all(stored);
    const isLatest = entry.nextEpoch === nextEpoch && !session.isClosed;
    if (fetch !== undefined && fetch.maxRecords > 0 && isLatest) {
      const leftMs = Math.min(fetch.maxWaitMs, lockMs) - (clock.monotonicMs() - beganMs);
      const limits = { ...fetch, maxWaitMs: Math.max(0, Math.ceil(leftMs)) };
      await this.#fetch(entry, groupId, limits, caller, responses);
    }
    return { lockMs, partitions: [...responses.values()] };
  }

  #charge(): void {
    this.#memory.charge(
      SESSION_BYTES * this.#entries.size + PARTITION_BYTES * this.#partitionCount,
    );
  }

  #noMemory(): ApiError {
    const detail = this.#memory.whyRefused('this share session', 'close some share consumers');
    return new ApiError(Errors.SHARE_SESSION_LIMIT_REACHED, detail);
  }

  /** A member that begins its session anew keeps its locks, as in Kafka. */
  #open(request: ShareRequest, caller: ShareCaller): Entry {
    const { signal } = caller;
    if (signal.aborted) throw new ApiError(Errors.SHARE_SESSION_NOT_FOUND);
    const entry = this.#entries.get(keyOf(request)) ?? this.#add(request, caller);
    const close = (): void => entry.session.close('the connection of the share consumer has ended');
    entry.unwatch();
    signal.addEventListener('abort', close);
    entry.unwatch = () => signal.removeEventListener('abort', close);
    entry.nextEpoch = 1;
    this.#update(entry, [], [...entry.partitions.values()]);
    return entry;
  }

  #add(request: ShareRequest, caller: Caller): Entry {
    const { clock, timers, replicas, queues } = this.#deps;
    const { groupId } = request;
    if (!replicas.image.queues.has(groupId)) {
      const detail = `there is no share group ${JSON.stringify(groupId)}; join it first`;
      throw new ApiError(Errors.SHARE_SESSION_NOT_FOUND, detail);
    }
    if (this.#memory.isFull) throw this.#noMemory();
    const key = keyOf(request);
    const onClosed = (): void => {
      entry.unwatch();
      this.#partitionCount -= entry.partitions.size;
      this.#entries.delete(key);
      this.#charge();
    };
    const entry: Entry = {
      session: queues.addWorker(
        groupId,
        caller,
        (identity, host) =>
          new ShareSession(
            { ...identity, workerId: request.memberId },
            { clock, timers, wake: () => host.wake(), onClosed },
          ),
      ),
      partitions: new Map(),
      nextEpoch: 1,
      unwatch() {},
    };
    this.#entries.set(key, entry);
    return entry;
  }

  #continue(request: ShareRequest): Entry {
    const entry = this.#entries.get(keyOf(request));
    if (entry === undefined) throw new ApiError(Errors.SHARE_SESSION_NOT_FOUND);
    const { epoch } = request;
    if (epoch !== CLOSE_EPOCH && epoch !== entry.nextEpoch) {
      const detail = `the share session expects epoch ${entry.nextEpoch}, not ${epoch}`;
      throw new ApiError(Errors.INVALID_SHARE_SESSION_EPOCH, detail);
    }
    entry.nextEpoch = (entry.nextEpoch % MAX_EPOCH) + 1;
    return entry;
  }

  #update(
    { partitions, session }: Entry,
    added: readonly SharePartition[],
    forgotten: readonly SharePartition[],
  ): void {
    const sizeBefore = partitions.size;
    for (const { topicId, partition } of added)
      partitions.set(nameOf({ topicId, partition }), { topicId, partition });
    for (const each of forgotten) partitions.delete(nameOf(each));
    this.#partitionCount += partitions.size - sizeBefore;
    this.#charge();
    const lacksMemory = partitions.size > sizeBefore && this.#memory.isFull;
    if (partitions.size <= MAX_PARTITIONS && !lacksMemory) return;
    session.close('the share session had too many partitions');
    if (lacksMemory) throw this.#noMemory();
    const detail = `a share session reads at most ${MAX_PARTITIONS} partitions`;
    throw new ApiError(Errors.SHARE_SESSION_LIMIT_REACHED, detail);
  }

  async #acknowledge(
    session: ShareSession,
    asked: AcknowledgedPartition,
    { groupId, isRenewal }: ShareRequest,
    caller: ShareCaller,
  ): Promise<Refusal | undefined> {
    const { ranges } = asked;
    const found = checkRanges(ranges, isRenewal) ?? this.#find(asked, groupId, caller);
    if ('error' in found) return found;
    const renews = ranges.some((range) => range.acknowledgeTypes.includes(ShareOutcome.renew));
    if (renews && !shareSetting(this.#deps.replicas.image, groupId, 'mayRenew'))
      return refuse('INVALID_RECORD_STATE', 'share.renew.acknowledge.enable of the group is false');
    return await session.acknowledge(found, ranges);
  }

  async #fetch(
    { session, partitions }: Entry,
    groupId: string,
    limits: FetchLimits,
    caller: ShareCaller,
    responses: Map<string, SharePartitionResponse>,
  ): Promise<void> {
    const led = new Map<Partition, SharePartition>();
    for (const each of partitions.values()) {
      const found = this.#find(each, groupId, caller);
      if ('error' in found) responseIn(responses, each).fetchRefusal = found;
      else led.set(found, each);
    }
    const maxWaitMs = Math.min(
      limits.maxWaitMs,
      led.size < partitions.size ? REFUSAL_MS : Infinity,
    );
    // The queue hands jobs to a waiting fetch without asking, so a revocation must end the wait.
    const unlisten = caller.onRightsChange(() => {
      for (const [{ topicPartition }, each] of led) {
        const denial = caller.refusalOn(topicPartition.topic);
        if (denial === undefined) continue;
        responseIn(responses, each).fetchRefusal = denial;
        session.cancelFetch();
      }
    });
    const acquired = await session
      .acquire(
        new Set(led.keys()),
        { ...limits, maxWaitMs, maxBytes: Math.max(1, limits.maxBytes) },
        caller.signal,
      )
      .finally(unlisten);
    for (const [partition, records] of acquired)
      responseIn(responses, led.get(partition)!).acquired = records;
  }

  #find(asked: SharePartition, groupId: string, caller: ShareCaller): Partition | Refusal {
    const { replicas } = this.#deps;
    const { queues } = replicas.image;
    const topic = liveTopic(replicas.image, asked.topicId)?.name;
    if (topic === undefined)
      return refuse('UNKNOWN_TOPIC_ID', `there is no topic of id ${asked.topicId}`);
    const denial = caller.refusalOn(topic);
    if (denial !== undefined) return denial;
    const queue = queues.get(groupId);
    if (queue === undefined || !jobTopicsOf(queue).includes(topic))
      return refuse('UNKNOWN_TOPIC_OR_PARTITION', `the share group does not read topic ${topic}`);
    const topicId = Buffer.from(asked.topicId, 'base64url');
    const found = replicas.findById({ ...asked, topic, topicId, leaderEpoch: NO_LEADER_EPOCH });
    if ('partition' in found) return found.partition;
    // Kafka's Java consumer fails on errors that Kafka does not give here.
    const { error } = found.refusal;
    const isOwn = error === Errors.BROKER_STOPPING || !error.retriable;
    return { ...found.refusal, error: isOwn ? Errors.NOT_LEADER_OR_FOLLOWER : readerError(error) };
  }
}

function checkRequest({
  groupId,
  memberId,
  epoch,
  isRenewal,
  partitions,
  fetch,
}: ShareRequest): void {
  checkText('group id', groupId);
  checkText('member id', memberId);
  if (epoch === OPEN_EPOCH && fetch === undefined)
    throw new ApiError(Errors.INVALID_SHARE_SESSION_EPOCH, 'only a fetch begins a share session');
  const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);
  if (epoch === OPEN_EPOCH && partitions.some(({ ranges }) => ranges.length > 0))
    throw invalid('a fetch that begins a share session cannot acknowledge records');
  const { maxWaitMs, minBytes, maxBytes, maxRecords } = fetch ?? {};
  if (isRenewal && (maxWaitMs || minBytes || maxBytes || maxRecords))
    throw invalid('a fetch that renews locks must have 0 as its wait, bytes and records');
  if (partitions.length > MAX_PARTITIONS)
    throw invalid(`a request names at most ${MAX_PARTITIONS} partitions, not ${partitions.length}`);
  if (new Set(partitions.map(nameOf)).size < partitions.length)
    throw invalid('a request must name each partition once');
}

function responseIn(
  responses: Map<string, SharePartitionResponse>,
  asked: SharePartition,
): SharePartitionResponse {
  const response = responses.get(nameOf(asked)) ?? {
    topicId: asked.topicId,
    partition: asked.partition,
  };
  responses.set(nameOf(asked), response);
  return response;
}

const keyOf = ({ groupId, memberId }: ShareRequest): string =>
  `${groupId.length} ${groupId}${memberId}`;

const nameOf = ({ topicId, partition }: SharePartition): string => `${topicId} ${partition}`;
