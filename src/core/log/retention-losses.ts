import { sizeText, spanText } from '../../base/model/quantities.ts';
import type { TopicLogConfig } from './topic-config.ts';

/** Which records the settings of a topic keep. A limit that does not apply is infinite. */
export interface Kept {
  readonly keptMs: number;
  readonly keptBytes: number;
  readonly ignoredQueues: readonly string[];
  readonly isCompacted: boolean;
  readonly replacedMs: number;
}

const NO_LIMIT = Number.POSITIVE_INFINITY;

export function keptBy(
  config: Pick<
    TopicLogConfig,
    | 'cleanupPolicy'
    | 'retentionMs'
    | 'retentionBytes'
    | 'minCompactionLagMs'
    | 'retentionIgnoredQueues'
  >,
): Kept {
  const deletes = config.cleanupPolicy.includes('delete');
  const limit = (value: number): number =>
    deletes && value >= 0 && value < Number.MAX_SAFE_INTEGER ? value : NO_LIMIT;
  return {
    keptMs: limit(config.retentionMs),
    keptBytes: limit(config.retentionBytes),
    ignoredQueues: config.retentionIgnoredQueues ?? [],
    isCompacted: config.cleanupPolicy.includes('compact'),
    replacedMs: config.minCompactionLagMs,
  };
}

/** How a change keeps fewer records, as the predicate of a sentence about topics, if it does. */
export function retentionLoss(was: Kept, is: Kept): string | undefined {
  const ignored = is.ignoredQueues.filter(
    (queue) => !was.ignoredQueues.includes(queue) && !was.ignoredQueues.includes('*'),
  );
  const losses = [
    is.keptMs < was.keptMs &&
      `will keep records for ${spanText(is.keptMs)} instead of ${was.keptMs === NO_LIMIT ? 'for ever' : spanText(was.keptMs)}`,
    is.keptBytes < was.keptBytes &&
      `will keep ${sizeText(is.keptBytes)} of each partition instead of ${was.keptBytes === NO_LIMIT ? 'any size' : sizeText(was.keptBytes)}`,
    is.isCompacted &&
      !was.isCompacted &&
      'will keep only the newest record of each key, and refuse records without a key (if it has got more partitions in Kafka or below metadata.version 9, the keys that have moved keep their old values, which no tombstone deletes)',
    is.isCompacted &&
      was.isCompacted &&
      is.replacedMs < was.replacedMs &&
      `will keep replaced records for ${spanText(is.replacedMs)} instead of ${spanText(was.replacedMs)}`,
    ignored.length > 0 &&
      `will let retention delete the unfinished jobs of ${ignored.includes('*') ? 'any queue' : `queue ${ignored.join(', ')}`}`,
  ];
  return losses.filter(Boolean).join(', and ') || undefined;
}
