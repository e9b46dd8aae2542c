import { demandConfirmation } from '../../../base/model/confirmation.ts';
import { partitionName } from '../../../base/model/ids.ts';
import { errorOf, refuse } from '../../../base/model/refusal.ts';
import type { ReassignmentRequest } from '../../controller/partitions/reassign-partitions.ts';
import { isActive, sortedBrokers, topicByName } from '../../metadata/image.ts';
import type { Context } from '../broker-services.ts';
import { askReports } from '../replicas/ask-reports.ts';
import { risksOfMoves } from '../replicas/move-risks.ts';
import { isConfirmed } from './kept-records.ts';
import { awaitedLosses, heldLosses } from './only-copies.ts';

/**
 * Judges the moves that the controller would begin. Kafka's tools cannot confirm, so they are
 * refused only what cannot fit at all.
 *
 * @throws ApiError POLICY_VIOLATION
 */
export async function checkMoves(
  context: Context,
  request: ReassignmentRequest,
  force: boolean | 'as by Kafka' | undefined,
): Promise<void> {
  const { controller, caller, metadata } = context;
  if (force !== 'as by Kafka' && isConfirmed(context, force)) return;
  // Taking a move back only frees room.
  const partitions = request.partitions.filter(({ replicas }) => replicas.length > 0);
  if (partitions.length + request.topics.length + request.drained.length === 0) return;
  const planned = await controller.reassignPartitions({ ...request, partitions }, true, caller);
  const moves = planned.filter(({ error }) => error === undefined);
  const targets = new Map(moves.map((move) => [partitionName(move), move.replicas]));
  const copies = moves.some(({ topic, partition, replicas }) => {
    const known = topicByName(metadata.image, topic)?.partitions[partition]?.replicas;
    return replicas.some((node) => !known?.includes(node));
  });
  const asked = copies ? sortedBrokers(metadata.image).filter(isActive) : [];
  const [reports, awaited] = await Promise.all([
    askReports(
      context,
      asked.map(({ nodeId }) => nodeId),
    ),
    awaitedLosses(
      context,
      ({ name }, partition, nodeId) =>
        targets.get(partitionName({ topic: name, partition }))?.includes(nodeId) === false,
    ),
  ]);
  const risks = copies ? risksOfMoves(metadata.image, targets, reports) : [];
  if (force === 'as by Kafka') {
    const fatal = risks.find(({ cannotFit }) => cannotFit);
    if (fatal !== undefined) throw errorOf(refuse('POLICY_VIOLATION', fatal.text));
    return;
  }
  const held = heldLosses(context, request.drained);
  demandConfirmation([...held, ...awaited, ...risks.map(({ text }) => text)]);
}
