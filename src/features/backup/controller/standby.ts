import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { orThrow } from '../../../base/model/refusal.ts';
import type {
  BeginRestoreRequest,
  ChangeStandbyRequest,
  StandbyState,
  StandbyStep,
} from '../../../base/rpc/generated/varve/v1/backup.ts';
import type { ChangePlan, DecisionContext } from '../../../core/controller/change-plan.ts';
import { renewPartition } from '../../../core/controller/partitions/partition-changes.ts';
import { recognizeKind } from '../../../core/controller/topics/assign-kinds.ts';
import {
  alterTopicConfigs,
  createPartitions,
} from '../../../core/controller/topics/change-topics.ts';
import { checkNewName } from '../../../core/controller/topics/create-topics.ts';
import { restoredGrowths } from '../../../core/controller/topics/growths.ts';
import { countPlaces } from '../../../core/controller/topics/replication-factor.ts';
import {
  COORDINATOR_TOPICS,
  liveTopics,
  type MetadataImage,
  type TopicImage,
} from '../../../core/metadata/image.ts';
import { standbyFilesRemoval } from '../../../core/metadata/standby-files.ts';
import { closedTopicOf, createClosedTopic, raiseRestoreEpoch } from './restore.ts';

const MAX_TEXT_LENGTH = 256;
const MAX_CONFIGS = 100;

/**
 * Changes a standby and its closed topics, unless it has changed since the caller has read it. So
 * the commands can decide everything, and one that was paused cannot undo the work of another.
 *
 * @returns false if another command has changed the standby
 * @throws ApiError
 */
export function changeStandby(
  plan: ChangePlan,
  { expectedRevision, standby, steps }: ChangeStandbyRequest,
  context: DecisionContext,
): boolean {
  const { image } = plan;
  if (!standby?.revision || !isWithinLimits(standby))
    throw invalid(
      `a standby needs a revision, texts of at most ${MAX_TEXT_LENGTH} characters, at most ${MAX_CONFIGS} settings, and times from 0 on`,
    );
  // A retry, whose first response was lost.
  if (image.standby?.revision === standby.revision) return true;
  if (image.standby?.isPromoted || (image.standby?.revision ?? '') !== expectedRevision)
    return false;
  if (image.standby === undefined) checkEmpty(image);
  for (const step of steps) takeStep(plan, step, context);
  orThrow(plan.add([{ type: 'standby', ...standby }]));
  if (standby.isPromoted) openTopics(plan);
  return true;
}

/** In the entry of the promotion, so that a repeated command never undoes what a client has done. */
function openTopics(plan: ChangePlan): void {
  // It has the hashes of passwords, and must never open.
  plan.addWithoutLimit(standbyFilesRemoval(plan.image));
  plan.addWithoutLimit(
    liveTopics(plan.image).flatMap(({ topicId, restore }) =>
      restore?.isRunning ? { type: 'topic-restore', topicId, ...restore, isRunning: false } : [],
    ),
  );
  raiseRestoreEpoch(plan);
}

const isWithinLimits = ({ configs, ...state }: StandbyState): boolean =>
  Object.keys(configs).length <= MAX_CONFIGS &&
  [...Object.values(state), ...Object.entries(configs).flat()].every((value) =>
    typeof value === 'string' ? value.length <= MAX_TEXT_LENGTH : Number(value) >= 0,
  );

function checkEmpty(image: MetadataImage): void {
  const topic = liveTopics(image).find(({ name }) => !COORDINATOR_TOPICS.has(name));
  const [queue] = image.queues.keys();
  if (topic !== undefined || queue !== undefined)
    throw new ApiError(
      Errors.TOPIC_ALREADY_EXISTS,
      `the cluster is not empty: it has ${topic ? `topic ${topic.name}` : `queue ${queue}`}; a standby needs a new cluster`,
    );
}

function takeStep(plan: ChangePlan, step: StandbyStep, context: DecisionContext): void {
  const { topic: wanted } = step;
  if (wanted !== undefined && COORDINATOR_TOPICS.has(wanted.name))
    throw invalid(`the name ${wanted.name} belongs to the brokers`);
  if (step.topicId === '' && wanted !== undefined) {
    // A follower often starts with the nodes, so voters count before they have registered.
    const nodeCount = countPlaces(plan.image, context.voters);
    const replicationFactor = Math.min(wanted.replicationFactor, nodeCount);
    createClosedTopic(plan, { ...wanted, replicationFactor }, context);
    return;
  }
  const topic = plan.image.topics.get(step.topicId as TopicId);
  if (!topic?.restore?.isRunning)
    throw invalid(`the standby has no closed topic of id ${step.topicId.slice(0, 22)}`);
  if (wanted === undefined) orThrow(plan.add([{ type: 'remove-topic', topicId: topic.topicId }]));
  else updateTopic(plan, topic, wanted, context);
}

function updateTopic(
  plan: ChangePlan,
  topic: TopicImage,
  wanted: BeginRestoreRequest,
  context: DecisionContext,
): void {
  const { topicId } = topic;
  const { name, source, partitionCount: totalCount } = wanted;
  const { configs, origins, firstEpoch } = closedTopicOf(wanted);
  const current = (): TopicImage => plan.image.topics.get(topicId)!;
  if (name !== topic.name) {
    orThrow(checkNewName(plan.image, name, context.config));
    const formerNames = [...(topic.formerNames ?? []), topic.name].filter((each) => each !== name);
    orThrow(plan.add([{ type: 'rename-topic', topicId, name, formerNames, namedFrom: [] }]));
  }
  if (totalCount !== topic.partitions.length)
    orThrow(createPartitions(plan, [{ name, totalCount }], context)[0]!.error);
  orThrow(plan.add(restoredGrowths(plan.image, current(), wanted.growths)));

  const changed = Object.entries(configs).filter(([key, text]) => topic.configs.get(key) !== text);
  const unset = [...topic.configs.keys()].filter((key) => !Object.hasOwn(configs, key));
  if (changed.length + unset.length > 0 || name !== topic.name) {
    const change = { name, set: Object.fromEntries(changed), unset };
    orThrow(alterTopicConfigs(plan, [change], context.configRules, { isRestored: true })[0]!.error);
    plan.addWithoutLimit(recognizeKind(plan.image, current()));
  }

  // A recovery of the original's quorum skips as many leader epochs as a restore does.
  const raised = current().partitions.flatMap((partition, index) => {
    if (partition.leaderEpoch >= firstEpoch) return [];
    return { ...renewPartition(topicId, index, partition), leaderEpoch: firstEpoch };
  });
  orThrow(
    plan.add([...raised, { type: 'topic-restore', topicId, source, isRunning: true, origins }]),
  );
}

const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);
