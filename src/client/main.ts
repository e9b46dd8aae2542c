// biome-ignore-all lint/performance/noBarrelFile: this is what `varve/client` exports

import '../base/env/supported-node.ts';

export type { CompressionName } from '../base/codec/compression.ts';
export type { Acl, AclFilter, Operation, Resource, Right } from '../base/model/acl.ts';
export type { ErrorName } from '../base/model/errors.ts';
export type { Grant, Names } from '../base/model/grants.ts';
export type { TopicPartition } from '../base/model/ids.ts';
export type { UnfinishedJobs } from '../base/model/unfinished-jobs.ts';
export type { LogFields, Logger } from '../base/telemetry/logger.ts';
export type { RecordHeader } from '../core/records/record.ts';
export type { Admin } from './api/admin.ts';
export type {
  AccessChange,
  AccessExplanation,
  AccessMethods,
  AccessMode,
  AccessQuestion,
  CallerDescription,
  Quota,
  QuotaEntity,
  QuotaRates,
  RetentionHold,
  RetentionHoldOptions,
  RevokeOptions,
  UserDescription,
} from './api/admin-access.ts';
export type {
  Broker,
  Capabilities,
  ClusterDescription,
  ClusterEvent,
  ClusterMethods,
  ClusterSurvey,
  DescribeBrokerResponse,
  EventChange,
  MetadataVersions,
  ReplicaSize,
  StandbyStatus,
  SupportedLevel,
  SurveyedBroker,
  UpgradedCluster,
} from './api/admin-cluster.ts';
export type {
  BrokerConfigs,
  ConfigChanges,
  ConfigEntry,
  ConfigMethods,
  TopicConfigs,
} from './api/admin-configs.ts';
export type {
  GroupDescription,
  GroupEvent,
  GroupHistory,
  GroupList,
  GroupListing,
  GroupMember,
  GroupMethods,
  GroupPartition,
  OffsetReset,
  Position,
  ResetOffset,
} from './api/admin-groups.ts';
export type {
  BrokerReports,
  ClusterHealth,
  HealthMethods,
  HealthProblem,
  Severity,
  WaitingPartition,
} from './api/admin-health.ts';
export type {
  JobMethods,
  JobPage,
  JobState,
  ListJobsOptions,
  QueueWorker,
  SteeredJobs,
  UnfinishedJob,
} from './api/admin-jobs.ts';
export type {
  CreateQueueOptions,
  DeadLetter,
  DeadLetterChoice,
  DeadLetterListOptions,
  DeadLetterPage,
  JobFilter,
  KeyBacklog,
  KeyLimits,
  QueueChanges,
  QueueDescription,
  QueueMethods,
  QueuePartition,
  QueueRate,
  QueueReset,
  QueueSettings,
  QueueSpec,
  RedriveOptions,
} from './api/admin-queues.ts';
export type { QuorumDescription, QuorumMember, QuorumMethods } from './api/admin-quorum.ts';
export type {
  OffsetQuery,
  OffsetSpec,
  PartitionOffset,
  RecordMethods,
} from './api/admin-records.ts';
export type {
  BrokerLoad,
  PartitionReplicas,
  PlannedMove,
  ReassignmentRequest,
  RebalanceBroker,
  RebalancePlan,
  ReplicaMethods,
  ReplicaProgress,
} from './api/admin-replicas.ts';
export type {
  ListSchedulesOptions,
  ScheduleListing,
  ScheduleMethods,
  SchedulePage,
} from './api/admin-schedules.ts';
export type { DamagedObject, TieredPartition, TierMethods, TierStatus } from './api/admin-tiers.ts';
export type {
  CreatedTopic,
  CreateTopicOptions,
  DeletedTopicListing,
  Dependants,
  EventStoreOptions,
  HiddenOption,
  KeyedTopicOptions,
  PartitionDescription,
  PurgeOption,
  TopicDescription,
  TopicDifference,
  TopicListing,
  TopicMethods,
  TopicSpec,
} from './api/admin-topics.ts';
export type {
  OpenTransaction,
  OpenTransactionList,
  PartitionTransaction,
  TransactionDescription,
  TransactionList,
  TransactionListing,
  TransactionMethods,
} from './api/admin-transactions.ts';
export type {
  CallOptions,
  CloseOptions,
  ForceOption,
  Outcome,
  Running,
  ValidateOption,
} from './api/calls.ts';
export type { Client, ClientAuth, ClientOptions, ClientTls, ConnectOptions } from './api/client.ts';
export type {
  Consumer,
  ConsumerOptions,
  OnUnreadable,
  SeekTarget,
  StartPosition,
  TopicChoice,
} from './api/consumer.ts';
export type {
  CommandResult,
  Decide,
  Entity,
  EntityDefinition,
  EntityOptions,
  EntityState,
  EventContext,
  Handled,
  LoadOptions,
  SnapshotOptions,
  StateOptions,
} from './api/entity.ts';
export type {
  Appended,
  AppendedMany,
  AppendOptions,
  Erased,
  EraseOptions,
  EventStore,
  KeyEvents,
  ReadOptions,
  StartOptions,
  SubscribeOptions,
} from './api/event-store.ts';
export type {
  ErrorChoice,
  ErrorResult,
  GroupConsumer,
  GroupConsumerOptions,
  Handler,
  HandlerContext,
  RunOptions,
} from './api/group.ts';
export type {
  EventHeaders,
  EventOptions,
  Expected,
  FindOptions,
  KeyedOptions,
  StoreOptions,
  Version,
  WriteOptions,
  Written,
} from './api/keys.ts';
export type { Pipeline, PipelineHandler, PipelineOptions, PipelineOutput } from './api/pipeline.ts';
export type {
  Partitioner,
  PartitionerName,
  Producer,
  ProducerOptions,
  RepeatingRecord,
  RepeatRule,
  Scheduled,
  ScheduledRecord,
  SendOptions,
} from './api/producer.ts';
export type {
  Applied,
  CheckpointStore,
  DatabaseProjection,
  DatabaseProjectionOptions,
  DatabaseStore,
  NamedProjectionOptions,
  PostgresConnection,
  PostgresPool,
  Projection,
  ProjectionOptions,
  ProjectionPosition,
  ProjectionStateOptions,
  RewindOptions,
  RewoundPartition,
  SavedState,
  Versioned,
} from './api/projection.ts';
export type {
  Job,
  JobHandler,
  Queue,
  QueueOptions,
  RetryOptions,
  WorkOptions,
} from './api/queue.ts';
export type {
  ConsumedBatch,
  ConsumerRecord,
  OutgoingHeader,
  ProducerRecord,
  RecordMetadata,
  RecordPlace,
} from './api/records.ts';
export type { Checkpoint, Replay, ReplayOptions } from './api/replay.ts';
export type { JobRequest, Requester, RequesterOptions, RequestOptions } from './api/requester.ts';
export type {
  AsyncSerializer,
  InputOf,
  JsonOptions,
  OutputOf,
  Serialization,
  Serializer,
} from './api/serialization.ts';
export type {
  StandardSchemaIssue,
  StandardSchemaProps,
  StandardSchemaResult,
  StandardSchemaV1,
} from './api/standard-schema.ts';
export type { GetOptions, PutOptions, Table, TableEntry, TableView } from './api/table.ts';
export type {
  NextOffset,
  Transaction,
  TransactionalProducer,
  TransactionalProducerOptions,
} from './api/transaction.ts';
export { connect } from './connect.ts';
export { causedBy, headerText } from './consumer/record-headers.ts';
export type {
  ClientErrorCode,
  FailedRecord,
  KnownErrorCode,
  VarveErrorOptions,
  VersionConflict,
} from './errors.ts';
export { VarveError, VarveErrorCode } from './errors.ts';
export { partitionForKey } from './producer/partitioner.ts';
export { fileCheckpoints, levelCheckpoints } from './replay/checkpoint-stores.ts';
export { postgresStore } from './replay/postgres-store.ts';
export { json } from './serializer.ts';
