import { MAX_TOPIC_NAME_LENGTH } from '../../../base/model/ids.ts';
import { type Refusal, refuse, withFacts } from '../../../base/model/refusal.ts';

/** Checks a topic name with Kafka's rules (`Topic.validate`). Null if it is valid. */
export function checkTopicName(name: string): Refusal | null {
  if (name === '') return invalid('a topic name cannot be empty');
  if (name.length > MAX_TOPIC_NAME_LENGTH) {
    return invalid(
      `a topic name has ${name.length} characters, at most ${MAX_TOPIC_NAME_LENGTH} are allowed`,
    );
  }
  if (name === '.' || name === '..') return invalid(`a topic cannot be named "${name}"`);
  if (!/^[a-zA-Z0-9._-]+$/.test(name)) {
    return invalid(
      `topic name ${JSON.stringify(name)} has characters other than a-z, A-Z, 0-9, ".", "_" and "-"`,
    );
  }
  return null;
}

const invalid = (detail: string): Refusal =>
  withFacts(refuse('INVALID_TOPIC_EXCEPTION', detail), 'invalid-topic-name');
