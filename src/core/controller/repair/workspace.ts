import type { NodeId, TopicPartition } from '../../../base/model/ids.ts';
import type { PartitionImage, TopicImage } from '../../metadata/image.ts';
import { targetOf } from '../../metadata/partition-health.ts';
import { marksOf, type PartitionMarks } from '../../metadata/repair-state.ts';
import type { Planning } from '../../placement/balance.ts';
import type { Layout, Partition } from '../../placement/layout.ts';
import { idsWithoutBucket, needsBucket } from './bucket-users.ts';
import { type AutomaticMove, brokersOf, type Situation, servedBytes } from './situation.ts';

/** A partition of the metadata, with its twin in a layout. */
export interface Entry {
  readonly topic: TopicImage;
  readonly index: number;
  readonly state: PartitionImage;
  readonly marks: PartitionMarks;
  readonly isServed: boolean;
  readonly placed: Partition;
}

/** The whole cluster as a layout, in which moves are tried. */
export interface Workspace {
  readonly layout: Layout;
  readonly entries: readonly Entry[];
}

export function* workspaceOf(situation: Situation): Planning<Workspace> {
  const { image, evidence } = situation;
  const layout = brokersOf(situation);
  const withoutBucket = idsWithoutBucket(situation.evidence?.reports).map((id) =>
    layout.broker(id),
  );
  const entries: Entry[] = [];
  for (const topic of image.topics.values()) {
    const own = layout.addTopic();
    if (needsBucket(image, topic)) own.barred = withoutBucket;
    for (const [index, state] of topic.partitions.entries()) {
      const bytes = servedBytes(situation, topic, index);
      const placed = layout.addPartition(own, targetOf(state), bytes);
      for (const node of state.replicas) {
        // A disk that is being refilled looks emptier than it will be, like the target of a move.
        const isNew = state.adding.includes(node);
        if (!isNew && (state.isr.includes(node) || !evidence?.reports.has(node))) continue;
        const copied = evidence?.reports.get(node)?.of(topic.topicId, index)?.bytes ?? 0;
        layout.broker(node).machine.incomingBytes += Math.max(0, placed.bytes - copied);
        // Nobody can say how much is still to come.
        if (isNew && bytes === undefined && Number.isFinite(layout.broker(node).roomBytes))
          layout.broker(node).takes = false;
      }
      const marks = marksOf(topic, index);
      entries.push({ topic, index, state, marks, isServed: bytes !== undefined, placed });
      yield;
    }
  }
  return { layout, entries };
}

export const nameOf = ({ topic, index }: Pick<Entry, 'topic' | 'index'>): TopicPartition => ({
  topic: topic.name,
  partition: index,
});

export const moveOf = ({ topic, index, state, placed }: Entry): AutomaticMove => ({
  topicId: topic.topicId,
  index,
  partitionEpoch: state.partitionEpoch,
  target: placed.ids as NodeId[],
});

/** Automation copies only from a leader that serves, and never moves the only replica. */
export const mayMove = ({ isServed, marks, placed }: Entry): boolean =>
  isServed && marks.heldFor.length === 0 && placed.replicas.length > 1;
