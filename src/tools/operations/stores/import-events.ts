import { COPY_SOURCE } from '../../../base/model/cutover.ts';
import { checkTarget, createTarget, Filling, firstOffsetAbove, type Target } from './filling.ts';
import { findTopic, openStore, type StoreDeps } from './store.ts';

const ID = 'import';

export interface ImportOptions {
  /** The highest version that the events had before. */
  readonly above: number;
  readonly snapshots: boolean;
}

/**
 * Makes the store, or finds how far an earlier import has come. The caller adds all appends from
 * the first one on, as partition 0 of the source, with their events numbered from 0.
 */
export async function beginImport(
  deps: StoreDeps,
  target: Target,
  { above, snapshots }: ImportOptions,
): Promise<Filling> {
  const { client, signal, warn } = deps;
  const { name } = target;
  const exists = (await findTopic(deps, name)) !== undefined;
  const store = await (exists ? openStore(deps, name) : createTarget(deps, target, ID));
  checkTarget(store, target, ID);
  const { partitionCount, replicationFactor, configs } = store.topic;
  if (!configs[COPY_SOURCE] && (target.configs ?? target.replicationFactor) !== undefined)
    warn(`${name} exists, and keeps its own settings`);
  const firstOffset = firstOffsetAbove(above);
  const filling = new Filling(store, { id: ID, partitionCount: 1, firstOffset, mayDiffer: true });
  await filling.resume();
  if (snapshots)
    await client
      .admin()
      .createEventStore(name, { partitionCount, replicationFactor, snapshots, signal });
  return filling;
}
