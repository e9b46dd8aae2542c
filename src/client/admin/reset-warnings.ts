import type { Warning } from '../../base/model/client-warnings.ts';
import { COPY_CUTOVER, COPY_SOURCE, parseCutover, sourcesAmong } from '../../base/model/cutover.ts';
import type { Admin } from '../api/admin.ts';
import type { ResetOffset } from '../api/admin-groups.ts';
import { BRIEFLY, orNothing } from './briefly.ts';

/**
 * Warns of a group's reset in both a store and its copy. It is no refusal, as such a reset is right
 * for members that subscribe to the copy alone.
 */
export async function groupResetWarnings(
  admin: Admin,
  groupId: string,
  offsets: readonly ResetOffset[],
): Promise<Warning[]> {
  const reset = Map.groupBy(offsets, ({ topic }) => topic);
  if (reset.size < 2) return [];
  const topics = (await orNothing(admin.describeTopics([...reset.keys()], BRIEFLY))) ?? [];
  const stores = topics.filter(({ keyIndex }) => keyIndex === 'events').map(({ name }) => name);
  if (stores.length < 2) return [];
  const keys = [COPY_SOURCE, COPY_CUTOVER];
  const settings = (await orNothing(admin.describeConfigs(stores, { ...BRIEFLY, keys }))) ?? [];
  return settings.flatMap(({ name, entries }): Warning | [] => {
    const [sourceId, cutover] = keys.map((key) => entries.find((one) => one.name === key)?.value);
    const source = sourcesAmong(topics, sourceId)[0]?.name;
    const ends = parseCutover(cutover)?.ends;
    const isAfterCopied =
      ends && reset.get(name)!.every(({ partition, offset }) => offset >= ends[partition]!);
    if (!source || isAfterCopied) return [];
    return `${name} is a copy of ${source}, so group ${groupId} gets the copied events twice if it subscribes to both; in that case, run after the reset: varve group delete-offsets ${groupId} --topic ${name}`;
  });
}
