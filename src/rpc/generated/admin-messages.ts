// Generated from proto/varve/v1/admin.proto, which documents it.
// Do not edit: run `npm run generate`.

import type { ErrorMessage } from './error-messages.ts';

export type GetCapabilitiesRequest = Record<string, never>;

export interface GetCapabilitiesResponse {
  readonly serverVersion: string;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly maxMessageBytes: number;
  readonly features: readonly string[];
}

export type DescribeClusterRequest = Record<string, never>;

export interface DescribeClusterResponse {
  readonly clusterId: string;
  readonly controllerId: number;
  readonly brokers: readonly Broker[];
  readonly fencedBrokers: readonly Broker[];
}

export interface Broker {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string;
}

export type ListTopicsRequest = Record<string, never>;

export interface ListTopicsResponse {
  readonly topics: readonly TopicListing[];
}

export interface TopicListing {
  readonly name: string;
  readonly topicId: string;
  readonly partitionCount: number;
}

export interface DescribeTopicsRequest {
  readonly names: readonly string[];
}

export interface DescribeTopicsResponse {
  readonly topics: readonly TopicDescription[];
  readonly brokers: readonly Broker[];
  readonly clusterId: string;
}

export interface TopicDescription {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
  readonly topicId: string;
  readonly internal: boolean;
  readonly partitions: readonly PartitionDescription[];
}

export interface PartitionDescription {
  readonly partition: number;
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly replicaIds: readonly number[];
  readonly isrIds: readonly number[];
  readonly addingIds: readonly number[];
  readonly removingIds: readonly number[];
  readonly offlineIds: readonly number[];
  readonly minInSync: number;
}

export interface CreateTopicsRequest {
  readonly topics: readonly NewTopic[];
  readonly validateOnly: boolean;
}

export interface NewTopic {
  readonly name: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly configs: { readonly [name: string]: string };
}

export interface CreateTopicsResponse {
  readonly topics: readonly CreatedTopic[];
}

export interface CreatedTopic {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
  readonly topicId: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
}

export interface DeleteTopicsRequest {
  readonly names: readonly string[];
}

export interface DeleteTopicsResponse {
  readonly topics: readonly DeletedTopic[];
}

export interface DeletedTopic {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
}

export interface CreatePartitionsRequest {
  readonly topics: readonly NewPartitions[];
  readonly validateOnly: boolean;
}

export interface NewPartitions {
  readonly name: string;
  readonly totalCount: number;
}

export interface CreatePartitionsResponse {
  readonly topics: readonly CreatedPartitions[];
}

export interface CreatedPartitions {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
}

export interface DescribeConfigsRequest {
  readonly topics: readonly string[];
}

export interface DescribeConfigsResponse {
  readonly topics: readonly TopicConfigs[];
}

export interface TopicConfigs {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
  readonly entries: readonly ConfigEntry[];
}

export type DescribeBrokerConfigsRequest = Record<string, never>;

export interface DescribeBrokerConfigsResponse {
  readonly nodeId: number;
  readonly entries: readonly ConfigEntry[];
}

export interface AlterBrokerConfigsRequest {
  readonly nodeId?: number | undefined;
  readonly set: { readonly [name: string]: string };
  readonly unset: readonly string[];
  readonly validateOnly: boolean;
}

export type AlterBrokerConfigsResponse = Record<string, never>;

export type ConfigSource =
  | 'CONFIG_SOURCE_UNSPECIFIED'
  | 'CONFIG_SOURCE_TOPIC'
  | 'CONFIG_SOURCE_BROKER'
  | 'CONFIG_SOURCE_DEFAULT'
  | 'CONFIG_SOURCE_CLUSTER'
  | 'CONFIG_SOURCE_NODE';

export interface ConfigEntry {
  readonly name: string;
  readonly value: string;
  readonly source: ConfigSource;
  readonly documentation: string;
}

export interface AlterConfigsRequest {
  readonly topics: readonly ConfigChanges[];
  readonly validateOnly: boolean;
}

export interface ConfigChanges {
  readonly name: string;
  readonly set: { readonly [name: string]: string };
  readonly unset: readonly string[];
}

export interface AlterConfigsResponse {
  readonly topics: readonly AlteredConfigs[];
}

export interface AlteredConfigs {
  readonly name: string;
  readonly error?: ErrorMessage | undefined;
}

export interface ListOffsetsRequest {
  readonly partitions: readonly OffsetQuery[];
  readonly readCommitted: boolean;
  readonly confirmed?: boolean | undefined;
}

export interface OffsetQuery {
  readonly topic: string;
  readonly partition: number;
  readonly earliest?: boolean | undefined;
  readonly latest?: boolean | undefined;
  readonly timestampMs?: number | undefined;
  readonly topicId: string;
}

export interface ListOffsetsResponse {
  readonly partitions: readonly OffsetAnswer[];
}

export interface OffsetAnswer {
  readonly topic: string;
  readonly partition: number;
  readonly error?: ErrorMessage | undefined;
  readonly offset: number;
  readonly timestampMs: number;
  readonly leaderEpoch: number;
  readonly tombstonesFrom: number;
  readonly compactedTo: number;
}

export interface DeleteRecordsRequest {
  readonly partitions: readonly DeleteRecordsPartition[];
}

export interface DeleteRecordsPartition {
  readonly topic: string;
  readonly partition: number;
  readonly beforeOffset: number;
}

export interface DeleteRecordsResponse {
  readonly partitions: readonly DeletedRecords[];
}

export interface DeletedRecords {
  readonly topic: string;
  readonly partition: number;
  readonly error?: ErrorMessage | undefined;
  readonly logStartOffset: number;
}

export type AllocateProducerIdRequest = Record<string, never>;

export interface AllocateProducerIdResponse {
  readonly producerId: number;
  readonly producerEpoch: number;
}

export type DescribeQuorumRequest = Record<string, never>;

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
  readonly voter: boolean;
  readonly matchIndex: number;
  readonly lag: number;
  readonly heardOf: boolean;
}

export interface AddVoterRequest {
  readonly nodeId: number;
}

export type AddVoterResponse = Record<string, never>;

export interface RemoveVoterRequest {
  readonly nodeId: number;
  readonly force: boolean;
}

export type RemoveVoterResponse = Record<string, never>;

export interface TransferLeadershipRequest {
  readonly nodeId: number;
}

export type TransferLeadershipResponse = Record<string, never>;

export interface ReplaceBrokerRequest {
  readonly nodeId: number;
}

export type ReplaceBrokerResponse = Record<string, never>;

export interface BeginPartitionAnewRequest {
  readonly topic: string;
  readonly partition: number;
  readonly validateOnly: boolean;
}

export interface BeginPartitionAnewResponse {
  readonly replicaIds: readonly number[];
  readonly lostIds: readonly number[];
}

export interface UpgradeClusterRequest {
  readonly validateOnly: boolean;
}

export interface UpgradeClusterResponse {
  readonly previousVersion: number;
  readonly metadataVersion: number;
}

export interface ReassignPartitionsRequest {
  readonly partitions: readonly Reassignment[];
  readonly topics: readonly ReplicationFactor[];
  readonly drainedIds: readonly number[];
  readonly validateOnly: boolean;
}

export interface Reassignment {
  readonly topic: string;
  readonly partition: number;
  readonly replicaIds: readonly number[];
}

export interface ReplicationFactor {
  readonly topic: string;
  readonly replicationFactor: number;
}

export interface ReassignPartitionsResponse {
  readonly partitions: readonly ReassignedPartition[];
}

export interface ReassignedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly replicaIds: readonly number[];
  readonly error?: ErrorMessage | undefined;
}

export interface DescribeReplicasRequest {
  readonly partitions: readonly PartitionName[];
}

export interface DescribeReplicasResponse {
  readonly partitions: readonly PartitionReplicas[];
}

export interface PartitionReplicas {
  readonly topic: string;
  readonly partition: number;
  readonly error?: ErrorMessage | undefined;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  readonly replicas: readonly ReplicaProgress[];
  readonly sizeBytes: number;
}

export interface ReplicaProgress {
  readonly nodeId: number;
  readonly flushedOffset: number;
}

export interface ElectLeadersRequest {
  readonly partitions: readonly PartitionName[];
  readonly unclean: boolean;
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

export interface UnregisterBrokerRequest {
  readonly nodeId: number;
}

export type UnregisterBrokerResponse = Record<string, never>;
