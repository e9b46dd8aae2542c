import { lossOfAwaitedReplicas, lossOfHeldReplicas } from '../../../base/model/confirmation.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { absentWitnesses } from '../../controller/partitions/give-up-witnesses.ts';
import type { MetadataImage, TopicImage } from '../../metadata/image.ts';
import { allowsUncleanElection, minInSyncOf } from '../../metadata/topic-safety.ts';
import type { Context } from '../broker-services.ts';
import { askReports } from '../replicas/ask-reports.ts';
import { onCluster, onTopic } from './rights.ts';

// Names the replicas that a change gives up, and that may have the only copy of acknowledged records.

/** Draining or replacing a broker gives up its held replicas. */
export const heldLosses = ({ metadata }: Context, nodeIds: readonly NodeId[]): string[] =>
  nodeIds.flatMap((nodeId) => {
    const held = [...metadata.image.topics.values()].flatMap(({ name, marks = [] }) =>
      [...marks].flatMap(([partition, { heldFor }]) =>
        heldFor.includes(nodeId) ? { topic: name, partition } : [],
      ),
    );
    return held.length > 0 ? lossOfHeldReplicas(held, nodeId) : [];
  });

/** Whether a change lets a partition go on without its replica on that node. */
type GivesUp = (topic: TopicImage, partition: number, nodeId: NodeId) => boolean;

/** The witnesses for which leaders wait after a crash. A leader that does not tell counts as waiting. */
export async function awaitedLosses(
  context: Context,
  givesUp: GivesUp,
  topics: readonly TopicImage[] = [...context.metadata.image.topics.values()],
): Promise<string[]> {
  const { metadata, access, caller } = context;
  const { image } = metadata;
  const suspects = topics.flatMap((topic) =>
    topic.partitions.flatMap((state, partition) =>
      (state.isr.length === 1 ? absentWitnesses(image, state) : [])
        .filter((nodeId) => givesUp(topic, partition, nodeId))
        .map((nodeId) => ({ topic, partition, nodeId, leader: state.leader! })),
    ),
  );
  const reports = await askReports(
    context,
    suspects.map(({ leader }) => leader),
  );
  const waits = suspects.filter(
    ({ topic, partition, leader }) =>
      reports.get(leader)?.of(topic.topicId, partition)?.isWaiting ?? true,
  );
  const isShown = ({ name, deletion }: TopicImage): boolean =>
    access.shows(caller, {
      ...onTopic('Describe', deletion?.name ?? name),
      or: onCluster('Describe'),
    });
  return Array.from(
    Map.groupBy(waits, ({ nodeId }) => nodeId),
    ([nodeId, alike]) =>
      lossOfAwaitedReplicas(
        alike.flatMap(({ topic, partition }) =>
          isShown(topic) ? { topic: topic.name, partition } : [],
        ),
        nodeId,
      ),
  );
}

/** For settings: with one replica in sync, or with unclean elections, no leader waits. */
export const settingsGiveUp =
  ({ before, after }: { readonly before: MetadataImage; readonly after: MetadataImage }): GivesUp =>
  ({ topicId }, partition) => {
    const waitsIn = (image: MetadataImage): boolean => {
      const topic = image.topics.get(topicId);
      const state = topic?.partitions[partition];
      if (topic === undefined || state === undefined) return false;
      return minInSyncOf(image, topic, state) > 1 && !allowsUncleanElection(image, topic);
    };
    return waitsIn(before) && !waitsIn(after);
  };
