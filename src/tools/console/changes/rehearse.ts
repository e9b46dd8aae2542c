import { lossIn } from '../../../base/model/confirmation.ts';
import { isEndOfRehearsal } from '../../../base/model/rehearsal.ts';
import type { Client } from '../../../client/api/client.ts';
import { type Change, type Means, warningsOf } from './change.ts';
import type { Plan } from './confirmations.ts';

/**
 * Plans a change, and carries it out with a client whose calls the nodes only check. So it fails as
 * the confirmation would. If the nodes name a loss, the plan shows it and confirms it.
 *
 * @param open gives undefined if the nodes cannot rehearse
 */
export async function rehearsedPlan(
  change: Change,
  input: unknown,
  means: Means,
  open: () => Promise<Client | undefined>,
): Promise<Plan> {
  const plan = await change(input, means);
  await using client = await open();
  if (client === undefined) return plan;
  const rehearse = async (force: boolean): Promise<void> => {
    try {
      const copy = await change(input, {
        client,
        admin: client.admin(),
        polling: means.polling,
        asking: means.asking,
        scanTransactions: (admin) => means.scanTransactions(admin),
      });
      await copy.apply(force);
    } catch (error) {
      if (!isEndOfRehearsal(error)) throw error;
    }
  };
  try {
    await rehearse(false);
    return plan;
  } catch (error) {
    const text = lossIn(error);
    if (text === undefined) throw error;
    await rehearse(true);
    const { warnings = [], ...typed } = warningsOf([{ text, deletes: true }], 'confirm');
    return {
      ...typed,
      ...plan,
      warnings: [...(plan.warnings ?? []), ...warnings],
      apply: () => plan.apply(true),
    };
  }
}
