// biome-ignore-all lint/performance/noBarrelFile: this is what `varve/client` exports

import '../env/supported-node.ts';

export type {
  Admin,
  BrokerConfigs,
  Capabilities,
  ClusterDescription,
  ConfigChanges,
  ConfigEntry,
  CreatedTopic,
  QuorumDescription,
  QuorumMember,
  TopicConfigs,
  TopicSpec,
} from './admin.ts';
export type {
  CallOptions,
  OffsetSpec,
  Outcome,
  PartitionOffset,
  TopicDescription,
  ValidateOption,
} from './admin-calls.ts';
export {
  type CheckpointStore,
  fileCheckpoints,
  levelCheckpoints,
  type SavedState,
} from './checkpoint-stores.ts';
export type { Client, ClientOptions, CloseOptions } from './client.ts';
export { type ClientTls, type ConnectOptions, connect } from './connect.ts';
export type { Consumer, SeekTarget } from './consumer.ts';
export type { ConsumerOptions, StartPosition, TopicChoice } from './consumer-options.ts';
export type { ConsumedBatch } from './consumer-pullers.ts';
export { type FailedRecord, type KnownErrorCode, VarveError, VarveErrorCode } from './errors.ts';
export type {
  GroupDescription,
  GroupList,
  GroupListing,
  GroupMember,
  GroupPartition,
  OffsetReset,
  ResetOffset,
} from './group-admin.ts';
export type { GroupConsumer } from './group-consumer.ts';
export type { GroupConsumerOptions } from './group-options.ts';
export { type Partitioner, partitionForKey } from './partitioner.ts';
export type { OutgoingHeader, Producer, ProducerRecord, SendOptions } from './producer.ts';
export type { RecordMetadata } from './producer-batch.ts';
export type { ProducerOptions } from './producer-options.ts';
export type { Projection, ProjectionOptions } from './projection.ts';
export type { ConsumerRecord, OnUnreadable } from './record-decoder.ts';
export { headerText } from './record-headers.ts';
export type { Handler, HandlerContext, RunOptions } from './record-runner.ts';
export type { Checkpoint, Replay, ReplayOptions } from './replay.ts';
export type { InputOf, OutputOf, Serialization, Serializer } from './serializer.ts';
export type { StandardSchemaV1 } from './standard-schema.ts';
