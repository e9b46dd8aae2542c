import type { TopicDescription } from '../client/admin/admin-calls.ts';
import { oldestOf } from '../client/admin/transaction-survey.ts';
import { VarveError } from '../client/errors.ts';
import { ailments, problemsOf } from '../metadata/partition-health.ts';
import { partitionName } from '../model/ids.ts';
import { formatAddress } from '../rpc/address.ts';
import type { Broker } from '../rpc/generated/varve/v1/admin.ts';
import type {
  BrokerRow,
  ClusterView,
  GroupView,
  Output,
  PartitionState,
  QueueRow,
  TopicRow,
  TopicView,
  TransactionsView,
  Usage,
} from './api.ts';
import { ALL_TOPICS } from './monitor.ts';
import type { Session } from './session.ts';
import { topicPages } from './topic-pages.ts';
import { BRIEFLY, lagOf, measureLogs, totalOf, usageOf } from './usage.ts';

const TROUBLED_MAX = 200;
const TRANSACTIONS_MAX = 500;

export async function clusterView({
  polling: admin,
  monitor,
  sampled,
}: Session): Promise<ClusterView> {
  const [cluster] = await Promise.all([admin.describeCluster(), sampled]);
  const partitions: PartitionState[] = [];
  const totals: Usage[] = [];
  let topicCount = 0;
  for await (const topics of topicPages(admin)) {
    const states = topics.flatMap(statesOf);
    partitions.push(...states);
    totals.push(totalOf(states.map((each) => monitor.usageOf(each))));
    topicCount += topics.filter(({ internal }) => !internal).length;
  }
  const troubled = worstFirst(partitions);
  const brokers = [
    ...cluster.brokers.map((broker) => brokerRow(broker, true, partitions)),
    ...cluster.fencedBrokers.map((broker) => brokerRow(broker, false, partitions)),
  ];
  return {
    clusterId: cluster.clusterId,
    controllerId: cluster.controllerId,
    brokers: brokers.sort((a, b) => a.nodeId - b.nodeId),
    topicCount,
    partitionCount: partitions.length,
    troubledCount: troubled.length,
    troubled: troubled.slice(0, TROUBLED_MAX),
    rates: monitor.rates.of(ALL_TOPICS),
    ...totalOf(totals),
  };
}

export async function topicsView({
  polling: admin,
  monitor,
  sampled,
}: Session): Promise<TopicRow[]> {
  await sampled;
  const rows: TopicRow[] = [];
  for await (const topics of topicPages(admin)) {
    for (const topic of topics) {
      const partitions = statesOf(topic).map((each) => ({ ...each, ...monitor.usageOf(each) }));
      rows.push(topicRow(topic, partitions));
    }
  }
  return rows;
}

export async function topicView(session: Session, name: string): Promise<TopicView> {
  const { monitor } = session;
  const admin = session.adminFor('topic', name);
  const topic = await admin.describeTopic(name);
  const logs = await measureLogs(admin, [topic]);
  const partitions = statesOf(topic).map((state) => {
    const log = logs.get(partitionName(state));
    return {
      ...state,
      ...usageOf(log, monitor.usageOf(state).rate),
      startOffset: log?.logStartOffset ?? null,
      endOffset: log?.logEndOffset ?? null,
    };
  });
  return { ...topicRow(topic, partitions), partitions, rates: monitor.rates.of(name) };
}

export async function groupsView({
  polling: admin,
  monitor,
  sampled,
}: Session): Promise<Output<'groups'>> {
  const [{ groups, errors }] = await Promise.all([admin.listGroups(BRIEFLY), sampled]);
  return {
    groups: groups.map((listing) => {
      const group = monitor.groups.of(listing.groupId);
      return {
        ...listing,
        memberCount: group?.members.length ?? null,
        topics: [...new Set(group?.partitions.map(({ topic }) => topic))],
        lag: group === undefined ? null : lagOf(group),
      };
    }),
    warnings: errors.map(({ message }) => `Some groups are missing: ${message}`),
  };
}

export async function groupView(session: Session, groupId: string): Promise<GroupView> {
  const group = await session.adminFor('group', groupId).describeGroup(groupId);
  return { ...group, lag: lagOf(group), lags: session.monitor.lags.of(groupId) };
}

export async function queuesView({
  polling: admin,
  monitor,
  sampled,
}: Session): Promise<QueueRow[]> {
  const [queues] = await Promise.all([admin.listQueues(), sampled]);
  return queues.map(({ name, topics }) => ({
    ...{ name, topics, waiting: null, running: null, retrying: null, dead: null, isHeldUp: false },
    ...monitor.queues.of(name),
  }));
}

export async function transactionsView(session: Session): Promise<TransactionsView> {
  try {
    const survey = await session.surveyTransactions(session.polling, BRIEFLY);
    const { coordinated, stray, doubt, errors } = survey;
    const warnings = errors.map(({ message }) => `Some transactions are missing: ${message}`);
    if (doubt !== '') warnings.push(`It is not known whether transactions hang: ${doubt}`);
    if (Math.max(coordinated.length, stray.length) > TRANSACTIONS_MAX)
      warnings.push(`Only the oldest ${TRANSACTIONS_MAX} are shown.`);
    return {
      coordinated: coordinated.slice(0, TRANSACTIONS_MAX),
      stray: stray.slice(0, TRANSACTIONS_MAX),
      oldest: oldestOf(survey),
      warnings,
    };
  } catch (error) {
    if (!VarveError.is(error) || error.code !== 'UNSUPPORTED_VERSION') throw error;
    return { coordinated: [], stray: [], oldest: null, warnings: [error.message] };
  }
}

const statesOf = ({ name, partitions }: TopicDescription): PartitionState[] =>
  partitions.map((each) => ({ ...each, topic: name, problem: problemsOf(each)[0] ?? null }));

/** The partitions that have a problem. */
const worstFirst = (partitions: readonly PartitionState[]): PartitionState[] =>
  ailments.flatMap((ailment) => partitions.filter(({ problem }) => problem === ailment));

function brokerRow(
  broker: Broker,
  isInService: boolean,
  partitions: readonly PartitionState[],
): BrokerRow {
  const { nodeId, rack } = broker;
  const held = partitions.filter(({ replicaIds }) => replicaIds.includes(nodeId));
  return {
    nodeId,
    address: formatAddress(broker),
    rack,
    isInService,
    leaders: held.filter(({ leaderId }) => leaderId === nodeId).length,
    replicas: held.length,
    outOfSync: held.filter(({ isrIds }) => !isrIds.includes(nodeId)).length,
  };
}

function topicRow(
  { name, internal }: TopicDescription,
  partitions: readonly (PartitionState & Usage)[],
): TopicRow {
  const { replicaIds, removingIds } = partitions[0]!;
  return {
    name,
    isInternal: internal,
    partitionCount: partitions.length,
    replicationFactor: replicaIds.length - removingIds.length,
    problem: worstFirst(partitions)[0]?.problem ?? null,
    ...totalOf(partitions),
  };
}
