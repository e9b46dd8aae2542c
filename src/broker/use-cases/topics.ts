import type {
  ChangedTopic,
  DeletedTopic,
  NewPartitions,
  TopicChoice,
} from '../../controller/topics/change-topics.ts';
import type { CreatedTopic, NewTopic } from '../../controller/topics/create-topics.ts';
import {
  isInternalTopic,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
  topicByName,
  topicsByName,
} from '../../metadata/image.ts';
import { isMoving, type ReplicaStates, replicaStates } from '../../metadata/partition-health.ts';
import { minInSyncOf } from '../../metadata/topic-safety.ts';
import type { TopicId } from '../../model/ids.ts';
import { refuse } from '../../model/refusal.ts';
import { onCluster, onTopic } from './rights.ts';
import type { UseCaseTable } from './use-case.ts';

export type PartitionView = PartitionImage;

/** A topic as it was when the use case ran. */
export interface TopicView {
  readonly name: string;
  readonly topicId: TopicId;
  readonly isInternal: boolean;
  /** By partition index. */
  readonly partitions: readonly PartitionView[];
  /** Computed on demand: most answers do without it, and a topic may have thousands of partitions. */
  healthOf(partition: PartitionView): ReplicaStates & { readonly minInSync: number };
}

export interface TopicUseCases {
  /** Sorted by name. */
  listTopics(): TopicView[];
  /** The topics that have a partition whose replicas are being moved. */
  listMovingTopics(): TopicView[];
  findTopic(name: string): TopicView | undefined;
  findTopicById(topicId: TopicId): TopicView | undefined;
  createTopics(topics: readonly NewTopic[], validateOnly: boolean): Promise<CreatedTopic[]>;
  deleteTopics(choices: readonly TopicChoice[]): Promise<DeletedTopic[]>;
  createPartitions(
    topics: readonly NewPartitions[],
    validateOnly: boolean,
  ): Promise<ChangedTopic[]>;
}

export const topicUseCases: UseCaseTable<TopicUseCases> = {
  listTopics: {
    isSync: true,
    needs: () => [],
    shows: ({ name }) => onTopic('Describe', name),
    run: ({ replicas: { image } }) => topicsByName(image).map((topic) => viewOf(image, topic)),
  },
  listMovingTopics: {
    isSync: true,
    needs: () => [onCluster('Describe')],
    run: ({ replicas: { image } }) =>
      [...image.topics.values()]
        .filter(({ partitions }) => partitions.some(isMoving))
        .map((topic) => viewOf(image, topic)),
  },
  findTopic: {
    isSync: true,
    needs: (name) => [onTopic('Describe', name)],
    run({ replicas: { image } }, name) {
      const topic = topicByName(image, name);
      return topic && viewOf(image, topic);
    },
  },
  findTopicById: {
    isSync: true,
    needs: (topicId) => [{ operation: 'Describe', topicId }],
    run({ replicas: { image } }, topicId) {
      const topic = image.topics.get(topicId);
      return topic && viewOf(image, topic);
    },
  },
  createTopics: {
    needs: (topics) => topics.map(({ name }) => onTopic('Create', name)),
    run: ({ controller, caller }, topics, validateOnly) =>
      controller.createTopics(topics, validateOnly, caller),
  },
  deleteTopics: {
    needs: (choices) =>
      choices.map((choice) =>
        'name' in choice
          ? onTopic('Delete', choice.name)
          : { operation: 'Delete', topicId: choice.topicId },
      ),
    async run({ config, controller, caller }, choices) {
      if (config.deleteTopicEnabled) return await controller.deleteTopics(choices, caller);
      const error = refuse(
        'TOPIC_DELETION_DISABLED',
        'delete.topic.enable is false on this broker',
      );
      return choices.map((choice) => ({ name: '', ...choice, error }));
    },
  },
  createPartitions: {
    needs: (topics) => topics.map(({ name }) => onTopic('Alter', name)),
    run: ({ controller, caller }, topics, validateOnly) =>
      controller.createPartitions(topics, validateOnly, caller),
  },
};

const viewOf = (image: MetadataImage, topic: TopicImage): TopicView => ({
  name: topic.name,
  topicId: topic.topicId,
  isInternal: isInternalTopic(topic.name),
  partitions: topic.partitions,
  healthOf: (partition) => ({
    ...replicaStates(image, partition),
    minInSync: minInSyncOf(image, topic, partition),
  }),
});
