import { partsOf } from './error-parts.ts';
import { type ProtocolError, UNCONFIRMED } from './errors.ts';
import { partitionName, type TopicPartition } from './ids.ts';
import { nameList } from './name-list.ts';
import { errorOf, type Refusal } from './refusal.ts';

/** Refuses a change that would lose something as a side effect, until its caller confirms it. */
export const unconfirmed = (loss: string): Refusal => ({ error: UNCONFIRMED, detail: loss });

/** The refusal itself names only the loss, as a command or the console asks in its own way. */
export const withHowToConfirm = ({ reason }: ProtocolError, text: string): string =>
  reason === UNCONFIRMED.reason ? `${text}. To do it anyway, pass \`force: true\` (--yes)` : text;

export const lossOfHeldReplicas = (partitions: readonly TopicPartition[], nodeId: number): string =>
  `this gives up the held replica of ${nameList(partitions.map(partitionName))} on node ${nodeId}, which may have the only copy of acknowledged records, and no cancel takes that back. If you need them, copy its files first`;

/** @param partitions those that the reader may see */
export const lossOfAwaitedReplicas = (
  partitions: readonly TopicPartition[],
  nodeId: number,
): string =>
  `this can give up the replica of ${nameList(partitions.map(partitionName)) || 'a topic'} on node ${nodeId}, for which the leader waits after a crash. It may have the only copy of acknowledged records, which are then lost for good. If you can, start node ${nodeId} first`;

export const lossOfHold = (hold: { readonly queue: string; readonly topic: string }): string =>
  `queue ${hold.queue} loses the last user who may work on ${hold.topic}, so retention may delete its unfinished jobs there`;

export const lossOfHolding = (queue: string): string =>
  `retention will delete the records of ${queue} before their jobs are finished`;

/** Neither a reader nor a restore can always tell afterwards that offsets were used again. */
export const UNCLEAN_LOSS =
  'The acknowledged records that it lacks are lost for good, and new records take their offsets. Groups and projections that have read the lost ones may skip the new ones, also after a restore, until you reset them. Transactions may be torn or hang: stop their producers first, and run "varve transaction list" afterwards';

/** @throws ApiError POLICY_VIOLATION if there is a loss */
export function demandConfirmation(losses: readonly string[]): void {
  if (losses.length > 0) throw errorOf(unconfirmed(losses.join('. Also, ')));
}

/** One confirmation covers all losses, so one refusal names them. Any other refusal comes first. */
export function alsoLosing(loss: string, other: Refusal | undefined): Refusal {
  if (other === undefined) return unconfirmed(loss);
  return other.error === UNCONFIRMED
    ? { ...other, detail: `${loss}. Also, ${other.detail}` }
    : other;
}

/** What would be lost, if an error is such a refusal. */
export function lossIn(error: unknown): string | undefined {
  const { reason, message } = Object(error);
  if (reason !== UNCONFIRMED.reason) return undefined;
  return partsOf(error)?.detail ?? `${message}`;
}
