import type { Right } from '../../../base/model/acl.ts';
import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import type { GroupHistory } from '../../../base/rpc/generated/varve/v1/group.ts';
import { type LeaveClaim, unknownGroup } from '../../group/classic-messages.ts';
import { requestText } from '../../group/group-events.ts';
import { JOIN_EPOCH } from '../../group/modern-group.ts';
import type { DescribedModernGroup } from '../../group/modern-queries.ts';
import type { HeartbeatRequest } from '../../group/modern-request.ts';
import { type OffsetToCommit, readsTopic } from '../../group/offset-rules.ts';
import type { Context } from '../broker-services.ts';
import type { KafkaStarts } from '../groups/copy-offsets.ts';
import type { GroupCoordinator } from '../groups/group-coordinator.ts';
import type { GroupMember, MemberSink, Membership } from '../groups/group-member.ts';
import type { CommitRequest } from '../groups/group-offsets.ts';
import { withVisiblePartitions } from './incidents.ts';
import { type Need, onCluster, onGroup, onTopic } from './rights.ts';
import { allowedItems, refusalOf, type UseCaseTable, watchRights } from './use-case.ts';

/**
 * A member as a listener holds it. Only `commitAsMember` commits, as that needs rights on topics.
 */
export type OpenMember = Omit<GroupMember, 'commit'>;

/** `GroupCoordinator` documents these. */
export interface GroupUseCases {
  readonly findCoordinator: GroupCoordinator['find'];
  readonly listGroups: GroupCoordinator['list'];
  readonly groupCoverage: GroupCoordinator['coverage'];
  readonly describeClassicGroup: GroupCoordinator['describe'];
  readonly describeModernGroup: GroupCoordinator['describeModern'];
  /** Undefined if the group does not exist, or uses the classic protocol. */
  findModernGroup(groupId: string): Promise<DescribedModernGroup | undefined>;
  /** The group's recent events, and the partitions that were added to its topics meanwhile. */
  groupHistory(groupId: string): Promise<GroupHistory>;
  deleteGroup(groupId: string): Promise<ProtocolError>;
  readonly joinGroup: GroupCoordinator['join'];
  readonly syncGroup: GroupCoordinator['sync'];
  readonly heartbeatClassic: GroupCoordinator['heartbeat'];
  leaveGroup(groupId: string, claims: readonly LeaveClaim[]): Promise<readonly ProtocolError[]>;
  readonly heartbeatModern: GroupCoordinator['heartbeatModern'];
  openMember(membership: Membership, sink: MemberSink): Promise<OpenMember>;
  commitAsMember(
    member: OpenMember,
    offsets: readonly OffsetToCommit[],
    scope?: 'owned' | 'any',
  ): Promise<readonly ProtocolError[]>;
  commitOffsets(groupId: string, request: CommitRequest): Promise<readonly ProtocolError[]>;
  readonly fetchOffsets: GroupCoordinator['offsets'];
  /** Whether a group has offsets, and all are of deleted topics. */
  hasOnlyHiddenOffsets(groupId: string): Promise<boolean>;
  readonly fetchStableOffsets: GroupCoordinator['stableOffsets'];
  /** See `CopyOffsets.beginForKafka`. */
  beginInCopy(groupId: string, topic: string): Promise<KafkaStarts | undefined>;
  deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartition[],
  ): Promise<readonly ProtocolError[]>;
}

const describe = (groupId: string): Right[] => [onGroup('Describe', groupId)];
const read = (groupId: string): Right[] => [onGroup('Read', groupId)];

const subscribe = (member: Pick<HeartbeatRequest, 'groupId' | 'subscribedTopicNames'>): Right[] => [
  onGroup('Read', member.groupId),
  ...(member.subscribedTopicNames ?? []).map((topic) => onTopic('Describe', topic)),
];

/** Runs those of the items whose topic the caller may read. */
export const onReadable = <Item extends TopicPartition | OffsetToCommit>(
  context: Context,
  items: readonly Item[],
  run: (allowed: readonly Item[]) => Promise<readonly ProtocolError[]>,
): Promise<ProtocolError[]> =>
  allowedItems(
    items,
    (item) =>
      refusalOf(context, [onTopic('Read', 'topic' in item ? item.topic : item.partition.topic)]),
    ({ error }) => error,
    run,
  );

export const groupUseCases: UseCaseTable<GroupUseCases> = {
  findCoordinator: { needs: describe, run: ({ groups }, groupId) => groups.find(groupId) },
  listGroups: {
    needs: () => [],
    shows: ({ groupId }) => ({ ...onGroup('Describe', groupId), or: onCluster('Describe') }),
    run: ({ groups }) => groups.list(),
  },
  groupCoverage: { isSync: true, needs: () => [], run: ({ groups }) => groups.coverage() },
  describeClassicGroup: {
    needs: describe,
    refused: ({ error }, groupId) => unknownGroup(groupId, error),
    run: ({ groups }, groupId) => groups.describe(groupId),
  },
  describeModernGroup: { needs: describe, run: ({ groups }, id) => groups.describeModern(id) },
  findModernGroup: {
    needs: describe,
    run: async ({ groups }, groupId) => (await groups.shardOf(groupId)).describeModern(groupId),
  },
  groupHistory: {
    needs: describe,
    async run({ groups, events: ofCluster, access, caller }, groupId) {
      const { history, committed, offsets } = await groups.shardOf(groupId);
      const { events, sinceMs } = history.of(groupId);
      const has = (need: Need): boolean => access.shows(caller, need);
      const isRead = readsTopic(committed, groupId);
      const withOffsets = new Set(offsets.list(groupId).map(({ partition }) => partition.topic));
      const growths = ofCluster
        .after(0)
        .filter(({ kind, timeMs }) => kind === 'partitions-added' && timeMs >= sinceMs)
        .filter(({ subject }) => subject !== '' && (withOffsets.has(subject) || isRead(subject)))
        .filter(({ subject }) => has(onTopic('Describe', subject)))
        .map(({ id: _, reason, ...event }) => ({
          ...event,
          // It is an event of the cluster, and names an operator's user and address.
          reason: has(onCluster('Describe')) ? reason : requestText(undefined),
        }));
      const all = [...growths, ...events.map((event) => withVisiblePartitions(event, has))];
      return { sinceMs, events: all.sort((a, b) => a.timeMs - b.timeMs) };
    },
  },
  deleteGroup: {
    needs: (groupId) => [onGroup('Delete', groupId)],
    refused: ({ error }) => error,
    changes: (group) => [{ group }],
    rehearse: async ({ groups }, groupId) =>
      (await groups.shardOf(groupId)).offsets.checkDeleteGroup(groupId),
    run: ({ groups, caller }, groupId) => groups.delete(groupId, caller),
  },
  joinGroup: {
    needs: read,
    run: ({ groups, caller }, groupId, asked) => groups.join(groupId, { ...asked, caller }),
  },
  syncGroup: { needs: read, run: ({ groups }, ...args) => groups.sync(...args) },
  heartbeatClassic: { needs: read, run: ({ groups }, ...args) => groups.heartbeat(...args) },
  leaveGroup: {
    needs: read,
    run: ({ groups, caller }, groupId, claims) => groups.leave(groupId, claims, caller),
  },
  heartbeatModern: {
    needs: subscribe,
    run: ({ groups, caller }, beat) => groups.heartbeatModern({ ...beat, caller }),
  },
  openMember: {
    needs: subscribe,
    async run(context, membership, sink) {
      // The watch begins first, as the right may end while the coordinator loads.
      watchRights(context, [() => subscribe(membership)], (error) => sink.failed(error));
      if (membership.memberEpoch === JOIN_EPOCH)
        await context.features.checkJoin(context, membership.groupId);
      return await context.groups.member({ ...membership, caller: context.caller }, sink);
    },
  },
  commitAsMember: {
    needs: ({ groupId }) => read(groupId),
    run: (context, member, offsets, scope) =>
      onReadable(context, offsets, (allowed) => (member as GroupMember).commit(allowed, scope)),
  },
  commitOffsets: {
    needs: (groupId, { isRestore }) =>
      isRestore ? [{ ...onGroup('Read', groupId), isAllowedOnStandby: true }] : read(groupId),
    // A commit from outside the group is a reset, or comes from a consumer that chooses its own
    // partitions.
    isRoutine: true,
    changes: (group, { memberId, offsets }) =>
      memberId === ''
        ? [{ group, topics: [...new Set(offsets.map(({ partition }) => partition.topic))] }]
        : [],
    rehearse: (context, _, { offsets }) =>
      onReadable(context, offsets, async (allowed) => allowed.map(() => Errors.NONE)),
    run: (context, groupId, request) =>
      onReadable(context, request.offsets, (offsets) =>
        context.groups.commit(groupId, { ...request, offsets }, context.caller),
      ),
  },
  fetchOffsets: {
    needs: describe,
    shows: ({ partition }) => onTopic('Describe', partition.topic),
    run: ({ groups }, ...args) => groups.offsets(...args),
  },
  hasOnlyHiddenOffsets: {
    needs: describe,
    async run({ groups }, groupId) {
      const { offsets } = await groups.shardOf(groupId);
      return offsets.hasAny(groupId) && offsets.list(groupId).length === 0;
    },
  },
  fetchStableOffsets: {
    needs: describe,
    shows: ({ partition }) => onTopic('Describe', partition.topic),
    run: ({ groups }, ...args) => groups.stableOffsets(...args),
  },
  beginInCopy: {
    needs: (groupId, topic) => [...describe(groupId), onTopic('Describe', topic)],
    run: async ({ groups }, groupId, topic) =>
      (await groups.shardOf(groupId)).offsets.copies.beginForKafka(groupId, topic),
  },
  deleteOffsets: {
    needs: (groupId) => [onGroup('Delete', groupId)],
    changes: (group, partitions) => partitions.map((partition) => ({ group, ...partition })),
    rehearse: (context, groupId, partitions) =>
      onReadable(context, partitions, async (allowed) =>
        (await context.groups.shardOf(groupId)).offsets.checkDelete(groupId, allowed),
      ),
    run: (context, groupId, partitions) =>
      onReadable(context, partitions, (allowed) =>
        context.groups.deleteOffsets(groupId, allowed, context.caller),
      ),
  },
};
