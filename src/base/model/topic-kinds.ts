/** What Varve uses a topic for. The metadata store the index, so add new ones at the end. */
export const TOPIC_KINDS = [
  'events',
  'table',
  'dead-letters',
  'adopted-dead-letters',
  'redrive',
] as const;
export type TopicKind = (typeof TOPIC_KINDS)[number];

/** Kafka's setting for topics of dead letters. It outlives their queue, and a backup keeps it. */
export const DEAD_LETTERS_SETTING = 'errors.deadletterqueue.group.enable';

/** With it, an event store or a table records who has written each record. */
export const PRINCIPAL_SETTING = 'principal.header';

/**
 * A client repeats an append for less long than this, and the record with its id must still be
 * there.
 */
export const MIN_COMPACTION_LAG_MS = 600_000;

type Configs = ReadonlyMap<string, string>;

const FOR_EVER = { 'retention.ms': '-1', 'retention.bytes': '-1' };
const MARK = { [DEAD_LETTERS_SETTING]: 'true' };
const KEYED = {
  durability: 'durable',
  'unclean.leader.election.enable': 'false',
  'message.timestamp.type': 'LogAppendTime',
  'min.compaction.lag.ms': `${MIN_COMPACTION_LAG_MS}`,
  'max.compaction.lag.ms': '86400000',
};
const JOB_COPIES = {
  'cleanup.policy': 'delete',
  durability: 'durable',
  // A dead letter is not compressed, and has more headers than its record.
  'max.message.bytes': `${8 * 1024 * 1024}`,
};

/** Every node derives settings from this table, so a change needs a new metadata version. */
const DEFAULTS: Record<TopicKind, Record<string, string>> = {
  events: { ...KEYED, 'cleanup.policy': 'delete', ...FOR_EVER },
  table: { ...KEYED, 'cleanup.policy': 'compact' },
  'dead-letters': { ...JOB_COPIES, ...FOR_EVER, ...MARK },
  // The user has created it, and may rely on the cluster's defaults, such as a larger message size.
  'adopted-dead-letters': { ...FOR_EVER, ...MARK },
  redrive: { ...JOB_COPIES, ...MARK },
};

/** These override the cluster's defaults, and yield to the topic's own settings. */
export const kindDefaults = (kind: TopicKind | undefined): Configs =>
  new Map(kind && Object.entries(DEFAULTS[kind]));

export const keyedKind = (keyIndex: string | undefined): 'events' | 'table' | undefined =>
  keyIndex === 'events' || keyIndex === 'table' ? keyIndex : undefined;

/**
 * A request that replaces all settings changes these only if it names them, as its sender may not
 * know that they are set.
 */
export const isSafeguard = (key: string, value: string): boolean =>
  ['deletion.protection', 'allowed.writes', DEAD_LETTERS_SETTING, 'access.mode'].includes(key) ||
  key === PRINCIPAL_SETTING ||
  key.startsWith('cluster.repair') ||
  key.startsWith('copy.') ||
  (key === 'key.index' && keyedKind(value) !== undefined);
