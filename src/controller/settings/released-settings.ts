import { hasNoEffect } from '../../log/inert-settings.ts';
import { topicTierSettings } from '../../log/tier-settings.ts';
import { topicLogSettings } from '../../log/topic-config.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { checkFeature } from '../../metadata/require-feature.ts';
import {
  COMPACTION_LEVEL,
  COMPRESSION_LEVEL,
  DEDUPLICATION_LEVEL,
  DEPLOYS_LEVEL,
  KAFKA_SETTINGS_LEVEL,
  LIFE_CYCLE_LEVEL,
  REPAIR_LEVEL,
  TIERS_LEVEL,
} from '../../model/features.ts';
import type { Refusal } from '../../model/refusal.ts';
import { tierRateSettings } from '../../replication/dynamic-settings.ts';
import { repairSettings } from '../repair/repair-config.ts';

const KEYS_OF_LEVEL_6 = [
  topicLogSettings.deletionProtection.key,
  topicLogSettings.hasDeadLetters.key,
  topicLogSettings.retentionIgnoredQueues.key,
  topicLogSettings.allowedWrites.key,
  topicLogSettings.copySource.key,
  topicLogSettings.copySourceEnd.key,
  topicLogSettings.isIncompleteCopy.key,
];

const KEYS_OF_LEVEL_8 = [topicLogSettings.witnessWaitMs, ...Object.values(repairSettings)].map(
  ({ key }) => key,
);

/**
 * Refuses settings that older nodes of the cluster would misread. Nodes below metadata.version 4
 * would delete the old segments of a compacted topic. Nodes below 5 end at a value that they cannot
 * parse.
 *
 * @param configs as they would be stored, by the keys of topics or of brokers
 */
export function checkOlderNodes(
  configs: ReadonlyMap<string, string | null>,
  image: MetadataImage,
): Refusal | null {
  for (const [key, value] of configs) {
    if (value === null) continue;
    const refusal = checkFeature(
      image,
      levelOf(key, value),
      `${key}: this value needs`,
      'INVALID_CONFIG',
    );
    if (refusal !== null) return refusal;
  }
  return null;
}

function levelOf(key: string, value: string): number {
  if (KEYS_OF_LEVEL_8.includes(key)) return REPAIR_LEVEL;
  if (key === topicLogSettings.copyCutover.key) return DEPLOYS_LEVEL;
  if (key === topicLogSettings.deduplicationWindowMs.key) return DEDUPLICATION_LEVEL;
  if (key === topicLogSettings.isCompressionActive.key) return COMPRESSION_LEVEL;
  if (KEYS_OF_LEVEL_6.includes(key)) return LIFE_CYCLE_LEVEL;
  if (key === topicTierSettings.isTiered.key && value === 'true') return TIERS_LEVEL;
  if (Object.values(tierRateSettings).some((each) => each.key === key)) return TIERS_LEVEL;
  if (needsLevel5(key, value)) return KAFKA_SETTINGS_LEVEL;
  return key === 'cleanup.policy' && value.includes('compact') ? COMPACTION_LEVEL : 0;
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
      return (
        hasNoEffect(key, value) || Object.values(topicTierSettings).some((each) => each.key === key)
      );
  }
}
