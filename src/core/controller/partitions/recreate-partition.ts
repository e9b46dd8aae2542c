import { ApiError, type ErrorName, Errors } from '../../../base/model/errors.ts';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import type { BeginPartitionAnewResponse } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { isActive, topicByName } from '../../metadata/image.ts';
import { cordonHint } from '../brokers/cordon.ts';
import type { ChangePlan } from '../change-plan.ts';
import { hasVersions } from '../topics/keyed-topics.ts';
import { changePartition } from './partition-changes.ts';
import { Places } from './places.ts';

/**
 * Gives up all records of a partition whose brokers, or replicas, are lost for good. The partition
 * gets new empty replicas on other brokers.
 *
 * @throws ApiError ELECTION_NOT_NEEDED if the partition has a leader; INVALID_REQUEST if a replica
 * in service could save some records, or if the topic is an event store or a table;
 * ELIGIBLE_LEADERS_NOT_AVAILABLE if no broker is in service
 */
export function recreatePartition(
  plan: ChangePlan,
  name: TopicPartition,
): BeginPartitionAnewResponse {
  const { image } = plan;
  const { topic: topicName, partition: index } = name;
  const topic = topicByName(image, topicName);
  const partition = topic?.partitions[index];
  if (topic === undefined || partition === undefined) {
    const detail = `there is no partition ${index} of topic "${topicName}"`;
    throw refused('UNKNOWN_TOPIC_OR_PARTITION', detail);
  }
  const shown = partitionName(name);
  const { leader, replicas, adding, isr, eligible } = partition;
  if (leader !== null) {
    throw refused('ELECTION_NOT_NEEDED', `${shown} is not lost: broker ${leader} leads it`);
  }
  // The partition has no leader, so a replica that is in sync and in service must be damaged.
  const lost = [...isr, ...eligible];
  const rest = replicas.find((node) => !lost.includes(node) && isActive(image.brokers.get(node)));
  if (rest !== undefined) {
    const detail = `${shown} has a replica on broker ${rest}, which may have some records: save them with "varve partition elect ${topicName} ${index} --unclean"`;
    throw refused('INVALID_REQUEST', detail);
  }
  // Readers and writers hold versions and states of this topic id, which new records would seem to
  // continue.
  if (hasVersions(topic.configs)) {
    const detail = `${shown} cannot begin empty: its topic has key.index=${topic.configs.get('key.index')}, and would give out its versions a second time; copy what the other partitions have, then delete the topic and create it again`;
    throw refused('INVALID_REQUEST', detail);
  }
  const chosen = new Places(plan).fill(topic, index, [], replicas.length - adding.length, replicas);
  const [first] = chosen;
  if (first === undefined) {
    throw refused(
      'ELIGIBLE_LEADERS_NOT_AVAILABLE',
      `no other broker is in service to hold a replica${cordonHint(image, replicas) || ': start one, or delete the topic and create it again'}`,
    );
  }
  const assignment = { replicas: chosen, adding: [], removing: [] };
  const wanted = { isr: chosen, leader: first, assignment, isUnclean: true };
  const refusal = plan.add([changePartition(image, topic, index, wanted)!]);
  if (refusal !== null) throw new ApiError(refusal.error, refusal.detail);
  return { replicaIds: chosen, lostIds: lost };
}

const refused = (name: ErrorName, detail: string): ApiError => new ApiError(Errors[name], detail);
