import { CLUSTER_NAME, type Operation, type Right } from '../../../base/model/acl.ts';
import { closesStore } from '../../../base/model/cutover.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { checkedRight, needsExactName } from '../../access/decision.ts';
import { liveTopic, type MetadataImage, topicByName } from '../../metadata/image.ts';

/** A right that a use case needs. */
export interface Need extends Right {
  /** Another right that does as well. */
  readonly or?: Right;
  /** The operation on any one resource of the kind does. */
  readonly isOnAny?: true;
  /**
   * Stands for the resource in a refusal, if the caller has not named it and must not learn its
   * name.
   */
  readonly shownAs?: string;
  /** Ends a refusal, if there is another way out than a grant. */
  readonly advice?: string;
  /** Exempts a call from `standbyRefusal`, as the promotion or the operator needs it. */
  readonly isAllowedOnStandby?: boolean;
}

/** A function gives rights on what the request names only by way of the metadata. */
export type Needs = readonly (Need | ((image: MetadataImage) => readonly Need[]))[];

export const onTopic = (operation: Operation, name: string): Right => ({
  operation,
  resource: 'topic',
  name,
});

export const onGroup = (operation: Operation, name: string): Right => ({
  operation,
  resource: 'group',
  name,
});

export const onTransactionalId = (operation: Operation, name: string): Right => ({
  operation,
  resource: 'transactional-id',
  name,
});

export const onCluster = (operation: Operation): Right => ({
  operation,
  resource: 'cluster',
  name: CLUSTER_NAME,
});

/**
 * Create on the cluster counts for every topic, as in Kafka, but for those that brokers create
 * themselves.
 */
export function toCreate(topic: string): Need {
  const right = onTopic('Create', topic);
  return needsExactName(right) || checkedRight(right) !== right
    ? right
    : { ...right, or: onCluster('Create') };
}

/** An unknown id needs no right: the use case answers that there is no such topic. */
export const onTopicWithId =
  (operation: Operation, topicId: TopicId) =>
  (image: MetadataImage): Need[] => {
    const name = liveTopic(image, topicId)?.name;
    return name === undefined
      ? []
      : [{ ...onTopic(operation, name), shownAs: `the topic with id ${topicId}` }];
  };

/** Whoever gets the jobs of a queue, or says where its dead letters go, reads its topics. */
export const onTopicsOfQueue =
  (queue: string) =>
  (image: MetadataImage): Need[] =>
    (image.queues.get(queue)?.topics ?? []).map((topic) => {
      const known = topicByName(image, topic);
      if (known && !closesStore(known.configs.get('allowed.writes'))) return onTopic('Read', topic);
      const advice = `queue ${queue} needs it until its jobs there are finished, and an operator runs: varve queue alter ${queue} --remove-topic ${topic}`;
      return { ...onTopic('Read', topic), advice };
    });

/** The broker creates, sets up and writes this topic on behalf of whoever names it. */
export const onDeadLetters = (topic: string): Need[] => [
  toCreate(topic),
  onTopic('Write', topic),
  onTopic('AlterConfigs', topic),
];
