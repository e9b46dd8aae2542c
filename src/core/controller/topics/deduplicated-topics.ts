import {
  DEDUPLICATION_NEEDS,
  DEDUPLICATION_WINDOW,
  deduplicationWindowOf,
  retentionCovering,
} from '../../../base/model/deduplication.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { hasReservedPrefix } from '../../metadata/image.ts';
import type { WantedConfigs } from '../settings/config-changes.ts';
import { hasVersions } from './keyed-topics.ts';

/** Why a topic's own settings would not go with its deduplication window; null if they do. */
export function checkDeduplication(
  name: string,
  own: ReadonlyMap<string, string>,
  wanted: WantedConfigs = new Map(),
): Refusal | null {
  const configs = new Map(own);
  for (const [key, value] of wanted) {
    if (value === null) configs.delete(key);
    else configs.set(key, value);
  }
  const windowMs = deduplicationWindowOf(configs);
  if (windowMs === 0) return null;
  const invalid = (problem: string): Refusal =>
    refuse('INVALID_CONFIG', `a topic with ${DEDUPLICATION_WINDOW}=${windowMs} ${problem}`);
  if (hasReservedPrefix(name)) return invalid('cannot be an internal one');
  if (hasVersions(configs))
    return invalid('cannot be an event store or a table; those take ids without this setting');
  for (const { key, value, reason } of DEDUPLICATION_NEEDS)
    if ((configs.get(key) ?? value) !== value) return invalid(`needs ${key}=${value}: ${reason}`);
  if (configs.get('cleanup.policy')?.includes('compact'))
    return invalid('needs cleanup.policy=delete: compaction would remove ids with their records');
  const retentionMs = Number(configs.get('retention.ms') ?? -1);
  return retentionCovering(windowMs, retentionMs) === retentionMs
    ? null
    : invalid(
        `needs retention.ms=${windowMs} or more, not ${retentionMs}: an id is deleted with its record`,
      );
}
