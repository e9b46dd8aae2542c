import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { groupMethods } from '../../base/rpc/api/services.ts';
import type { Error as ErrorMessage } from '../../base/rpc/generated/varve/v1/error.ts';
import type { DescribeGroupResponse } from '../../base/rpc/generated/varve/v1/group.ts';
import type { Method } from '../../base/rpc/method.ts';
import type {
  GroupDescription,
  GroupList,
  GroupListing,
  GroupPartition,
  OffsetReset,
  ResetOffset,
} from '../api/admin-groups.ts';
import type { OffsetQuery, PartitionOffset } from '../api/admin-records.ts';
import type { CallOptions, Outcome, ValidateOption } from '../api/calls.ts';
import type { TopicChoice } from '../api/consumer.ts';
import { ATTEMPT_TIMEOUT_MS } from '../cluster/broker-channels.ts';
import { type CoordinatorCalls, groupCoordinator, moving } from '../cluster/coordinator-calls.ts';
import { partsOf } from '../cluster/leader-calls.ts';
import { parseTopicChoice, startPosition } from '../consumer/consumer-options.ts';
import { errorOfMessage, VarveError } from '../errors.ts';
import { text } from '../options.ts';
import type { TopicQueries } from './admin-calls.ts';
import { orNothing } from './briefly.ts';
import { offsetsOf, placesOf } from './positions.ts';
import { checkNoProjection, isAsProjection } from './projection-groups.ts';

/** The group calls of `Admin`. Each goes to the group's current coordinator. */
export class GroupAdmin {
  readonly #timeoutMs: number;
  readonly #calls: CoordinatorCalls;
  readonly #topics: TopicQueries;

  /** @param timeoutMs for calls that give none */
  constructor(timeoutMs: number, calls: CoordinatorCalls, topics: TopicQueries) {
    this.#timeoutMs = timeoutMs;
    this.#calls = calls;
    this.#topics = topics;
  }

  async list(options: CallOptions): Promise<GroupList> {
    const { responses, errors } = await this.#calls.askAll(
      { topic: '__consumer_offsets', keeps: 'groups' },
      groupMethods.listGroups,
      {},
      options,
    );
    const listed = responses.flatMap(({ groups, nodeId }) =>
      groups.map((group): GroupListing => ({ ...group, coordinatorId: nodeId })),
    );
    // A group that moves meanwhile may be listed twice.
    const byId = new Map(listed.map((each) => [each.groupId, each]));
    const groups = [...byId.values()].sort((a, b) => (a.groupId < b.groupId ? -1 : 1));
    return { groups, errors };
  }

  async describe(
    groupId: string,
    { withEvents, ...options }: CallOptions & { readonly withEvents?: boolean },
  ): Promise<GroupDescription> {
    const { state, type, members, offsets, hasHiddenOffsets, history } = await this.#ask(
      groupMethods.describeGroup,
      { groupId, withEvents },
      options,
    );
    const committed = new Map(offsets.map((each) => [partitionName(each), each]));
    const readers = new Map(
      members.flatMap(({ memberId, partitions }) =>
        partitions.map((each) => [partitionName(each), memberId]),
      ),
    );
    const known = [...offsets, ...members.flatMap(({ partitions }) => partitions)];
    const all = [...known, ...(await this.#partitionsBeside(known, options))];
    const places = [...new Map(all.map((each) => [partitionName(each), each])).values()].sort(
      (a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1),
    );
    const earliest = places.map(
      ({ topic, partition }): OffsetQuery => ({ topic, partition, at: 'earliest' }),
    );
    const latest = earliest.map((each): OffsetQuery => {
      const { offset = -1 } = committed.get(partitionName(each)) ?? {};
      return { ...each, at: 'latest', countFrom: Math.max(0, offset) };
    });
    const [starts, ends] = await Promise.all([
      this.#offsetsAt(earliest, options),
      this.#offsetsAt(latest, options),
    ]);
    const partitions = places.map(({ topic, partition }, at): GroupPartition => {
      const name = partitionName({ topic, partition });
      const { offset = -1, metadata = '', committedMs = -1 } = committed.get(name) ?? {};
      const endOffset = ends[at]?.offset ?? -1;
      const memberId = readers.get(name) ?? '';
      return {
        topic,
        partition,
        offset,
        endOffset,
        metadata,
        committedMs,
        memberId,
        // An empty partition has no lag, also without a committed offset.
        lag: ends[at]?.recordCount ?? (endOffset === starts[at]?.offset ? 0 : -1),
      };
    });
    const listed = partitions.filter(
      (each) => each.offset >= 0 || each.memberId !== '' || each.lag !== 0,
    );
    const hidden = hasHiddenOffsets && { hasHiddenOffsets };
    return {
      groupId,
      state,
      type,
      members,
      partitions: listed,
      ...hidden,
      ...(history && { history }),
    };
  }

  /** All partitions of the same topics. Records may wait where the group has no offset yet. */
  async #partitionsBeside(
    known: readonly TopicPartition[],
    options: CallOptions,
  ): Promise<TopicPartition[]> {
    const names = [...new Set(known.map(({ topic }) => topic))];
    const topics = names.length === 0 ? [] : await this.#topics.describeTopics(names, options);
    return topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition }) => ({ topic, partition })),
    );
  }

  async resetOffsets(
    groupId: string,
    resets: readonly OffsetReset[],
    { validateOnly = false, ...options }: CallOptions & ValidateOption,
  ): Promise<Outcome<ResetOffset>[]> {
    for (const { to } of resets) startPosition(to, 'to');
    const { members, offsets } = await this.#describeIfThere(groupId, options);
    const isOwn = isAsProjection(options);
    if (!isOwn) checkNoProjection(groupId, offsets);
    if (!isOwn && members.length > 0) {
      const detail = `group ${JSON.stringify(groupId)} has members, which would go on from where they are; stop them first`;
      throw new VarveError('NON_EMPTY_GROUP', detail);
    }
    const previous = new Map(offsets.map((each) => [partitionName(each), each.offset]));
    const places = await placesOf(this.#topics, resets, options);
    const found = await offsetsOf(this.#topics, places, options);
    const outcomes = found.map(({ leaderEpoch: _, ...each }): Outcome<ResetOffset> => {
      return { ...each, previousOffset: previous.get(partitionName(each)) ?? -1 };
    });
    if (validateOnly) return outcomes;
    const due = found.flatMap(({ topic, partition, offset, leaderEpoch, error }, at) => {
      // Without the id, a coordinator that lags could store the offset for a deleted namesake.
      const { metadata, topicId } = places[at]!;
      return error === undefined
        ? {
            at,
            commit: { topic, partition, offset, leaderEpoch, metadata: metadata ?? '', topicId },
          }
        : [];
    });
    for (const part of partsOf(due)) {
      const request = { groupId, offsets: part.map(({ commit }) => commit) };
      const response = await this.#ask(groupMethods.resetOffsets, request, options, allOffsets);
      for (const [i, { at }] of part.entries()) {
        outcomes[at] = { ...outcomes[at]!, error: errorOf(response.offsets[i]!) };
      }
    }
    return outcomes;
  }

  async deleteOffsets(
    groupId: string,
    choices: readonly TopicChoice[],
    options: CallOptions,
  ): Promise<Outcome<TopicPartition>[]> {
    // The partitions of `describeGroup` may be passed as they are.
    const parsed = choices.map((one) =>
      parseTopicChoice(
        typeof one === 'object' && 'lag' in one
          ? { topic: one.topic, partition: one.partition! }
          : one,
      ),
    );
    const { offsets } = await this.#describe(groupId, options);
    const places = parsed.flatMap(([topic, chosen]): TopicPartition[] => {
      const known = offsets.filter((each) => each.topic === topic).map((each) => each.partition);
      return (chosen ?? known).map((partition) => ({ topic, partition }));
    });
    const outcomes: Outcome<TopicPartition>[] = [];
    for (const partitions of partsOf(places)) {
      const request = { groupId, partitions };
      const response = await this.#ask(groupMethods.deleteOffsets, request, options, allPartitions);
      outcomes.push(
        ...partitions.map((each, at) => ({ ...each, error: errorOf(response.partitions[at]!) })),
      );
    }
    return outcomes;
  }

  async delete(groupId: string, options: CallOptions): Promise<void> {
    await this.#ask(groupMethods.deleteGroup, { groupId }, options);
  }

  #describe(groupId: string, options: CallOptions): Promise<DescribeGroupResponse> {
    return this.#ask(groupMethods.describeGroup, { groupId }, options);
  }

  /** A missing group is not an error here: its first offset creates it. */
  async #describeIfThere(
    groupId: string,
    options: CallOptions,
  ): Promise<Pick<DescribeGroupResponse, 'members' | 'offsets'>> {
    try {
      return await this.#describe(groupId, options);
    } catch (error) {
      if (!VarveError.is(error) || error.code !== 'GROUP_ID_NOT_FOUND') throw error;
      return { members: [], offsets: [] };
    }
  }

  /**
   * Nothing for partitions whose leaders do not answer soon, so that they do not delay the rest.
   */
  async #offsetsAt(
    queries: readonly OffsetQuery[],
    options: CallOptions,
  ): Promise<(PartitionOffset | undefined)[]> {
    const { timeoutMs = this.#timeoutMs } = options;
    const limits = { ...options, timeoutMs: Math.min(timeoutMs, ATTEMPT_TIMEOUT_MS) };
    const ends = await orNothing(this.#topics.listOffsets(queries, limits));
    return ends?.map((each) => (each.error === undefined ? each : undefined)) ?? [];
  }

  /**
   * Calls the coordinator of a group.
   *
   * @param itemsOf the per-item results, whose errors may show that the group has moved
   */
  #ask<Request extends { readonly groupId: string }, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: CallOptions,
    itemsOf: (response: Response) => readonly Item[] = () => [],
  ): Promise<Response> {
    const groupId = text('the id of a group', request.groupId);
    const check = (response: Response): void => {
      const moved = itemsOf(response).find(({ error }) => moving.has(error?.name ?? ''));
      if (moved !== undefined) throw errorOf(moved);
    };
    return this.#calls.ask(groupCoordinator(groupId), method, request, { ...options, check });
  }
}

type Item = TopicPartition & { readonly error?: ErrorMessage | undefined };

const allOffsets = ({ offsets }: { readonly offsets: readonly Item[] }): readonly Item[] => offsets;

const allPartitions = ({ partitions }: { readonly partitions: readonly Item[] }): readonly Item[] =>
  partitions;

const errorOf = ({ error, ...place }: Item): VarveError | undefined =>
  error && errorOfMessage(error, partitionName(place));
