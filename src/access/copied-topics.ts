import type { MetadataImage } from '../metadata/image.ts';
import { redriveTopicOf } from '../metadata/queues.ts';

type Queues = MetadataImage['queues'];

/** Each read of a topic looks here. */
const indexes = new WeakMap<Queues, Map<string, string[]>>();

/** The topics whose records queues copy into this one, also by way of other dead letters. */
export function originsOf(queues: Queues, topic: string): readonly string[] {
  const index = indexes.get(queues) ?? indexOf(queues);
  if (!index.has(topic)) return [];
  const origins = new Set(index.get(topic));
  for (const origin of origins) for (const next of index.get(origin) ?? []) origins.add(next);
  return [...origins];
}

function indexOf(queues: Queues): Map<string, string[]> {
  const index = new Map<string, string[]>();
  for (const { name, topics, deadLetters } of queues.values())
    for (const copy of [deadLetters, redriveTopicOf(name)])
      index.set(copy, [...(index.get(copy) ?? []), ...topics]);
  indexes.set(queues, index);
  return index;
}
