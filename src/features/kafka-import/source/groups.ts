import { Errors } from '../../../base/model/errors.ts';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { partsOf } from '../../../client/cluster/leader-calls.ts';
import { CONSUMER_PROTOCOL, subscribedTopics } from '../../../core/group/consumer-protocol.ts';
import { StaleError } from '../../backup/cluster.ts';
import type { Ask, ListedGroup } from './calls.ts';
import { check } from './errors.ts';
import type { Kafka } from './kafka.ts';
import { forAll } from './read-logs.ts';

const OFFSETS_TOPIC = '__consumer_offsets';
const BROKERS_AT_A_TIME = 8;

export interface GroupOffset extends TopicPartition {
  readonly offset: number;
  readonly metadata: string;
}

/** A group of Kafka, as far as it concerns the topics that move. */
export interface KafkaGroup {
  readonly groupId: string;
  readonly offsets: readonly GroupOffset[];
  /** Whether a member reads one of the topics. */
  readonly isBusy: boolean;
}

export interface KafkaGroups {
  /** Those that have offsets or members for the topics, sorted. */
  readonly groups: readonly KafkaGroup[];
  /** Share groups. Kafka has no offsets for them. */
  readonly shareGroupIds: readonly string[];
}

export interface GroupQuery {
  readonly topics: ReadonlySet<string>;
  readonly skippedGroups: readonly string[];
  /** Fails while a transaction holds an offset, which is nearly always in a running service. */
  readonly requireStable: boolean;
}

/** @throws StaleError unless every coordinator has answered */
export async function readGroups(kafka: Kafka, query: GroupQuery): Promise<KafkaGroups> {
  const { topics, skippedGroups } = query;
  const before = await coordinatorsOf(kafka);
  const groups = new Map<string, KafkaGroup>();
  const shareGroupIds: string[] = [];
  await forAll(kafka.brokerIds, BROKERS_AT_A_TIME, async (nodeId) => {
    const ask = kafka.at(nodeId);
    const listed = await ask('listGroups', {});
    check(listed, `list the groups of broker ${nodeId}`);
    const byType = Map.groupBy(
      listed.groups.filter(({ groupId }) => !skippedGroups.includes(groupId)),
      ({ protocolType }) => protocolType === 'share',
    );
    shareGroupIds.push(...(byType.get(true) ?? []).map(({ groupId }) => groupId));
    for (const some of partsOf(byType.get(false) ?? [])) {
      const offsetsOf = await readOffsets(ask, some, query);
      const readBy = await readSubscriptions(ask, some);
      for (const { groupId, groupState } of some) {
        const offsets = offsetsOf.get(groupId);
        if (offsets === undefined)
          throw new StaleError(`Kafka tells no offsets of group ${groupId}`);
        const isBusy =
          hasMembers({ groupState }) &&
          (readBy.get(groupId)?.some((each) => topics.has(each)) ?? offsets.length > 0);
        if (isBusy || offsets.length > 0) groups.set(groupId, { groupId, offsets, isBusy });
      }
    }
  });
  // A group that has moved between two listings is in neither.
  if ((await coordinatorsOf(kafka)) !== before)
    throw new StaleError('the coordinators of groups have changed in Kafka');
  return {
    groups: [...groups.keys()].sort().map((groupId) => groups.get(groupId)!),
    shareGroupIds: shareGroupIds.sort(),
  };
}

/** Without the right to describe the topic of offsets, only a change of the brokers shows. */
async function coordinatorsOf(kafka: Kafka): Promise<string> {
  const partitions = (await kafka.metadata([OFFSETS_TOPIC])).topics[0]?.partitions ?? [];
  if (partitions.some(({ leaderId }) => leaderId < 0))
    throw new StaleError(
      `a partition of ${OFFSETS_TOPIC} has no leader in Kafka, so groups may be missing`,
    );
  const epochs = partitions.map((each) => `${each.partitionIndex}:${each.leaderEpoch}`);
  return `${kafka.brokerIds.sort()} ${epochs.sort()}`;
}

async function readOffsets(
  ask: Ask,
  groups: readonly ListedGroup[],
  { topics, requireStable }: GroupQuery,
): Promise<Map<string, GroupOffset[]>> {
  const response = await ask('offsetFetch', {
    groups: groups.map(({ groupId }) => ({ groupId, topics: null })),
    requireStable,
  });
  const found = new Map<string, GroupOffset[]>();
  for (const group of response.groups) {
    const what = `tell the offsets of group ${group.groupId}`;
    if (group.errorCode !== Errors.GROUP_ID_NOT_FOUND.code) check(group, what);
    const offsets = group.topics.flatMap(({ name: topic, partitions }) =>
      (topics.has(topic) ? partitions : []).flatMap((each) => {
        check(each, what);
        const { partitionIndex: partition, committedOffset: offset, metadata } = each;
        return offset < 0 ? [] : { topic, partition, offset, metadata: metadata ?? '' };
      }),
    );
    found.set(
      group.groupId,
      offsets.sort((a, b) => (partitionName(a) < partitionName(b) ? -1 : 1)),
    );
  }
  return found;
}

const hasMembers = ({ groupState }: Pick<ListedGroup, 'groupState'>): boolean =>
  !['Empty', 'Dead'].includes(groupState);

/** The topics that the members of each group read, as far as Kafka says. */
async function readSubscriptions(
  ask: Ask,
  groups: readonly ListedGroup[],
): Promise<Map<string, string[]>> {
  const idsOf = (isModern: boolean): string[] =>
    groups
      .filter((group) => hasMembers(group) && group.protocolType === CONSUMER_PROTOCOL)
      .flatMap(({ groupId, groupType }) =>
        (groupType.toLowerCase() === 'consumer') === isModern ? groupId : [],
      );
  const [groupIds, classicIds] = [idsOf(true), idsOf(false)];
  const found = new Map<string, string[]>();
  if (groupIds.length > 0)
    for (const { groupId, members } of (await ask('consumerGroupDescribe', { groupIds })).groups) {
      const topics = members.flatMap(({ subscribedTopicNames, assignment }) => [
        ...subscribedTopicNames,
        ...assignment.topicPartitions.map(({ topicName }) => topicName),
      ]);
      if (members.length > 0) found.set(groupId, topics);
    }
  if (classicIds.length > 0)
    for (const { groupId, members } of (await ask('describeGroups', { groups: classicIds }))
      .groups) {
      // Kafka leaves the subscriptions out during a rebalance.
      const all = members.map(({ memberMetadata }) => subscribedTopics(memberMetadata));
      if (all.length > 0 && all.every(Boolean))
        found.set(
          groupId,
          all.flatMap((each) => [...each!]),
        );
    }
  return found;
}
