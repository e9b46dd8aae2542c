import type { Client } from '../../client/api/client.ts';
import { isEndOfRehearsal } from '../../model/rehearsal.ts';
import type { Change, Means } from './change.ts';

/**
 * Carries out a change with a client whose calls the nodes only check. So it fails as the
 * confirmation would. It closes that client.
 */
export async function rehearse(
  change: Change,
  input: unknown,
  means: Means,
  client: Client | undefined,
): Promise<void> {
  if (client === undefined) return;
  try {
    const plan = await change(input, {
      client,
      admin: client.admin(),
      polling: means.polling,
      asking: means.asking,
      scanTransactions: (admin) => means.scanTransactions(admin),
    });
    await plan.apply();
  } catch (error) {
    if (!isEndOfRehearsal(error)) throw error;
  } finally {
    await client.close();
  }
}
