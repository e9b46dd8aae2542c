export const DEDUPLICATION_WINDOW = 'deduplication.window.ms';

type Configs = ReadonlyMap<string, string>;

/**
 * The settings that a deduplication window implies, and why. Every node derives settings from this
 * table, so a change needs a new metadata version.
 */
export const DEDUPLICATION_NEEDS: readonly { key: string; value: string; reason: string }[] = [
  { key: 'key.index', value: 'lookup', reason: 'that index finds the ids' },
  {
    key: 'message.timestamp.type',
    value: 'LogAppendTime',
    reason: 'the age of an id must not depend on its client',
  },
  {
    key: 'unclean.leader.election.enable',
    value: 'false',
    reason: 'such a leader may lack a record whose duplicate was dropped',
  },
];

/** 0 if the topic has none. */
export const deduplicationWindowOf = (configs: Configs): number =>
  Number(configs.get(DEDUPLICATION_WINDOW)) || 0;

/** Like the defaults of a topic's kind, these are not stored. They go when the window goes. */
export const deduplicationDefaults = (configs: Configs): Configs =>
  new Map(
    deduplicationWindowOf(configs) > 0
      ? DEDUPLICATION_NEEDS.map(({ key, value }) => [key, value])
      : [],
  );

/** An id is stored in its record, so a shorter default of the cluster must not delete that. */
export const retentionCovering = (windowMs: number, retentionMs: number): number =>
  retentionMs >= 0 && retentionMs < windowMs ? windowMs : retentionMs;
