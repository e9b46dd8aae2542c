import { ApiError, Errors } from '../../../base/model/errors.ts';
import { StoreError } from '../../../base/object-store/store.ts';
import type {
  AdoptBucketRequest,
  AdoptBucketResponse,
  DescribeTiersRequest,
  DescribeTiersResponse,
  TieredReplica,
  VerifyTierRequest,
  VerifyTierResponse,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import { onCluster, onTopic } from '../../../core/broker/use-cases/rights.ts';
import { type TopicImage, topicByName, topicsByName } from '../../../core/metadata/image.ts';
import { hasRemoteRecords, isTiered, pointerOf } from '../../../core/metadata/tiers.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { FeatureContext, FeatureUseCases } from '../../feature-services.ts';
import { NO_URL } from '../bucket.ts';

/** The reasons name the bucket, and quote its responses. */
const HIDDEN = 'the bucket has a problem, which only those see who may describe the cluster';

export interface TierUseCases {
  describeTiers(request: DescribeTiersRequest): DescribeTiersResponse;
  verifyTier(request: VerifyTierRequest): Promise<VerifyTierResponse>;
  adoptBucket(request: AdoptBucketRequest): Promise<AdoptBucketResponse>;
}

export const tierUseCases: FeatureUseCases<TierUseCases> = {
  describeTiers: {
    isSync: true,
    needs: () => [],
    run(context, request) {
      const { replicas, tiers, remoteStore, access, caller } = context;
      const { image } = replicas;
      const seesAll = access.shows(caller, onCluster('Describe'));
      const shown = (problem: string): string => (seesAll ? problem : HIDDEN);
      const topics: TopicImage[] =
        request.topics.length === 0
          ? topicsByName(image)
          : [...new Set(request.topics)].flatMap((name) => topicByName(image, name) ?? []);
      const problem = tiers.problem ?? tiers.ruleAccess.problem;
      return {
        hasUrl: remoteStore !== undefined,
        url: (seesAll && remoteStore?.location) || '',
        problem: problem === undefined ? '' : shown(problem),
        purgedTopics: seesAll ? image.tiers.purged.size : 0,
        replicas: topics
          .filter((topic) => isTiered(topic) || hasRemoteRecords(image, topic.topicId))
          .filter(({ name }) => access.shows(caller, onTopic('Describe', name)))
          .flatMap(({ name, partitions }) =>
            partitions.flatMap((_, index) => replicas.partition(name, index) ?? []),
          )
          .map((partition) => describeReplica(context, partition, shown)),
      };
    },
  },
  verifyTier: {
    needs: ({ topic }) => [onCluster('Describe'), onTopic('Read', topic)],
    async run(context, { topic: name, partition, ...range }) {
      const { image } = context.replicas;
      const topic = topicByName(image, name);
      if (topic?.partitions[partition] === undefined)
        throw new ApiError(
          Errors.UNKNOWN_TOPIC_OR_PARTITION,
          `the topic has no partition ${partition}`,
        );
      const { topicId } = topic;
      const pointer = pointerOf(image, topicId, partition);
      if (!pointer?.root) return { bytes: 0, damaged: [], keyIds: [], neededKeyIds: [] };
      return await withBucket(context, () =>
        context.tiers.verify({ topicId, partition }, pointer, range),
      );
    },
  },
  adoptBucket: {
    needs: () => [onCluster('Alter')],
    changes: ({ force }) => [{ force }],
    async run(context, { force }) {
      return { adopted: await withBucket(context, () => context.tiers.ownership.adopt(force)) };
    },
  },
};

function describeReplica(
  { tiers }: FeatureContext,
  partition: Partition,
  shown: (problem: string) => string,
): TieredReplica {
  const { logStartOffset, localStartOffset, sizeInBytes } = partition.log;
  const pointer = partition.tierPointer();
  const replica = tiers.replicaOf(partition);
  return {
    ...partition.topicPartition,
    isLeader: partition.isLed,
    logStartOffset,
    evictedTo: Math.max(localStartOffset, pointer?.evictedTo ?? 0),
    uploadedTo: Math.max(logStartOffset, pointer?.endOffset ?? 0),
    localBytes: sizeInBytes,
    remoteBytes: partition.remoteBytes,
    backlogBytes: replica?.leader?.backlogBytes ?? 0,
    erasureSinceMs: pointer?.erasureSinceMs ?? 0,
    problems: replica?.problems.map(shown) ?? [],
  };
}

async function withBucket<T>({ remoteStore }: FeatureContext, work: () => Promise<T>): Promise<T> {
  if (remoteStore === undefined) throw new ApiError(Errors.INVALID_CONFIG, NO_URL);
  try {
    return await work();
  } catch (error) {
    throw error instanceof StoreError
      ? new ApiError(Errors.KAFKA_STORAGE_ERROR, error.message)
      : error;
  }
}
