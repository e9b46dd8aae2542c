import { type NodeId, partitionName } from '../../../base/model/ids.ts';
import { nodesText } from '../../../base/model/problems.ts';
import { sizeText } from '../../../base/model/quantities.ts';
import { idsWithoutBucket, needsBucket } from '../../controller/repair/bucket-users.ts';
import { type Report, ROOM_SHARE, roomOn } from '../../controller/repair/situation.ts';
import { type MetadataImage, sortedBrokers } from '../../metadata/image.ts';
import { targetOf } from '../../metadata/partition-health.ts';
import { Layout } from '../../placement/layout.ts';

// Applies the checks of automatic moves to those that somebody asks for. Pure.

/** Copies of up to this share of the free space fit also on a disk that is fuller than it should be. */
const SLIGHT_SHARE = 0.01;

export interface MoveRisk {
  readonly text: string;
  /** The copies are larger than the free space. */
  readonly cannotFit?: boolean;
}

/**
 * @param targets the replicas after the moves, by the names of the partitions
 * @param reports a broker without one is not judged
 */
export function risksOfMoves(
  image: MetadataImage,
  targets: ReadonlyMap<string, readonly NodeId[]>,
  reports: ReadonlyMap<NodeId, Report>,
): MoveRisk[] {
  const layout = new Layout(sortedBrokers(image));
  const [takers, tieredTakers] = [new Set<NodeId>(), new Set<NodeId>()];
  for (const topic of image.topics.values()) {
    const isTiered = needsBucket(image, topic);
    for (const [partition, state] of topic.partitions.entries()) {
      const target =
        targets.get(partitionName({ topic: topic.name, partition })) ?? targetOf(state);
      const bytesOn = (node: NodeId) => reports.get(node)?.of(topic.topicId, partition)?.bytes ?? 0;
      for (const node of target.filter((each) => !state.isr.includes(each))) {
        const bytes = Math.max(...state.replicas.map(bytesOn));
        layout.broker(node).machine.incomingBytes += Math.max(0, bytes - bytesOn(node));
        if (state.replicas.includes(node)) continue;
        if (bytes > 0) takers.add(node);
        if (isTiered) tieredTakers.add(node);
      }
    }
  }
  const risks: MoveRisk[] = [];
  for (const node of takers) {
    const { disk = {} } = reports.get(node) ?? {};
    const { freeBytes = Number.POSITIVE_INFINITY } = disk;
    const { incomingBytes } = layout.broker(node).machine;
    if (incomingBytes <= Math.max(roomOn(disk), SLIGHT_SHARE * freeBytes)) continue;
    risks.push({
      text: `the machine of node ${node} would have to copy ${sizeText(incomingBytes)}, and its disk has ${sizeText(Math.max(0, freeBytes))} free. That fills it beyond ${100 * ROOM_SHARE}%, and a full disk refuses writes and purges deleted topics. Add a node, or make room first`,
      cannotFit: incomingBytes > freeBytes,
    });
  }
  const blind = idsWithoutBucket(reports).filter((node) => tieredTakers.has(node));
  if (blind.length > 0)
    risks.push({
      text: `replicas of a tiered topic would move to ${nodesText(blind)}, which cannot use the bucket, and so cannot serve the old records. First fix what "varve tier status" names`,
    });
  return risks;
}
