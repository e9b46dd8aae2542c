import { STALE } from '../../client/health/observed.ts';
import type { Admin } from '../../client/main.ts';
import type { CommandContext } from '../command-context.ts';

/** For commands that print metadata as they are. */
export async function tellIfStale(admin: Admin, { errors, signal }: CommandContext): Promise<void> {
  const { controllerId } = await admin.describeCluster({ signal, confirmed: true });
  if (controllerId < 0) errors.tell(`warning: ${STALE}; see varve cluster health\n`);
}
