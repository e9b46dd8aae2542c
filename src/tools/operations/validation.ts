import { lossIn } from '../../base/model/confirmation.ts';
import { type Impact, impactOfLoss } from './impact.ts';

export interface Validated<T> {
  readonly preview: T;
  /** What the cluster wants confirmed. */
  readonly losses: readonly Impact[];
  /** For the change itself. It confirms nothing if the validation has found no loss. */
  readonly force: boolean;
}

/** Lets the cluster validate a change, and learns what it would lose. */
export async function validated<T>(
  validate: (force: boolean) => Promise<T>,
): Promise<Validated<T>> {
  try {
    return { preview: await validate(false), losses: [], force: false };
  } catch (error) {
    const loss = lossIn(error);
    if (loss === undefined) throw error;
    return { preview: await validate(true), losses: [impactOfLoss(loss)], force: true };
  }
}
