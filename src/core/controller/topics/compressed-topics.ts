import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { COMPRESSION_ACTIVE, COMPRESSION_TYPE } from '../../../base/model/topic-compression.ts';

/** Whether a `compression.type` that is set now takes effect. */
export const activatesCompression = (type: string | null | undefined): boolean =>
  (type ?? 'producer') !== 'producer';

/**
 * Adds the `compression.active` that follows from a user's settings. Null removes a setting.
 *
 * @param isReplacement the request has to repeat the settings that it leaves alone
 */
export function withCompressionMark(
  current: ReadonlyMap<string, string>,
  wanted: ReadonlyMap<string, string | null>,
  isReplacement = false,
): ReadonlyMap<string, string | null> | Refusal {
  const type = wanted.get(COMPRESSION_TYPE);
  const wasActive = current.get(COMPRESSION_ACTIVE) === 'true';
  const isKept = type === undefined || (isReplacement && type === current.get(COMPRESSION_TYPE));
  const isActive = isKept ? wasActive : activatesCompression(type);
  // Tools send back all that they have read, so only an attempt to change the mark is refused.
  const given = wanted.get(COMPRESSION_ACTIVE) ?? `${isActive}`;
  if (given !== `${isActive}` && given !== `${wasActive}`) return READ_ONLY_MARK;
  const marked = new Map(wanted);
  if (isActive || current.has(COMPRESSION_ACTIVE))
    marked.set(COMPRESSION_ACTIVE, isActive ? 'true' : null);
  else marked.delete(COMPRESSION_ACTIVE);
  return marked;
}

/** The same for a new topic, which has no mark to remove. */
export const withInitialCompressionMark = (
  configs: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> | Refusal =>
  withCompressionMark(new Map(), configs) as ReadonlyMap<string, string> | Refusal;

export const READ_ONLY_MARK: Refusal = refuse(
  'INVALID_CONFIG',
  `${COMPRESSION_ACTIVE} is read-only; set or unset ${COMPRESSION_TYPE}`,
);
