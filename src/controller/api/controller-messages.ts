import type { ErrorMessage } from '../../rpc/api/admin-messages.ts';

/**
 * The larger messages of `ControllerService` as TypeScript types. Their fields are documented in
 * `proto/varve/internal/v1/controller.proto` and have the same names in camel case. A test compares
 * this file with the proto.
 */

export interface NewTopic {
  readonly name: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly keyed?: ConfigList | undefined;
  readonly listed?: ConfigList | undefined;
  readonly replicaAssignments: readonly ReplicaAssignment[];
}

export interface ConfigList {
  readonly configs: readonly ConfigText[];
}

export interface ConfigText {
  readonly key: string;
  readonly value?: string | undefined;
}

export interface ReplicaAssignment {
  readonly partition: number;
  readonly replicas: readonly number[];
}

export interface CreatedTopic {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
  readonly topicId?: string | undefined;
  readonly partitionCount: number;
  readonly replicationFactor: number;
}

export interface TopicChoice {
  readonly name?: string | undefined;
  readonly topicId?: string | undefined;
}

export interface DeletedTopic {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
  readonly topicId?: string | undefined;
}

export interface NewPartitions {
  readonly name: string;
  readonly totalCount: number;
  readonly replicaAssignments?: ReplicaLists | undefined;
}

export interface ReplicaLists {
  readonly partitions: readonly ReplicaList[];
}

export interface ReplicaList {
  readonly replicas: readonly number[];
}

export interface ChangedTopic {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
}

export interface ConfigChanges {
  readonly name: string;
  readonly edit?: ConfigEdit | undefined;
  readonly operations?: ConfigOperations | undefined;
  readonly replacement?: ConfigList | undefined;
}

export interface ConfigEdit {
  readonly set: readonly ConfigText[];
  readonly unset: readonly string[];
}

export interface ConfigOperations {
  readonly operations: readonly ConfigOperation[];
}

export interface ConfigOperation {
  readonly key: string;
  readonly kind: ConfigOperationKind;
  readonly value?: string | undefined;
}

export type ConfigOperationKind =
  | 'CONFIG_OPERATION_KIND_UNSPECIFIED'
  | 'CONFIG_OPERATION_KIND_SET'
  | 'CONFIG_OPERATION_KIND_DELETE'
  | 'CONFIG_OPERATION_KIND_APPEND'
  | 'CONFIG_OPERATION_KIND_SUBTRACT';

export interface RegisterBrokerRequest {
  readonly nodeId: number;
  readonly incarnationId: string;
  readonly directoryId: string;
  readonly host: string;
  readonly port: number;
  readonly rack: string;
  readonly listeners: readonly BrokerListener[];
  readonly peerAddress: string;
  readonly features: readonly FeatureRange[];
  readonly isFenced?: boolean | undefined;
  readonly previousBrokerEpoch: number;
  readonly lossyTopics: readonly string[];
}

export interface BrokerListener {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly securityProtocol: string;
}

export interface FeatureRange {
  readonly name: string;
  readonly min: number;
  readonly max: number;
}

export interface HeartbeatRequest {
  readonly nodeId: number;
  readonly brokerEpoch: number;
  readonly currentPosition: number;
  readonly wantsFence: boolean;
  readonly wantsShutdown: boolean;
  readonly damaged: readonly DamagedPartition[];
}

export interface DamagedPartition {
  readonly topicId: string;
  readonly partition: number;
  readonly isReadable: boolean;
}

export interface ChangeIsrRequest {
  readonly nodeId: number;
  readonly brokerEpoch: number;
  readonly changes: readonly IsrChange[];
}

export interface PartitionHandOver {
  readonly topicId: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly successorId: number;
  readonly successorEpoch: number;
}

export interface IsrChange {
  readonly topicId: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  readonly followers: readonly InSyncMember[];
}

export interface InSyncMember {
  readonly nodeId: number;
  readonly brokerEpoch: number;
}

export interface DescribeQuorumResponse {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly members: readonly QuorumMember[];
}

export interface QuorumMember {
  readonly nodeId: number;
  readonly directoryId: string;
  readonly isVoter: boolean;
  readonly matchIndex: number;
  readonly lag: number;
  readonly isHeardOf: boolean;
}
