import type { DescribedModernGroup } from '../../group/modern-queries.ts';
import type { HeartbeatRequest } from '../../group/modern-request.ts';
import type { OffsetToCommit } from '../../group/offset-rules.ts';
import type { ProtocolError } from '../../model/errors.ts';
import type { GroupCoordinator } from '../groups/group-coordinator.ts';
import type { GroupMember, MemberSink, Membership } from '../groups/group-member.ts';
import { onGroup, onTopic, type Right } from './rights.ts';
import type { UseCaseTable } from './use-case.ts';

/** A member as a listener holds it. Only `commitAsMember` commits, as that needs rights on topics. */
export type OpenMember = Omit<GroupMember, 'commit'>;

/** `GroupCoordinator` documents these. */
export interface GroupUseCases {
  readonly findCoordinator: GroupCoordinator['find'];
  readonly listGroups: GroupCoordinator['list'];
  readonly describeClassicGroup: GroupCoordinator['describe'];
  readonly describeModernGroup: GroupCoordinator['describeModern'];
  /** Undefined if the group does not exist, or uses the classic protocol. */
  findModernGroup(groupId: string): Promise<DescribedModernGroup | undefined>;
  readonly deleteGroup: GroupCoordinator['delete'];
  readonly joinGroup: GroupCoordinator['join'];
  readonly syncGroup: GroupCoordinator['sync'];
  readonly heartbeatClassic: GroupCoordinator['heartbeat'];
  readonly leaveGroup: GroupCoordinator['leave'];
  readonly heartbeatModern: GroupCoordinator['heartbeatModern'];
  openMember(membership: Membership, sink: MemberSink): Promise<OpenMember>;
  commitAsMember(
    member: OpenMember,
    offsets: readonly OffsetToCommit[],
  ): Promise<readonly ProtocolError[]>;
  readonly commitOffsets: GroupCoordinator['commit'];
  readonly fetchOffsets: GroupCoordinator['offsets'];
  readonly deleteOffsets: GroupCoordinator['deleteOffsets'];
}

const describe = (groupId: string): Right[] => [onGroup('Describe', groupId)];
const read = (groupId: string): Right[] => [onGroup('Read', groupId)];

const subscribe = (member: Pick<HeartbeatRequest, 'groupId' | 'subscribedTopicNames'>): Right[] => [
  onGroup('Read', member.groupId),
  ...(member.subscribedTopicNames ?? []).map((topic) => onTopic('Describe', topic)),
];

const commit = (groupId: string, offsets: readonly OffsetToCommit[]): Right[] => [
  onGroup('Read', groupId),
  ...offsets.map(({ partition }) => onTopic('Read', partition.topic)),
];

export const groupUseCases: UseCaseTable<GroupUseCases> = {
  findCoordinator: { needs: describe, run: ({ groups }, groupId) => groups.find(groupId) },
  listGroups: {
    needs: () => [],
    shows: ({ groupId }) => onGroup('Describe', groupId),
    run: ({ groups }) => groups.list(),
  },
  describeClassicGroup: { needs: describe, run: ({ groups }, groupId) => groups.describe(groupId) },
  describeModernGroup: { needs: describe, run: ({ groups }, id) => groups.describeModern(id) },
  findModernGroup: {
    needs: describe,
    run: async ({ groups }, groupId) => (await groups.shardOf(groupId)).describeModern(groupId),
  },
  deleteGroup: {
    needs: (groupId) => [onGroup('Delete', groupId)],
    run: ({ groups }, groupId) => groups.delete(groupId),
  },
  joinGroup: { needs: read, run: ({ groups }, ...args) => groups.join(...args) },
  syncGroup: { needs: read, run: ({ groups }, ...args) => groups.sync(...args) },
  heartbeatClassic: { needs: read, run: ({ groups }, ...args) => groups.heartbeat(...args) },
  leaveGroup: { needs: read, run: ({ groups }, ...args) => groups.leave(...args) },
  heartbeatModern: { needs: subscribe, run: ({ groups }, beat) => groups.heartbeatModern(beat) },
  openMember: { needs: subscribe, run: ({ groups }, ...args) => groups.member(...args) },
  commitAsMember: {
    needs: ({ groupId }, offsets) => commit(groupId, offsets),
    run: (_, member, offsets) => (member as GroupMember).commit(offsets),
  },
  commitOffsets: {
    needs: (groupId, { offsets }) => commit(groupId, offsets),
    run: ({ groups }, ...args) => groups.commit(...args),
  },
  fetchOffsets: {
    needs: describe,
    shows: ({ partition }) => onTopic('Describe', partition.topic),
    run: ({ groups }, ...args) => groups.offsets(...args),
  },
  deleteOffsets: {
    needs: (groupId, partitions) => [
      onGroup('Delete', groupId),
      ...partitions.map(({ topic }) => onTopic('Read', topic)),
    ],
    run: ({ groups }, ...args) => groups.deleteOffsets(...args),
  },
};
