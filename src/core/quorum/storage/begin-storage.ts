import type { Configuration } from '../../raft/configuration.ts';
import type { RaftStorage } from './raft-storage.ts';

/**
 * Begins the log of an empty node. The members are durable when this resolves: `RaftStorage.begin`
 * alone stores them only with the first write, so this adds an empty one. May be called again after
 * a crash, as long as nothing else has happened in the log.
 *
 * @param initial the members the cluster was formed with; `null` on a node that joins
 */
export async function beginStorage(
  storage: RaftStorage,
  initial: Configuration | null,
): Promise<void> {
  await storage.begin(initial);
  await storage.write({ hardState: null, truncateFrom: null, entries: [], snapshot: null });
}
