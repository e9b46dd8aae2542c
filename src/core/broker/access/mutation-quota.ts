import type { Caller } from '../../../base/model/caller.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import type { AccessControl } from './access-control.ts';

/** Counts the partitions that one request creates or deletes (KIP-599). */
export interface MutationQuota {
  /**
   * Charges an item before it runs, so that requests at the same time see it. Refuses it while
   * there is a debt.
   */
  take(partitions: number): Refusal | undefined;
  /**
   * Corrects the charge to the partitions that the request has really changed: none if it fails.
   */
  settle<Result>(request: Promise<Result>, changed: (result: Result) => number): Promise<Result>;
}

/** A new queue brings a topic for dead letters, and one for their return. */
export const TOPICS_OF_A_QUEUE = 2;

const KEY = 'controller_mutation_rate';

export function mutationQuota(
  { access, caller }: { readonly access: AccessControl; readonly caller: Caller },
  validateOnly: boolean,
): MutationQuota {
  let taken = 0;
  return {
    take(partitions) {
      if (validateOnly || caller.isRehearsal) return undefined;
      const waitMs = access.charge(caller, KEY, 0);
      if (waitMs > 0)
        return refuse(
          'THROTTLING_QUOTA_EXCEEDED',
          `${caller.principal} is over its ${KEY}; try again in ${waitMs} ms`,
        );
      taken += partitions;
      access.charge(caller, KEY, partitions);
      return undefined;
    },
    async settle(request, changed) {
      let partitions = 0;
      try {
        const result = await request;
        partitions = changed(result);
        return result;
      } finally {
        if (taken > 0) access.charge(caller, KEY, partitions - taken);
      }
    },
  };
}
