import { configRules } from '../../../tools/apply/resources.ts';
import { BackupError } from '../../backup/errors.ts';
import { configOf, describeConfigs, type Entry, isCompacted } from '../source/configs.ts';
import type { Kafka } from '../source/kafka.ts';

export type Configs = Readonly<Record<string, string>>;

const SET_ON_TOPIC = 1;

const TIMESTAMP_LIMITS = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms'];
const COMMON_LIMIT = 'message.timestamp.difference.max.ms';
const NO_LIMIT = `${2n ** 63n - 1n}`;

/** They decide which records a topic takes and keeps, so they move also if they are defaults. */
const IN_FORCE = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'max.compaction.lag.ms',
  'max.message.bytes',
  'message.timestamp.type',
  ...TIMESTAMP_LIMITS,
  'compression.type',
];

/** They depend on the cluster. */
const STAYING: readonly (readonly [RegExp, string])[] = [
  [/^min\.insync\.replicas$/, "Varve's default counts"],
  [/\.replication\.throttled\.replicas$/, 'it names brokers of Kafka'],
  [
    /^(remote|local)\./,
    "all records are copied to Varve's disks; --config can turn on its tiered storage",
  ],
];

export interface Settings {
  readonly configs: Configs;
  readonly leftOut: readonly {
    readonly key: string;
    readonly value: string;
    readonly reason: string;
  }[];
  /** Kafka's `delete.retention.ms`; undefined if the topic is not compacted there. */
  readonly tombstoneMs: number | undefined;
  /** Kafka may have records of the topic only in its remote store. */
  readonly isTiered: boolean;
}

/** @param given the operator's settings, which win */
export async function readSettings(
  kafka: Kafka,
  names: readonly string[],
  given: Configs,
): Promise<Map<string, Settings>> {
  const all = await describeConfigs(kafka, names);
  return new Map(Array.from(all, ([name, entries]) => [name, settingsOf(name, entries, given)]));
}

/**
 * Kafka up to 3.5 has one limit on timestamps for both directions. From 3.6 to 3.9 that one holds
 * wherever the newer ones set none.
 */
function withTimestampLimits(entries: readonly Entry[]): readonly Entry[] {
  const common = entries.find(({ name }) => name === COMMON_LIMIT);
  if (common === undefined) return entries;
  const unset = TIMESTAMP_LIMITS.filter((key) => (configOf(entries, key) ?? NO_LIMIT) === NO_LIMIT);
  return [
    ...entries.filter(({ name }) => name !== COMMON_LIMIT && !unset.includes(name)),
    ...unset.map((name) => ({ ...common, name })),
  ];
}

export function settingsOf(topic: string, entries: readonly Entry[], given: Configs): Settings {
  const configs: Record<string, string> = {};
  const leftOut: Settings['leftOut'][number][] = [];
  for (const { name: key, value, configSource } of withTimestampLimits(entries)) {
    const isInForce = IN_FORCE.includes(key);
    if (
      value === null ||
      Object.hasOwn(given, key) ||
      !(isInForce || configSource === SET_ON_TOPIC)
    )
      continue;
    const reason = STAYING.find(([pattern]) => pattern.test(key))?.[1];
    const taken = reason === undefined ? configRules.normalizeOne(key, value) : { detail: reason };
    if (typeof taken === 'string') configs[key] = taken;
    else if (isInForce)
      throw new BackupError(`topic ${topic}: ${taken.detail}; give another value with --config`);
    else
      leftOut.push({
        key,
        value,
        reason: configRules.checkKey(key) ? 'Varve has no such setting' : taken.detail,
      });
  }
  const own = configRules.normalize(given);
  if ('detail' in own) throw new BackupError(`--config ${own.detail}`);
  if (!isCompacted(entries) && own.get('cleanup.policy')?.includes('compact'))
    throw new BackupError(
      `topic ${topic} is not compacted in Kafka, so a compacted copy cannot be verified; change its cleanup.policy after the import`,
    );
  return {
    configs: { ...configs, ...Object.fromEntries(own) },
    leftOut,
    tombstoneMs: isCompacted(entries)
      ? Number(configOf(entries, 'delete.retention.ms') ?? 0)
      : undefined,
    isTiered: configOf(entries, 'remote.storage.enable') === 'true',
  };
}
