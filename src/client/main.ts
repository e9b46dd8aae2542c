// biome-ignore-all lint/performance/noBarrelFile: this is what `varve/client` exports

import '../env/supported-node.ts';

export type { Acl, AclFilter, Operation } from '../model/acl.ts';
export type { Grant } from '../model/grants.ts';
export type { AccessChange, RetentionHold } from '../rpc/generated/varve/v1/admin.ts';
export type {
  AccessExplanation,
  AccessMode,
  AccessQuestion,
  CallerDescription,
  Quota,
  QuotaEntity,
  QuotaRates,
  RetentionHoldOptions,
  RevokeOptions,
  UserDescription,
} from './admin/access-admin.ts';
export type {
  Admin,
  BrokerConfigs,
  Capabilities,
  ClusterDescription,
  ConfigChanges,
  ConfigEntry,
  CreatedTopic,
  EventStoreOptions,
  KeyedTopicOptions,
  QuorumDescription,
  QuorumMember,
  TopicConfigs,
  TopicSpec,
} from './admin/admin.ts';
export type {
  CallOptions,
  OffsetQuery,
  OffsetSpec,
  Outcome,
  PartitionOffset,
  TopicDescription,
  ValidateOption,
} from './admin/admin-calls.ts';
export type { ClusterSurvey, SurveyedBroker } from './admin/cluster-survey.ts';
export type {
  GroupDescription,
  GroupList,
  GroupListing,
  GroupMember,
  GroupPartition,
  OffsetReset,
  ResetOffset,
} from './admin/group-admin.ts';
export type {
  QueueDescription,
  QueueReset,
  RedriveOptions,
} from './admin/queue-admin.ts';
export type { JobFilter, QueueSettings, QueueSpec } from './admin/queue-spec.ts';
export type { BrokerLoad, PlannedMove, RebalancePlan } from './admin/rebalance-plan.ts';
export type {
  OpenTransaction,
  OpenTransactionList,
  PartitionTransaction,
  TransactionDescription,
  TransactionList,
  TransactionListing,
} from './admin/transaction-admin.ts';
export type { Client, ClientOptions, CloseOptions } from './client.ts';
export type { ClientAuth } from './cluster/client-login.ts';
export { type ClientTls, type ConnectOptions, connect } from './connect.ts';
export type { Consumer, SeekTarget } from './consumer/consumer.ts';
export type { ConsumerOptions, StartPosition, TopicChoice } from './consumer/consumer-options.ts';
export type { ConsumedBatch } from './consumer/consumer-pullers.ts';
export type { ConsumerRecord, OnUnreadable } from './consumer/record-decoder.ts';
export { headerText } from './consumer/record-headers.ts';
export {
  type FailedRecord,
  type KnownErrorCode,
  VarveError,
  VarveErrorCode,
  type VersionConflict,
} from './errors.ts';
export type { GroupConsumer } from './group/group-consumer.ts';
export type { GroupConsumerOptions } from './group/group-options.ts';
export type { Handler, HandlerContext, RunOptions } from './group/record-runner.ts';
export type { Expected, Version, WriteOptions, Written } from './keys/append.ts';
export type { Decide, Entity, EntityOptions, EntityState, Handled } from './keys/entity.ts';
export type {
  Appended,
  AppendedMany,
  AppendOptions,
  EraseOptions,
  EventStore,
  KeyEvents,
  ReadOptions,
  SubscribeOptions,
} from './keys/event-store.ts';
export type { FindOptions } from './keys/find-by-key.ts';
export type { KeyedOptions } from './keys/key-codec.ts';
export type { SnapshotOptions } from './keys/snapshots.ts';
export type { GetOptions, PutOptions, Table } from './keys/table.ts';
export type { TableEntry, TableView } from './keys/table-view.ts';
export { type Partitioner, partitionForKey } from './producer/partitioner.ts';
export type { OutgoingHeader, Producer, ProducerRecord, SendOptions } from './producer/producer.ts';
export type { RecordMetadata } from './producer/producer-batch.ts';
export type { ProducerOptions } from './producer/producer-options.ts';
export type { Scheduled, ScheduledRecord } from './producer/scheduled-record.ts';
export type { Job, RetryOptions } from './queue/job.ts';
export type { Queue, QueueOptions, WorkOptions } from './queue/queue.ts';
export {
  type CheckpointStore,
  fileCheckpoints,
  levelCheckpoints,
  type SavedState,
} from './replay/checkpoint-stores.ts';
export type {
  DatabaseProjection,
  DatabaseProjectionOptions,
} from './replay/database-projection.ts';
export type { Projection, ProjectionOptions } from './replay/projection.ts';
export type { RecordPlace } from './replay/record-waits.ts';
export type { Checkpoint, Replay, ReplayOptions } from './replay/replay.ts';
export {
  type InputOf,
  json,
  type OutputOf,
  type Serialization,
  type Serializer,
} from './serializer.ts';
export type { StandardSchemaV1 } from './standard-schema.ts';
export type { Pipeline, PipelineHandler, PipelineOutput } from './transaction/pipeline.ts';
export type { PipelineOptions } from './transaction/pipeline-options.ts';
export type {
  NextOffset,
  Transaction,
  TransactionalProducer,
} from './transaction/transactional-producer.ts';
export type { TransactionalProducerOptions } from './transaction/transactor.ts';
