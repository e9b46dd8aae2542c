// Generated from proto/varve/v1/group.proto, which documents it.
// Do not edit: run `npm run generate`.

import type { ErrorMessage } from './error-messages.ts';

export interface FindCoordinatorRequest {
  readonly groupId: string;
}

export interface FindCoordinatorResponse {
  readonly nodeId: number;
}

export interface JoinRequest {
  readonly correlationId: number;
  readonly membership?: Membership | undefined;
  readonly owned?: OwnedPartitions | undefined;
  readonly commits: readonly OffsetCommit[];
  readonly leave: boolean;
}

export interface Membership {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly instanceId: string;
  readonly clientId: string;
  readonly rack: string;
  readonly topics: readonly string[];
  readonly topicPattern: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
}

export interface OwnedPartitions {
  readonly partitions: readonly OwnedPartition[];
  readonly assignmentNumber: number;
}

export interface OwnedPartition {
  readonly topicId: string;
  readonly partition: number;
}

export interface OffsetCommit {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly leaderEpoch?: number | undefined;
  readonly metadata: string;
}

export interface JoinResponse {
  readonly correlationId: number;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly assignment?: Assignment | undefined;
  readonly commits: readonly CommittedOffset[];
}

export interface Assignment {
  readonly partitions: readonly AssignedPartition[];
  readonly number: number;
}

export interface AssignedPartition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly committedOffset: number;
  readonly committedMetadata: string;
}

export interface CommittedOffset {
  readonly topic: string;
  readonly partition: number;
  readonly error?: ErrorMessage | undefined;
}

export type ListGroupsRequest = Record<string, never>;

export interface ListGroupsResponse {
  readonly groups: readonly GroupListing[];
}

export interface GroupListing {
  readonly groupId: string;
  readonly state: string;
  readonly type: string;
}

export interface DescribeGroupRequest {
  readonly groupId: string;
}

export interface DescribeGroupResponse {
  readonly state: string;
  readonly type: string;
  readonly members: readonly GroupMember[];
  readonly offsets: readonly GroupOffset[];
}

export interface GroupMember {
  readonly memberId: string;
  readonly instanceId: string;
  readonly clientId: string;
  readonly host: string;
  readonly partitions: readonly MemberPartition[];
}

export interface MemberPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface GroupOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly metadata: string;
  readonly committedMs: number;
}

export interface ResetOffsetsRequest {
  readonly groupId: string;
  readonly offsets: readonly OffsetCommit[];
}

export interface ResetOffsetsResponse {
  readonly offsets: readonly CommittedOffset[];
}

export interface DeleteOffsetsRequest {
  readonly groupId: string;
  readonly partitions: readonly MemberPartition[];
}

export interface DeleteOffsetsResponse {
  readonly partitions: readonly CommittedOffset[];
}

export interface DeleteGroupRequest {
  readonly groupId: string;
}

export type DeleteGroupResponse = Record<string, never>;
