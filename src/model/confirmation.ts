import { UNCONFIRMED } from './errors.ts';
import { partitionName, type TopicPartition } from './ids.ts';
import { nameList } from './name-list.ts';
import type { Refusal } from './refusal.ts';

const HOW = '. To do it anyway, pass `force: true` (--yes)';

/** Refuses a change that would lose something as a side effect, until its caller confirms it. */
export const unconfirmed = (loss: string): Refusal => ({ error: UNCONFIRMED, detail: loss + HOW });

export const lossOfHeldReplicas = (partitions: readonly TopicPartition[], nodeId: number): string =>
  `this gives up the held replica of ${nameList(partitions.map(partitionName))} on node ${nodeId}, which may have the only copy of acknowledged records, and no cancel takes that back. If you need them, copy its files first`;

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
  return `${message}`.replace(HOW, '').replace(/^(topic|\w+ at) \S+: /, '');
}
