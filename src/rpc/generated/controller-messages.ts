// Generated from proto/varve/internal/v1/controller.proto, which documents it.
// Do not edit: run `npm run generate`.

import type { ErrorMessage } from './error-messages.ts';

export interface Envelope {
  readonly caller?: Caller | undefined;
}

export interface Caller {
  readonly principal: string;
  readonly clientId: string;
  readonly host: string;
}

export interface CreateTopicsRequest {
  readonly topics: readonly NewTopic[];
  readonly validateOnly: boolean;
}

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

export interface CreateTopicsResponse {
  readonly topics: readonly CreatedTopic[];
}

export interface CreatedTopic {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
  readonly topicId?: string | undefined;
  readonly partitionCount: number;
  readonly replicationFactor: number;
}

export interface DeleteTopicsRequest {
  readonly topics: readonly TopicChoice[];
}

export interface TopicChoice {
  readonly name?: string | undefined;
  readonly topicId?: string | undefined;
}

export interface DeleteTopicsResponse {
  readonly topics: readonly DeletedTopic[];
}

export interface DeletedTopic {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
  readonly topicId?: string | undefined;
}

export interface CreatePartitionsRequest {
  readonly topics: readonly NewPartitions[];
  readonly validateOnly: boolean;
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

export interface CreatePartitionsResponse {
  readonly topics: readonly ChangedTopic[];
}

export interface ChangedTopic {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
}

export interface AlterTopicConfigsRequest {
  readonly topics: readonly ConfigChanges[];
  readonly validateOnly: boolean;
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

export interface AlterTopicConfigsResponse {
  readonly topics: readonly ChangedTopic[];
}

export interface AlterGroupConfigsRequest {
  readonly topics: readonly ConfigChanges[];
  readonly validateOnly: boolean;
}

export interface AlterGroupConfigsResponse {
  readonly topics: readonly ChangedTopic[];
}

export interface AlterBrokerConfigsRequest {
  readonly topics: readonly ConfigChanges[];
  readonly validateOnly: boolean;
}

export interface AlterBrokerConfigsResponse {
  readonly topics: readonly ChangedTopic[];
}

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

export interface HeartbeatResponse {
  readonly isFenced: boolean;
  readonly isCaughtUp: boolean;
  readonly shouldShutdown: boolean;
}

export interface HandOverRequest {
  readonly nodeId: number;
  readonly handOvers: readonly PartitionHandOver[];
}

export interface PartitionHandOver {
  readonly topicId: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly successorId: number;
  readonly successorEpoch: number;
}

export type HandOverResponse = Record<string, never>;

export interface ChangeIsrRequest {
  readonly nodeId: number;
  readonly brokerEpoch: number;
  readonly changes: readonly IsrChange[];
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

export interface ChangeIsrResponse {
  readonly errorCodes: readonly number[];
}

export interface RegisterBrokerResponse {
  readonly brokerEpoch: number;
}

export interface ElectLeadersRequest {
  readonly partitions: readonly PartitionName[];
  readonly unclean: boolean;
  readonly rankings: readonly ElectLeadersRequestRanking[];
}

export interface ElectLeadersRequestRanking {
  readonly topic: string;
  readonly partition: number;
  readonly replicaIds: readonly number[];
}

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

export interface ElectLeadersResponse {
  readonly partitions: readonly ElectedLeader[];
}

export interface ElectedLeader {
  readonly topic: string;
  readonly partition: number;
  readonly leaderId: number;
  readonly error?: ErrorMessage | undefined;
}

export interface UpgradeClusterRequest {
  readonly validateOnly: boolean;
  readonly level: number;
}

export interface UpgradeClusterResponse {
  readonly previousVersion: number;
  readonly metadataVersion: number;
}

export interface AllocateProducerIdsRequest {
  readonly count: number;
}

export interface AllocateProducerIdsResponse {
  readonly firstProducerId: number;
}

export type CurrentPositionRequest = Record<string, never>;

export interface CurrentPositionResponse {
  readonly position: number;
}
