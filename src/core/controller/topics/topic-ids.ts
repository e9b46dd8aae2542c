import type { Random } from '../../../base/env/ports.ts';
import { randomId } from '../../../base/env/random-id.ts';
import { assert } from '../../../base/model/assert.ts';
import { type TopicId, topicId } from '../../../base/model/ids.ts';
import type { MetadataImage } from '../../metadata/image.ts';

/** Kafka reserves these for "no topic" and for its metadata (`Uuid.RESERVED`). */
const reserved: ReadonlySet<string> = new Set(['AAAAAAAAAAAAAAAAAAAAAA', 'AAAAAAAAAAAAAAAAAAAAAQ']);
/** One id in 64 begins with a dash. This many in a row do not happen. */
const MAX_DRAWS = 64;

/**
 * Draws a random 128-bit id for a new topic. It differs from all ids that the cluster has or had.
 * It does not begin with a dash, so that it works on a command line (as Kafka's `Uuid.randomUuid`).
 */
export function drawTopicId(random: Random, image: MetadataImage): TopicId {
  for (let draw = 0; draw < MAX_DRAWS; draw++) {
    const text = randomId(random);
    if (text.startsWith('-') || reserved.has(text)) continue;
    const id = topicId(text);
    if (!image.topics.has(id) && !image.removedTopics.has(id)) return id;
  }
  assert(false, 'random bytes are random');
}
