import type { Api } from '../../../api/kafka/api.ts';
import { apiVersions } from '../../../api/kafka/apis/api-versions.ts';
import { consumerGroupDescribe } from '../../../api/kafka/apis/consumer-group-describe.ts';
import { describeAcls } from '../../../api/kafka/apis/describe-acls.ts';
import { describeConfigs } from '../../../api/kafka/apis/describe-configs.ts';
import { describeGroups } from '../../../api/kafka/apis/describe-groups.ts';
import { describeLogDirs } from '../../../api/kafka/apis/describe-log-dirs.ts';
import { fetch } from '../../../api/kafka/apis/fetch.ts';
import { listGroups } from '../../../api/kafka/apis/list-groups.ts';
import { listOffsets } from '../../../api/kafka/apis/list-offsets.ts';
import { metadata } from '../../../api/kafka/apis/metadata.ts';
import { offsetFetch } from '../../../api/kafka/apis/offset-fetch.ts';
import { saslAuthenticate } from '../../../api/kafka/apis/sasl-authenticate.ts';
import { saslHandshake } from '../../../api/kafka/apis/sasl-handshake.ts';

/** All that the import can ask of Kafka. None of it changes anything there. */
export const calls: { readonly [name in keyof Responses]: Call } = {
  // Every broker knows this version.
  apiVersions: { api: apiVersions([]), first: 0, last: 0 },
  saslHandshake: { api: saslHandshake, first: 1, last: 1 },
  saslAuthenticate: { api: saslAuthenticate, first: 1, last: 2 },
  metadata: { api: metadata, first: 10, last: 12 },
  listOffsets: { api: listOffsets, first: 5, last: 7 },
  // It names topics by id.
  fetch: { api: fetch, first: 13, last: 13 },
  describeConfigs: { api: describeConfigs, first: 1, last: 4 },
  describeLogDirs: { api: describeLogDirs, first: 1, last: 4 },
  describeAcls: { api: describeAcls, first: 1, last: 3 },
  listGroups: { api: listGroups, first: 4, last: 5 },
  describeGroups: { api: describeGroups, first: 0, last: 5 },
  consumerGroupDescribe: { api: consumerGroupDescribe, first: 0, last: 0 },
  offsetFetch: { api: offsetFetch, first: 8, last: 8 },
};

/** An API, and the versions in which the import can use it. */
export interface Call {
  readonly api: Api;
  readonly first: number;
  readonly last: number;
}

/** Fields that a request leaves out have their defaults. */
export type Ask = <Name extends keyof Responses>(
  name: Name,
  request: object,
) => Promise<Responses[Name]>;

type Outcome<Fields = unknown> = Fields & { errorCode: number; errorMessage?: string | null };
type OfTopics<Partition> = {
  name: string;
  partitions: (Partition & { partitionIndex: number })[];
}[];

export type FetchedPartition = Outcome<{
  partitionIndex: number;
  lastStableOffset: number;
  divergingEpoch: { endOffset: number } | null;
  abortedTransactions: { producerId: number; firstOffset: number }[] | null;
  records: [Uint8Array?] | null;
}>;

/** The fields that the import reads. */
export interface Responses {
  apiVersions: Outcome<{ apiKeys: { apiKey: number; minVersion: number; maxVersion: number }[] }>;
  saslHandshake: Outcome<{ mechanisms: string[] }>;
  saslAuthenticate: Outcome<{ authBytes: Uint8Array; sessionLifetimeMs: number }>;
  metadata: {
    clusterId: string | null;
    brokers: { nodeId: number; host: string; port: number }[];
    topics: Outcome<{
      name: string;
      topicId: Uint8Array;
      isInternal: boolean;
      partitions: { partitionIndex: number; leaderId: number; leaderEpoch: number }[];
    }>[];
  };
  listOffsets: { topics: OfTopics<Outcome<{ offset: number }>> };
  fetch: Outcome<{
    throttleTimeMs: number;
    responses: { topicId: Uint8Array; partitions: FetchedPartition[] }[];
  }>;
  describeConfigs: {
    results: Outcome<{
      resourceName: string;
      configs: { name: string; value: string | null; configSource: number }[];
    }>[];
  };
  describeLogDirs: Outcome<{ results: { topics: OfTopics<{ partitionSize: number }> }[] }>;
  describeAcls: Outcome<{
    resources: {
      resourceType: number;
      resourceName: string;
      patternType: number;
      acls: { principal: string; host: string; operation: number; permissionType: number }[];
    }[];
  }>;
  listGroups: Outcome<{ groups: ListedGroup[] }>;
  describeGroups: {
    groups: Outcome<{ groupId: string; members: { memberMetadata: Uint8Array }[] }>[];
  };
  consumerGroupDescribe: {
    groups: Outcome<{
      groupId: string;
      members: {
        subscribedTopicNames: string[];
        assignment: { topicPartitions: { topicName: string }[] };
      }[];
    }>[];
  };
  offsetFetch: {
    groups: Outcome<{
      groupId: string;
      topics: OfTopics<Outcome<{ committedOffset: number; metadata: string | null }>>;
    }>[];
  };
}

export interface ListedGroup {
  groupId: string;
  protocolType: string;
  groupState: string;
  /** Empty before Kafka 3.8. */
  groupType: string;
}
