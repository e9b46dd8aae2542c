import { snapshotTableOf } from '../../base/model/snapshot-table.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { redriveTopicOf } from '../metadata/queues.ts';

const SNAPSHOTS = snapshotTableOf('');

type Queues = MetadataImage['queues'];

/** Each read of a topic looks here. */
const indexes = new WeakMap<Queues, Map<string, string[]>>();

/**
 * The topics whose content Varve copies into this one: the store of a snapshot table, and the topics
 * of the queues whose dead letters it has. Also theirs, and so on.
 */
export function originsOf(queues: Queues, topic: string): readonly string[] {
  const index = indexes.get(queues) ?? indexOf(queues);
  if (!index.has(topic) && !topic.endsWith(SNAPSHOTS)) return [];
  const found = new Set([topic]);
  for (const copy of found) {
    for (const origin of index.get(copy) ?? []) found.add(origin);
    if (copy.endsWith(SNAPSHOTS)) found.add(copy.slice(0, -SNAPSHOTS.length));
  }
  return [...found].slice(1);
}

function indexOf(queues: Queues): Map<string, string[]> {
  const index = new Map<string, string[]>();
  for (const { name, topics, deadLetters } of queues.values())
    for (const copy of [deadLetters, redriveTopicOf(name)])
      index.set(copy, [...(index.get(copy) ?? []), ...topics]);
  indexes.set(queues, index);
  return index;
}
