import { randomBytes } from 'node:crypto';
import { toKafkaAcl } from '../../src/api/kafka/acls.ts';
import type { Fields } from '../../src/api/kafka/fields.ts';
import { saltPassword } from '../../src/base/codec/scram.ts';
import { ByteWriter } from '../../src/base/codec/writer.ts';
import { aclsOf, type Grant } from '../../src/base/model/grants.ts';
import { producerId } from '../../src/base/model/ids.ts';
import { writeAssignment } from '../../src/core/group/consumer-protocol.ts';
import { BatchBuilder } from '../../src/core/records/batch-builder.ts';
import { batchOf } from './kafka-caller.ts';
import type { Message } from './kafka-messages.ts';
import { apiNamed } from './kafka-requests.ts';
import { scramClient } from './scram-client.ts';

// What every Kafka API answers to users who lack rights. It speaks only the protocol, so it runs
// against Apache Kafka too.

export type Ask = (api: string, version: number, request: Message) => Promise<Message>;

/** What a request is about. */
export interface Names {
  readonly topic: string;
  readonly topicId: Uint8Array;
  /**
   * A classic group, one of the newer protocol, and a share group. Each has a member that reads the
   * topic.
   */
  readonly group: string;
  readonly modern: string;
  readonly share: string;
  readonly user: string;
  /** It has an open transaction that names the topic. */
  readonly transactionalId: string;
}

/** `absent` is as long as `secret`, so that the answers for both can be compared. */
export const namesOf = (word: 'secret' | 'absent', topicId: Uint8Array): Names => ({
  topic: `${word}-topic`,
  topicId,
  user: `${word}-user`,
  transactionalId: `${word}-id`,
  group: `${word}-group`,
  modern: `${word}-modern`,
  share: `${word}-share`,
});

export const PASSWORD = 'secret-password';
const MEMBER_ID = 'bWVtYmVyLW9mLXRoZS13YQ';

/** The rights of the users who walk the table. */
export const WALKERS = {
  nobody: [],
  /** May look at everything, and change or read nothing. */
  viewer: [
    { operation: ['Describe', 'DescribeConfigs'], topic: '*', group: '*', cluster: true },
    { operation: 'Describe', transactionalId: '*' },
  ],
  /** May do everything with groups and transactional ids, and nothing with topics. */
  member: [{ operation: 'All', group: '*', transactionalId: '*' }],
} satisfies Record<string, Omit<Grant, 'user'>[]>;
export type Walker = keyof typeof WALKERS;

/**
 * A request with one item in each list of structs. Fields take their values from `given` by name,
 * at any depth.
 */
export const filled = (fields: Fields, given: Message): Message =>
  Object.fromEntries(
    Object.entries(fields).map(([name, { shape, default: empty }]) => {
      if (name in given) return [name, given[name]];
      return [name, shape.kind === 'structs' ? [filled(shape.fields, given)] : empty];
    }),
  );

export const requestOf = (api: string, given: Message): Message =>
  filled(apiNamed(api).request, given);

/** All errors of an answer, as `topics.partitions 29`. */
export function errorsIn(response: Message, path = ''): string[] {
  const found = Object.entries(response).flatMap(([name, value]) => {
    if (/errorCode$/i.test(name)) return value === 0 ? [] : [`${path}${name} ${value}`];
    const parts = Array.isArray(value) ? value.filter((each) => each?.constructor === Object) : [];
    return parts.flatMap((part) => errorsIn(part, `${path}${name}.`));
  });
  return [...new Set(found)].sort();
}

export const codesIn = (response: Message): number[] => [
  ...new Set(errorsIn(response).map((each) => Number(each.split(' ')[1]))),
];

export interface Row {
  readonly api: string;
  /** Tells rows of one API apart. */
  readonly about?: string;
  /** The first version that can say this. */
  readonly since?: number;
  given(names: Names): Message;
  /**
   * The error code for each walker, or 0. `viewer` is as `nobody` unless it stands here; `member`
   * walks only if it does.
   */
  readonly codes: { readonly nobody: number; readonly viewer?: number; readonly member?: number };
}

const TOPIC = 29;
const GROUP = 30;
const CLUSTER = 31;
const TRANSACTIONAL_ID = 53;
const ILLEGAL_SASL_STATE = 34;

const row = (api: string, codes: Row['codes'], given: Row['given'], more = {}): Row => ({
  api,
  codes,
  given,
  ...more,
});
const seen = (nobody: number) => ({ nobody, viewer: 0 });
const ofTopic = ({ topic }: Names) => ({ name: topic, topic, topicName: topic, timeoutMs: 5_000 });
const ofGroup = (names: Names) => ({ ...ofTopic(names), groupId: names.group, memberId: '' });
const ofShare = (names: Names) => ({ ...ofTopic(names), groupId: names.share });
const ofTransaction = (names: Names) => ({
  ...ofGroup(names),
  transactionalId: names.transactionalId,
  v3AndBelowTransactionalId: names.transactionalId,
});
const beat = (groupId: string, topic: string) => ({
  groupId,
  memberId: MEMBER_ID,
  subscribedTopicNames: [topic],
  rebalanceTimeoutMs: 300_000,
  topicPartitions: [],
});
const inSession = ({ share, topicId }: Names) => ({
  groupId: share,
  memberId: MEMBER_ID,
  topicId,
  maxRecords: 1,
  batchSize: 1,
  acknowledgementBatches: [],
  forgottenTopicsData: [],
});
const anyAcl = {
  resourceTypeFilter: 1,
  patternTypeFilter: 1,
  operation: 1,
  permissionType: 1,
  resourceNameFilter: null,
  principalFilter: null,
  hostFilter: null,
};

function configRows(api: string, codesOf: (code: number) => Row['codes']): Row[] {
  const about = (
    kind: string,
    code: number,
    type: number,
    key: string,
    nameOf: (names: Names) => string,
  ) =>
    row(
      api,
      codesOf(code),
      (names) => ({ resourceType: type, resourceName: nameOf(names), name: key, value: '50000' }),
      { about: kind },
    );
  return [
    about('topic', TOPIC, 2, 'retention.ms', ({ topic }) => topic),
    about('brokers', CLUSTER, 4, 'log.retention.ms', () => ''),
    about('group', GROUP, 32, 'consumer.session.timeout.ms', ({ modern }) => modern),
  ];
}

export const ROWS: readonly Row[] = [
  row('Produce', { nobody: TOPIC, member: TOPIC }, (names) => ({
    ...ofTopic(names),
    acks: -1,
    records: [batchOf('forged', 1)],
  })),
  row(
    'Produce',
    { nobody: TRANSACTIONAL_ID, member: TOPIC },
    (names) => ({ ...ofTransaction(names), acks: -1, records: [transactionalBatch()] }),
    { about: 'transaction' },
  ),
  row('Fetch', { nobody: TOPIC, member: TOPIC }, ({ topic, topicId }) => ({
    topic,
    topicId,
    partitionMaxBytes: 1_000,
    forgottenTopicsData: [],
  })),
  row('ListOffsets', seen(TOPIC), (names) => ({ ...ofTopic(names), replicaId: -1, timestamp: -1 })),
  row('Metadata', seen(TOPIC), ofTopic),
  row('Metadata', seen(TOPIC), ({ topicId }) => ({ topicId, name: null }), {
    about: 'by id',
    since: 12,
  }),
  row(
    'Metadata',
    { nobody: 0, member: 0 },
    () => ({ topics: null, includeTopicAuthorizedOperations: true }),
    { about: 'all', since: 1 },
  ),
  row('OffsetCommit', { nobody: GROUP, member: TOPIC }, ofGroup),
  row('OffsetFetch', { ...seen(GROUP), member: TOPIC }, (names) => ({
    ...ofGroup(names),
    memberId: null,
    partitionIndexes: [0],
  })),
  row(
    'OffsetFetch',
    { ...seen(GROUP), member: 0 },
    ({ group }) => ({ groupId: group, topics: null }),
    { about: 'all', since: 2 },
  ),
  row('FindCoordinator', seen(GROUP), ({ group }) => ({ key: group, coordinatorKeys: [group] })),
  row(
    'FindCoordinator',
    seen(TRANSACTIONAL_ID),
    ({ transactionalId: key }) => ({ keyType: 1, key, coordinatorKeys: [key] }),
    { about: 'transaction', since: 1 },
  ),
  row('JoinGroup', { nobody: GROUP }, (names) => ({
    ...ofGroup(names),
    sessionTimeoutMs: 10_000,
    protocolType: 'consumer',
    name: 'range',
  })),
  row('Heartbeat', { nobody: GROUP }, ofGroup),
  row('LeaveGroup', { nobody: GROUP }, ofGroup),
  row('SyncGroup', { nobody: GROUP }, (names) => ({
    ...ofGroup(names),
    protocolType: 'consumer',
    protocolName: 'range',
  })),
  row('DescribeGroups', { ...seen(GROUP), member: 0 }, ({ group }) => ({
    groups: [group],
    includeAuthorizedOperations: true,
  })),
  row('ListGroups', { nobody: 0 }, () => ({})),
  row('SaslHandshake', { nobody: 0 }, () => ({ mechanism: 'SCRAM-SHA-256' }), { since: 1 }),
  row('ApiVersions', { nobody: 0 }, () => ({
    clientSoftwareName: 'a',
    clientSoftwareVersion: '1',
  })),
  row('CreateTopics', { nobody: TOPIC, member: TOPIC }, (names) => ({
    ...ofTopic(names),
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  })),
  row('DeleteTopics', { nobody: TOPIC, member: TOPIC }, (names) => ({
    ...ofTopic(names),
    topicNames: [names.topic],
  })),
  row('DeleteTopics', { nobody: TOPIC }, ({ topicId }) => ({ topicId, timeoutMs: 5_000 }), {
    about: 'by id',
    since: 6,
  }),
  row('DeleteRecords', { nobody: TOPIC }, (names) => ({ ...ofTopic(names), offset: -1 })),
  row('InitProducerId', { nobody: CLUSTER }, () => ({ transactionalId: null })),
  row('InitProducerId', { nobody: TRANSACTIONAL_ID }, ofTransaction, {
    about: 'transaction',
  }),
  row('OffsetForLeaderEpoch', seen(TOPIC), ofTopic),
  row('AddPartitionsToTxn', { nobody: TRANSACTIONAL_ID, member: TOPIC }, (names) => ({
    ...ofTransaction(names),
    partitions: [0],
  })),
  row('AddOffsetsToTxn', { nobody: TRANSACTIONAL_ID }, ofTransaction),
  row('EndTxn', { nobody: TRANSACTIONAL_ID }, ofTransaction),
  row('WriteTxnMarkers', { nobody: CLUSTER, member: CLUSTER }, (names) => ({
    ...ofTopic(names),
    partitionIndexes: [0],
  })),
  row('TxnOffsetCommit', { nobody: TRANSACTIONAL_ID, member: TOPIC }, ofTransaction),
  row('DescribeAcls', seen(CLUSTER), () => anyAcl),
  row('CreateAcls', { nobody: CLUSTER, member: CLUSTER }, ({ topic }) => ({
    ...toKafkaAcl(aclsOf({ user: 'nobody', consumer: topic })[0]!),
  })),
  row('DeleteAcls', { nobody: CLUSTER }, () => anyAcl),
  ...configRows('DescribeConfigs', seen),
  ...configRows('AlterConfigs', (nobody) => ({ nobody })),
  row('DescribeLogDirs', seen(CLUSTER), () => ({ topics: null })),
  row('SaslAuthenticate', { nobody: ILLEGAL_SASL_STATE }, () => ({})),
  row('CreatePartitions', { nobody: TOPIC }, (names) => ({
    ...ofTopic(names),
    count: 2,
    assignments: null,
  })),
  row('DeleteGroups', { nobody: GROUP }, ({ group, modern, share }) => ({
    groupsNames: [group, modern, share],
  })),
  row('ElectLeaders', { nobody: CLUSTER }, (names) => ({ ...ofTopic(names), partitions: [0] })),
  ...configRows('IncrementalAlterConfigs', (nobody) => ({ nobody })),
  row('AlterPartitionReassignments', { nobody: CLUSTER }, (names) => ({
    ...ofTopic(names),
    replicas: [1],
  })),
  row('ListPartitionReassignments', seen(CLUSTER), () => ({ topics: null })),
  row('OffsetDelete', { nobody: GROUP, member: TOPIC }, ofGroup),
  row('DescribeClientQuotas', seen(CLUSTER), () => ({ components: [] })),
  row('AlterClientQuotas', { nobody: CLUSTER }, ({ user }) => ({
    entityType: 'user',
    entityName: user,
    key: 'producer_byte_rate',
    value: 1,
  })),
  // Kafka never answers a null list without the right.
  row('DescribeUserScramCredentials', seen(CLUSTER), () => ({ users: [] }), { about: 'all' }),
  row('DescribeUserScramCredentials', seen(CLUSTER), ({ user }) => ({ name: user })),
  row('AlterUserScramCredentials', { nobody: CLUSTER }, ({ user }) => ({
    name: user,
    mechanism: 1,
    upsertions: [],
  })),
  row('DescribeQuorum', seen(CLUSTER), () => ({ topicName: '__cluster_metadata' })),
  row('UpdateFeatures', { nobody: CLUSTER }, () => ({
    feature: 'share.version',
    maxVersionLevel: 1,
  })),
  row('DescribeCluster', { nobody: 0 }, () => ({ includeClusterAuthorizedOperations: true })),
  row('DescribeProducers', { nobody: TOPIC }, (names) => ({
    ...ofTopic(names),
    partitionIndexes: [0],
  })),
  row('UnregisterBroker', { nobody: CLUSTER }, () => ({ brokerId: 1 })),
  row('DescribeTransactions', { ...seen(TRANSACTIONAL_ID), member: 0 }, (names) => ({
    transactionalIds: [names.transactionalId],
  })),
  row('ListTransactions', { nobody: 0 }, () => ({})),
  row('ConsumerGroupHeartbeat', { nobody: GROUP, member: TOPIC }, ({ modern, topic }) =>
    beat(modern, topic),
  ),
  row('ConsumerGroupDescribe', { ...seen(GROUP), member: TOPIC }, ({ modern }) => ({
    groupIds: [modern],
    includeAuthorizedOperations: true,
  })),
  row('ListConfigResources', { ...seen(CLUSTER), member: CLUSTER }, () => ({ resourceTypes: [2] })),
  row('DescribeTopicPartitions', seen(TOPIC), ofTopic),
  row('DescribeTopicPartitions', { nobody: 0, member: 0 }, () => ({ topics: [] }), {
    about: 'all',
  }),
  row('ShareGroupHeartbeat', { nobody: GROUP, member: TOPIC }, ({ share, topic }) =>
    beat(share, topic),
  ),
  row('ShareGroupDescribe', { ...seen(GROUP), member: TOPIC }, ({ share }) => ({
    groupIds: [share],
    includeAuthorizedOperations: true,
  })),
  row('ShareFetch', { nobody: GROUP, member: TOPIC }, inSession),
  row('ShareAcknowledge', { nobody: GROUP }, (names) => ({
    ...inSession(names),
    shareSessionEpoch: 1,
  })),
  row('DescribeShareGroupOffsets', { ...seen(GROUP), member: TOPIC }, (names) => ({
    ...ofShare(names),
    partitions: [0],
  })),
  row(
    'DescribeShareGroupOffsets',
    { ...seen(GROUP), member: 0 },
    ({ share }) => ({ groupId: share, topics: null }),
    { about: 'all' },
  ),
  row('AlterShareGroupOffsets', { nobody: GROUP, member: TOPIC }, ofShare),
  row('DeleteShareGroupOffsets', { nobody: GROUP, member: TOPIC }, ofShare),
];

export const titleOf = ({ api, about }: Row): string => (about ? `${api} (${about})` : api);

/** The lowest and the highest version. */
export function versionsIn({ api, since = 0 }: Row): number[] {
  const { first, last } = apiNamed(api).versions;
  return [...new Set([Math.max(first, since), last])];
}

export const walkersOf = ({ codes }: Row): [Walker, number][] =>
  Object.entries({ viewer: codes.nobody, ...codes }) as [Walker, number][];

/** Returns the last answer. */
export async function logIn(
  ask: Ask,
  user: string,
  password = PASSWORD,
  mechanism = 'SCRAM-SHA-256',
) {
  const client = scramClient(mechanism, user, password);
  const send = (text: string) => ask('SaslAuthenticate', 2, { authBytes: Buffer.from(text) });
  await ask('SaslHandshake', 1, { mechanism });
  const { authBytes } = await send(client.first);
  return await send(client.last(Buffer.from(authBytes).toString()).message);
}

/**
 * Gives a broker the walkers, and everything that has a secret name.
 *
 * @param pause lets a little time pass, before a request is repeated
 */
export async function furnish(admin: Ask, pause: () => Promise<unknown>): Promise<Names> {
  const does = async (api: string, version: number, given: Message, isDone = (_) => true) => {
    for (let attempt = 1; ; attempt++) {
      const response = await admin(api, version, requestOf(api, given));
      if (errorsIn(response).length === 0 && isDone(response)) return response;
      if (attempt === 300) throw new Error(`${api} keeps answering ${JSON.stringify(response)}`);
      await pause();
    }
  };
  const { topic, group, modern, share, user, transactionalId } = namesOf(
    'secret',
    new Uint8Array(16),
  );
  const one = { name: topic, timeoutMs: 30_000 };
  const shape = { numPartitions: 1, replicationFactor: 1, assignments: [] };
  const { topicId } = (
    await does('CreateTopics', 7, {
      ...one,
      ...shape,
      configs: [{ name: 'retention.ms', value: '-1' }],
    })
  ).topics[0];
  await does('Produce', 9, { ...one, acks: -1, records: [batchOf('secret-value', 1)] });

  const [password] = saltPassword(PASSWORD, {
    bytes: (count) => new Uint8Array(randomBytes(count)),
  });
  const upsertions = [user, ...Object.keys(WALKERS)].map((name) => ({
    ...password,
    name,
    mechanism: 1,
  }));
  await does('AlterUserScramCredentials', 0, { deletions: [], upsertions });
  const quota = { entityType: 'user', entityName: user, key: 'producer_byte_rate', value: 1e6 };
  await does('AlterClientQuotas', 1, quota);
  const grants = Object.entries<Omit<Grant, 'user'>[]>({
    ...WALKERS,
    [user]: [{ consumer: topic }],
  });
  const creations = grants
    .flatMap(([name, own]) => own.flatMap((grant) => aclsOf({ ...grant, user: name })))
    .map(toKafkaAcl)
    .map((acl) => ({ ...acl, resourcePatternType: acl.patternType }));
  await does('CreateAcls', 3, { creations });

  await does('FindCoordinator', 3, { key: group });
  await does('OffsetCommit', 8, { groupId: group, name: topic, committedMetadata: 'secret-note' });
  const { memberId, generationId } = await does('JoinGroup', 3, {
    groupId: group,
    sessionTimeoutMs: 300_000,
    rebalanceTimeoutMs: 300_000,
    protocolType: 'consumer',
    name: 'range',
    metadata: subscriptionTo(topic),
  });
  const assignment = writeAssignment([{ topic, partitions: [0] }]);
  await does('SyncGroup', 3, { groupId: group, memberId, generationId, assignment });
  const isAssigned = (response) => response.assignment?.topicPartitions.length > 0;
  await does('ConsumerGroupHeartbeat', 1, beat(modern, topic), isAssigned);
  await does('ShareGroupHeartbeat', 1, beat(share, topic), isAssigned);
  await does('FindCoordinator', 3, { keyType: 1, key: transactionalId });
  const producer = await does('InitProducerId', 4, {
    transactionalId,
    transactionTimeoutMs: 900_000,
  });
  await does('AddPartitionsToTxn', 3, {
    v3AndBelowTransactionalId: transactionalId,
    name: topic,
    partitions: [0],
    v3AndBelowProducerId: producer.producerId,
    v3AndBelowProducerEpoch: producer.producerEpoch,
  });
  return namesOf('secret', new Uint8Array(topicId));
}

function transactionalBatch(): Uint8Array {
  const producer = { id: producerId(0), epoch: 0, baseSequence: 0 };
  const builder = new BatchBuilder({ compression: 0, isTransactional: true, producer });
  builder.append({ key: null, value: Buffer.from('forged'), timestampMs: 1 });
  return builder.build().slice();
}

function subscriptionTo(topic: string): Uint8Array {
  const out = new ByteWriter();
  out.int16(0);
  out.int32(1);
  out.int16(topic.length);
  out.bytes(Buffer.from(topic));
  out.int32(-1);
  return out.toBytes();
}
