import { CorruptError } from '../../codec/reader.ts';

/**
 * The 16 bytes of a field `topic_id`, or none. `DescribeTopics` tells ids as text, so callers pass
 * that, too.
 *
 * @throws CorruptError
 */
export function topicIdIn(field: Uint8Array): Uint8Array {
  if (field.length === 0 || field.length === 16) return field;
  const text = field.length === 22 ? String.fromCharCode(...field) : '';
  if (/^[\w-]+$/.test(text)) return Buffer.from(text, 'base64url');
  throw new CorruptError(
    `the ${field.length} bytes of topic_id are not an id; give the 22 characters from DescribeTopics, their 16 bytes, or nothing`,
  );
}
