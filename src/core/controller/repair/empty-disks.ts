import type { NodeId, TopicPartition } from '../../../base/model/ids.ts';
import type { Action } from '../../../base/model/problems.ts';
import { sizeText, spanText } from '../../../base/model/quantities.ts';
import { type BrokerImage, isActive } from '../../metadata/image.ts';
import { marksOf } from '../../metadata/repair-state.ts';
import { type Applicant, type Need, type Situation, servedBytes } from './situation.ts';

/** For each id under which another data directory waits: its replacement, or what stands in the way. */
export const emptyDiskNeeds = (situation: Situation): Need[] =>
  [...Map.groupBy(situation.applicants, ({ nodeId }) => nodeId)].map(([nodeId, applicants]) => ({
    nodeIds: [nodeId],
    ...needOf(situation, nodeId, applicants),
  }));

function needOf(situation: Situation, id: NodeId, [applicant, twin]: readonly Applicant[]): Need {
  const broker = situation.image.brokers.get(id);
  const isRejected = applicant!.disk !== 'empty';
  const waits = isRejected
    ? `node ${id} runs with an old data directory, which the cluster rejects`
    : `node ${id} waits with an empty data directory`;
  const mount = (ifLost: string): Action => ({
    kind: 'mount',
    nodeIds: [id],
    otherwise: `if that is lost, ${ifLost}`,
  });
  const byHand = mount(`run "varve broker replace ${id}"`);
  const isInService = broker !== undefined && broker.state !== 'fenced';
  const isHeardOf = situation.members.some((each) => each.nodeId === id && each.isHeardOf);
  if (twin !== undefined || (isInService && isHeardOf))
    return {
      cause: `${waits}, and another process has the same id`,
      nextStep: 'stop one of them, or give it a node id of its own',
    };
  if (isRejected)
    return {
      cause: waits,
      nextStep: mount(
        'restart it with an empty one, and keep the old one until the node is in sync',
      ),
    };
  if (isInService)
    return {
      cause: `${waits}, and its last session has not ended yet`,
      nextStep: mount('check again in a moment'),
    };
  if (broker === undefined)
    return {
      cause: `${waits}, and the metadata quorum has a member with that id`,
      nextStep: mount(`run "varve quorum remove-voter ${id}"`),
    };
  const step = { kind: 'replace', applicant: applicant! } as const;
  // The controller has changed within a replacement, or a command has failed within one.
  if (broker.lostAs !== undefined) return { cause: waits, nextStep: byHand, step };
  const { unserved, held, bytes, hasThinOnes } = replicasOf(situation, broker);
  if (unserved.length > 0)
    return {
      cause: `${waits}, and no other node serves these, so its old one may have the only records`,
      nextStep: mount('first do what health advises for those partitions'),
      partitions: unserved,
    };
  if (held.length > 0)
    return {
      cause: `${waits}, and its old one may have records of these that their leaders lack`,
      nextStep: byHand,
      partitions: held,
    };
  const { freeBytes, directoryId } = applicant!;
  if (freeBytes > 0 && bytes > freeBytes)
    return {
      cause: `${waits} that has ${sizeText(freeBytes)} free beyond its reserve, and its replicas take ${sizeText(bytes)}`,
      nextStep: mount(
        `give it a larger disk, or move its replicas away with "varve broker drain ${id}"`,
      ),
    };
  const isInPlace = (situation.evidence?.directories.get(id) ?? directoryId) === directoryId;
  if ((isInPlace && !hasThinOnes) || situation.standings.get(id) === 'gone')
    return { cause: waits, nextStep: byHand, step };
  const doubt = isInPlace
    ? 'some of its partitions have only one other copy in sync'
    : `it is not at ${broker.peerAddress}, where the node was`;
  const later =
    situation.repairMode === 'off'
      ? ''
      : `, so it refills only when it has been away for ${spanText(situation.repairDelayMs)}`;
  return { cause: `${waits}; ${doubt}${later}`, nextStep: byHand };
}

function replicasOf(situation: Situation, { nodeId }: BrokerImage) {
  const { topics, brokers } = situation.image;
  const unserved: TopicPartition[] = [];
  const held: TopicPartition[] = [];
  let [bytes, hasThinOnes] = [0, false];
  for (const topic of topics.values()) {
    for (const [index, { replicas, isr }] of topic.partitions.entries()) {
      if (!replicas.includes(nodeId)) continue;
      const served = servedBytes(situation, topic, index);
      if (served === undefined) unserved.push({ topic: topic.name, partition: index });
      if (marksOf(topic, index).heldFor.includes(nodeId))
        held.push({ topic: topic.name, partition: index });
      bytes += served ?? 0;
      hasThinOnes ||= isr.filter((node) => isActive(brokers.get(node))).length < 2;
    }
  }
  return { unserved, held, bytes, hasThinOnes };
}
