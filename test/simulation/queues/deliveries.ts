import { AcknowledgeType } from '../../../src/base/rpc/generated/varve/v1/queue.codec.ts';
import type { Delivery, QueueHistory, QueueRules, SeenRecord, Steering } from './queue-history.ts';

// What the checkers ask of deliveries.

const { accept, retry, reject, release } = AcknowledgeType;

export type Checker = (history: QueueHistory) => Iterable<string>;

/** The deliveries of each job before any redrive. Redriven copies cannot be told apart. */
export const firstLives = ({ deliveries }: QueueHistory): Map<string, Delivery[]> =>
  Map.groupBy(
    deliveries.filter((each) => !each.isRedriven),
    idOf,
  );

/** A release is confirmed without a save. */
export const isStored = ({ confirmed, outcome }: Delivery): boolean =>
  confirmed !== undefined && outcome?.type !== release;

/** Whether its outcome finishes the job, once that is stored. */
export const isLast = ({ outcome, attempt }: Delivery, { attempts }: QueueRules): boolean =>
  outcome?.type === accept ||
  outcome?.type === reject ||
  (outcome?.type === retry && !outcome.crashed && attempt >= attempts);

/** Only a suspect that runs without other suspects dies of a lost worker. */
export const mayDieWithWorker = (delivery: Delivery, { attempts }: QueueRules): boolean =>
  (delivery.hasLostWorker === true || delivery.outcome?.crashed === true) &&
  delivery.maxSuspects === 1 &&
  delivery.attempt >= Math.max(3, attempts);

export const mayBeFatal = (delivery: Delivery, rules: QueueRules): boolean =>
  mayDieWithWorker(delivery, rules) ||
  (isLast(delivery, rules) && delivery.outcome!.type !== accept);

/** Whether an attempt may have failed with this error. */
export const explains = ({ outcome, hasLostWorker }: Delivery, error: string): boolean =>
  outcome?.error === error || (hasLostWorker === true && tellsOfLostWorker(error));

export const tellsOfLostWorker = (error: string): boolean =>
  /^(the (connection .* has ended|worker was silent|share consumer was closed)|its lock has expired)/.test(
    error,
  );

/** Whether a call has changed the job, or may have. */
export const reaches = (
  { partition, offsets, all }: Steering,
  job: Pick<SeenRecord, 'partition' | 'offset'>,
): boolean => partition === job.partition && (all || offsets.includes(job.offset));

/** Names one load of a partition. The lock ids of each count on from a random number. */
export const tenureOf = ({ lockId }: Delivery): number => Math.floor(lockId / 2 ** 20);

/**
 * A producer stores a record twice if retention has deleted the first one before the repeat comes.
 * Those are two jobs.
 */
export const idOf = ({
  value,
  partition,
  offset,
}: Pick<SeenRecord, 'value' | 'partition' | 'offset'>): string =>
  `${value} (${partition}/${offset})`;

export const nameOf = (delivery: Delivery): string =>
  `${idOf(delivery)} in attempt ${delivery.attempt} at ${delivery.host}`;
