import { ApiError } from '../../../base/model/errors.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import { repairRecord } from '../../metadata/repair.ts';
import { marksOf } from '../../metadata/repair-state.ts';
import { isCordoned } from '../brokers/cordon.ts';
import { giveUpNode } from '../brokers/node-replacement.ts';
import { withoutVote } from '../brokers/replace-broker.ts';
import type { ChangePlan } from '../change-plan.ts';
import type { Controller } from '../controller.ts';
import { move } from '../partitions/reassign-partitions.ts';
import type { QuorumAdmin } from '../quorum-admin.ts';
import { emptyDiskNeeds } from './empty-disks.ts';
import type { AutomaticMove, Situation, Step } from './situation.ts';
import { voteNeeds } from './votes.ts';

export interface StepContext {
  readonly controller: Controller;
  readonly quorum: QuorumAdmin;
  /** The situation as it is now, with the evidence of the decision. */
  situationIn(image: MetadataImage): Situation;
}

/**
 * Carries out a step. It was decided a moment ago, so it is checked again in the write that commits
 * it, and dropped if it no longer holds.
 *
 * @throws ApiError if it is refused, or this node no longer leads
 */
export async function takeStep(step: Step, reason: string, context: StepContext): Promise<void> {
  const { controller, quorum, situationIn } = context;
  const isOn = (image: MetadataImage): boolean => situationIn(image).repairMode !== 'off';
  const holds = (image: MetadataImage, needsOf: typeof voteNeeds): boolean =>
    isOn(image) && needsOf(situationIn(image)).some((need) => isSame(need.step, step));
  switch (step.kind) {
    case 'replace': {
      const { nodeId, directoryId } = step.applicant;
      return await giveUpNode(controller, quorum, nodeId, {
        directoryId,
        holdsIn: (image) => holds(image, emptyDiskNeeds),
      });
    }
    case 'owe-vote':
    case 'settle-vote': {
      const owedVote = 'heirId' in step ? { fromId: step.fromId, heirId: step.heirId } : undefined;
      const decide = (plan: ChangePlan): void => {
        if (!holds(plan.image, voteNeeds)) return;
        plan.addWithoutLimit([repairRecord(plan.image, { owedVote })]);
        // A replacement that comes after all must not get the vote, too.
        if (owedVote) plan.addWithoutLimit(withoutVote(plan.image, plan.position, owedVote.fromId));
      };
      return await controller.plan(false, decide, reason);
    }
    case 'remove-voter':
    case 'promote': {
      const { nodeId: id, directoryId } = step.member;
      // An operator's change of the voters, which cancels the debt, waits for this one.
      return await quorum.whileChangingVoters(async () => {
        if (!holds(controller.image, voteNeeds)) return;
        await (step.kind === 'promote'
          ? quorum.promote({ id, directoryId })
          : quorum.removeMember({ id, directoryId }));
      });
    }
    default: {
      const decide = (plan: ChangePlan): Refusal | undefined =>
        isOn(plan.image) ? step.moves.flatMap((each) => begin(plan, each) ?? [])[0] : undefined;
      const refusal = await controller.plan(false, decide, reason);
      if (refusal !== undefined) throw new ApiError(refusal.error, refusal.detail);
    }
  }
}

function begin(
  plan: ChangePlan,
  { topicId, index, partitionEpoch, target }: AutomaticMove,
): Refusal | null {
  const { image } = plan;
  const topic = image.topics.get(topicId);
  const partition = topic?.partitions[index];
  if (topic === undefined || partition?.partitionEpoch !== partitionEpoch) return null;
  const isTaken = target.every(
    (node) =>
      partition.replicas.includes(node) ||
      (isActive(image.brokers.get(node)) && !isCordoned(image, node)),
  );
  if (!isTaken || marksOf(topic, index).heldFor.length > 0) return null;
  return move(plan, topic, index, target, { isAutomatic: true });
}

/** Members and applicants have fields that change all the time. */
const isSame = (a: Step | undefined, b: Step): boolean => keyOf(a) === keyOf(b);

const keyOf = (step: Step | undefined): string | undefined =>
  JSON.stringify(step, [
    'kind',
    'fromId',
    'heirId',
    'member',
    'applicant',
    'nodeId',
    'directoryId',
  ]);
