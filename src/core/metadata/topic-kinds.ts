import {
  DEAD_LETTERS_SETTING,
  keyedKind,
  kindDefaults,
  type TopicKind,
} from '../../base/model/topic-kinds.ts';
import type { MetadataImage, TopicImage } from './image.ts';
import { queueOfDeadLetters } from './queue-index.ts';
import { hasDeadLetters, queueOfRedriveTopic } from './queues.ts';

/**
 * Recognizes the kind of a topic from a backup or from below level 7, where the defaults are
 * stored as settings. Storing that kind changes no value in force.
 */
export function inferKind(image: MetadataImage, topic: TopicImage): TopicKind | undefined {
  const { name, configs } = topic;
  const keyed = keyedKind(configs.get('key.index'));
  if (keyed !== undefined) return keyed;
  const fits = (kind: TopicKind): boolean =>
    [...kindDefaults(kind).keys()].every((key) => key === DEAD_LETTERS_SETTING || configs.has(key));
  if (queueOfRedriveTopic(name) !== undefined) return fits('redrive') ? 'redrive' : undefined;
  const kind = (['dead-letters', 'adopted-dead-letters'] as const).find(fits);
  if (kind === undefined || hasDeadLetters(topic)) return kind;
  // Level 5 has no mark of dead letters.
  return queueOfDeadLetters(image, name) ? kind : undefined;
}
