import { isTable, type MetadataImage, topicByName } from './image.ts';
import type { QueueImage } from './queues.ts';

/** The tables of a queue that filters by headers, so a key's newer record may not become a job. */
export const filteredTables = (
  image: MetadataImage,
  queue: Pick<QueueImage, 'filter' | 'topics'> | undefined,
): string[] =>
  (queue?.filter?.headers.length ? queue.topics : []).filter((name) => {
    const topic = topicByName(image, name);
    return topic !== undefined && isTable(topic);
  });
