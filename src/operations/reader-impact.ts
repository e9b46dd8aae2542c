import { BRIEFLY, orNothing } from '../client/admin/briefly.ts';
import type { Admin } from '../client/api/admin.ts';
import type { ResetOffset } from '../client/api/admin-groups.ts';
import type { QueueSettings } from '../client/api/admin-queues.ts';
import type { CallOptions } from '../client/api/calls.ts';
import { COPY_CUTOVER, COPY_SOURCE, parseCutover } from '../model/cutover.ts';
import type { Impact } from './impact.ts';

/** Names the queues and groups that still need stores which look obsolete, as they were copied. */
export async function unfinishedReaderImpacts(
  admin: Admin,
  stores: readonly string[],
  queues: readonly QueueSettings[],
  call: CallOptions,
): Promise<Impact[]> {
  if (stores.length === 0) return [];
  const texts = new Set<string>();
  const copies = await copiesAmong(admin, stores, call);
  // A store in the middle of a chain is the only link between those before and after it.
  const checkChain = (reader: string, topics: readonly string[]): void => {
    for (const { name, sources } of copies)
      for (const source of sources.filter((each) => topics.includes(each)))
        if (!(topics.includes(name) && stores.includes(source)))
          texts.add(
            `${reader} has a place in ${source}, and may repeat or miss events in later copies without ${name}; let it finish both, and delete ${source} first`,
          );
  };
  for (const { name, topics } of queues) {
    checkChain(`queue ${name}`, topics);
    if (!topics.some((topic) => stores.includes(topic))) continue;
    for (const { topic, waiting, running, retrying } of (await admin.describeQueue(name, call))
      .partitions)
      if (stores.includes(topic) && waiting + running + retrying > 0)
        texts.add(
          `queue ${name} has unfinished jobs in ${topic}, which it will not get from a copy`,
        );
  }
  for (const { groupId } of (await admin.listGroups(call)).groups) {
    // A projection rebuilds from the copy.
    if (groupId.endsWith('.projection')) continue;
    const { partitions } = await admin.describeGroup(groupId, call);
    checkChain(
      `group ${groupId}`,
      partitions.map(({ topic }) => topic),
    );
    for (const { topic, lag } of partitions)
      if (stores.includes(topic) && lag > 0)
        texts.add(
          `group ${groupId} has not finished ${topic}, so it will repeat or miss events in a copy`,
        );
  }
  return Array.from(texts, (text) => ({ text, deletes: true }));
}

/** Only a warning, as such a reset is right for members that subscribe to the copy alone. */
export async function groupResetImpacts(
  admin: Admin,
  groupId: string,
  offsets: readonly Pick<ResetOffset, 'topic' | 'partition' | 'offset'>[],
): Promise<Impact[]> {
  const reset = Map.groupBy(offsets, ({ topic }) => topic);
  if (reset.size < 2) return [];
  const copies = (await orNothing(copiesAmong(admin, [...reset.keys()], BRIEFLY))) ?? [];
  return copies.flatMap(({ name, sources, ends }) => {
    const source = sources.find((each) => reset.has(each));
    const isAfterCopied =
      ends && reset.get(name)!.every(({ partition, offset }) => offset >= ends[partition]!);
    if (source === undefined || isAfterCopied) return [];
    const text = `${name} is a copy of ${source}, so group ${groupId} gets the copied events twice if it subscribes to both; in that case, run after the reset: varve group delete-offsets ${groupId} --topic ${name}`;
    return { text, deletes: false };
  });
}

interface Copy {
  readonly name: string;
  /** Its source, the source of that, and so on, up to the first that is deleted. */
  readonly sources: readonly string[];
  /** By partition, where the copied events end. Undefined while the copy runs. */
  readonly ends: readonly number[] | undefined;
}

async function copiesAmong(
  admin: Admin,
  topics: readonly string[],
  call: CallOptions,
): Promise<Copy[]> {
  const linksOf = async (names: readonly string[]) =>
    (await admin.describeConfigs(names, { ...call, keys: [COPY_SOURCE, COPY_CUTOVER] })).flatMap(
      ({ name, entries }) => {
        const setting = (key: string) => entries.find((entry) => entry.name === key)?.value;
        const sourceId = setting(COPY_SOURCE);
        return sourceId ? { name, sourceId, ends: parseCutover(setting(COPY_CUTOVER))?.ends } : [];
      },
    );
  const links = await linksOf(topics);
  if (links.length === 0) return [];
  const listed = await admin.listTopics(call);
  const nameOf = (id?: string) => listed.find(({ topicId }) => topicId === id)?.name;
  const copies: Copy[] = [];
  for (const { name, sourceId, ends } of links) {
    const sources: string[] = [];
    for (let next = nameOf(sourceId); next && !sources.includes(next); ) {
      sources.push(next);
      next = nameOf((await linksOf([next]))[0]?.sourceId);
    }
    copies.push({ name, sources, ends });
  }
  return copies;
}
