import type { Refusal } from '../../base/model/refusal.ts';
import type { AssignedTopic } from '../../core/group/share-members.ts';
import type { PartitionRefusal } from '../../core/replication/partition-lookup.ts';
import type {
  AcknowledgedPartition,
  AcknowledgedRange,
  SharePartitionResponse,
} from '../../features/queues/broker/share/share-messages.ts';
import { array, arrayOf, type Field, int32, int64, string, struct } from './fields.ts';
import { brokerOf } from './node-endpoints.ts';
import type { RequestContext } from './request-context.ts';
import { idBytes, idText } from './topics.ts';
import { INT8 } from './wire-types.ts';

// What the APIs of share groups have in common.

interface Leader {
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

type Endpoint = ReturnType<typeof brokerOf>;

export const acknowledgementBatches: Field<readonly AcknowledgedRange[]> = array('0+', {
  firstOffset: int64('0+'),
  lastOffset: int64('0+'),
  acknowledgeTypes: arrayOf('0+', INT8),
});

export const currentLeader: Field<Leader> = struct('0+', {
  leaderId: int32('0+'),
  leaderEpoch: int32('0+'),
});

export const shareEndpoints: Field<readonly Endpoint[]> = array('0+', {
  nodeId: int32('0+'),
  host: string('0+'),
  port: int32('0+'),
  rack: string('0+', { nullable: '0+', default: null }),
});

interface AskedTopic {
  readonly topicId: Uint8Array;
  readonly partitions: readonly {
    readonly partitionIndex: number;
    readonly acknowledgementBatches: readonly AcknowledgedRange[];
  }[];
}

export const askedPartitions = (topics: readonly AskedTopic[]): AcknowledgedPartition[] =>
  topics.flatMap(({ topicId: id, partitions }) => {
    const topicId = idText(id);
    return partitions.map(({ partitionIndex: partition, acknowledgementBatches: ranges }) => ({
      topicId,
      partition,
      ranges,
    }));
  });

const leaderOf = (refusal: Refusal | PartitionRefusal | undefined): Leader =>
  refusal !== undefined && 'leaderId' in refusal ? refusal : { leaderId: -1, leaderEpoch: -1 };

/**
 * The responses by topic, each with the leader that its refusal names, and the addresses of those
 * leaders.
 */
export function answeredPartitions<Own>(
  results: readonly SharePartitionResponse[],
  ownFields: (response: SharePartitionResponse) => Own,
  { endpoints }: RequestContext,
): {
  responses: {
    topicId: Uint8Array;
    partitions: (Own & { partitionIndex: number; currentLeader: Leader })[];
  }[];
  nodeEndpoints: Endpoint[];
} {
  const leaders = new Set<number>();
  const responses = [...Map.groupBy(results, ({ topicId }) => topicId)].map(([id, ofTopic]) => ({
    topicId: idBytes(id),
    partitions: ofTopic.map((response) => {
      const leader = leaderOf(response.fetchRefusal ?? response.acknowledgeRefusal);
      if (leader.leaderId !== -1) leaders.add(leader.leaderId);
      return { ...ownFields(response), partitionIndex: response.partition, currentLeader: leader };
    }),
  }));
  const named = leaders.size === 0 ? [] : endpoints().filter(({ nodeId }) => leaders.has(nodeId));
  return { responses, nodeEndpoints: named.map(brokerOf) };
}

/** An assignment as the heartbeat and the description of a group list it. */
export const assignedPartitions = (
  assignment: readonly AssignedTopic[],
): { topicPartitions: { topicId: Uint8Array; topicName: string; partitions: number[] }[] } => ({
  topicPartitions: assignment.map(({ topicId, name, partitionCount }) => ({
    topicId: idBytes(topicId),
    topicName: name,
    partitions: Array.from({ length: partitionCount }, (_, index) => index),
  })),
});
