import { hasNoEffect } from '../../log/inert-settings.ts';
import {
  canCompact,
  hasKafkaSettings,
  hasLifeCycle,
  type MetadataImage,
} from '../../metadata/image.ts';
import { type Refusal, refuse } from '../../model/refusal.ts';

/**
 * Refuses settings that older nodes of the cluster would misread. Nodes below metadata.version 4 would
 * delete the old segments of a compacted topic. Nodes below 5 end at a value that they cannot parse.
 *
 * @param configs as they would be stored, by the keys of topics or of brokers
 */
export function checkOlderNodes(
  configs: ReadonlyMap<string, string | null>,
  image: MetadataImage,
): Refusal | null {
  for (const [key, value] of configs) {
    if (value === null) continue;
    if (key === 'cleanup.policy' && value.includes('compact') && !canCompact(image)) {
      return tooEarly(`${key}: compaction needs metadata.version 4`);
    }
    if (key === 'deletion.protection' && !hasLifeCycle(image)) {
      return tooEarly(`${key} needs metadata.version 6`);
    }
    if (!hasKafkaSettings(image) && needsLevel5(key, value)) {
      return tooEarly(`${key}: this value needs metadata.version 5`);
    }
  }
  return null;
}

function needsLevel5(key: string, value: string): boolean {
  switch (key) {
    case 'cleanup.policy':
      return value === '';
    case 'max.message.bytes':
    case 'message.max.bytes':
      return value === '0';
    case 'segment.index.bytes':
    case 'log.index.size.max.bytes':
      return Number(value) < 1024 || Number(value) > 256 * 1024 ** 2;
    case 'key.index':
    case 'access.mode':
    case 'reassignment.throttled.rate':
    case 'follower.replication.throttled.rate':
      return true;
    default:
      return hasNoEffect(key, value);
  }
}

const tooEarly = (problem: string): Refusal =>
  refuse('INVALID_CONFIG', `${problem}; update all nodes, then run "varve cluster upgrade"`);
