import { configRules } from '../../apply/resources.ts';
import { BackupError } from '../../backup/errors.ts';
import { partsOf } from '../../client/cluster/leader-calls.ts';
import type { Responses } from '../source/calls.ts';
import { check } from '../source/errors.ts';
import type { Kafka } from '../source/kafka.ts';

type Entry = Responses['describeConfigs']['results'][number]['configs'][number];
export type Configs = Readonly<Record<string, string>>;

const TOPIC_RESOURCE = 2;
const SET_ON_TOPIC = 1;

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
  'message.timestamp.before.max.ms',
  'message.timestamp.after.max.ms',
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
}

/** @param given the operator's settings, which win */
export async function readSettings(
  kafka: Kafka,
  names: readonly string[],
  given: Configs,
): Promise<Map<string, Settings>> {
  const all = new Map<string, Settings>();
  for (const some of partsOf(names)) {
    const { results } = await kafka.anywhere('describeConfigs', {
      resources: some.map((resourceName) => ({
        resourceType: TOPIC_RESOURCE,
        resourceName,
        configurationKeys: null,
      })),
    });
    for (const name of some) {
      const result = results.find(({ resourceName }) => resourceName === name);
      if (result === undefined)
        throw new BackupError(`Kafka does not tell the settings of ${name}`);
      check(result, `tell the settings of ${name}`);
      all.set(name, settingsOf(name, result.configs, given));
    }
  }
  return all;
}

export function settingsOf(topic: string, entries: readonly Entry[], given: Configs): Settings {
  const configs: Record<string, string> = {};
  const leftOut: Settings['leftOut'][number][] = [];
  for (const { name: key, value, configSource } of entries) {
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
  const inKafka = (key: string): string => entries.find(({ name }) => name === key)?.value ?? '';
  const isCompacted = inKafka('cleanup.policy').includes('compact');
  if (!isCompacted && own.get('cleanup.policy')?.includes('compact'))
    throw new BackupError(
      `topic ${topic} is not compacted in Kafka, so a compacted copy cannot be verified; change its cleanup.policy after the import`,
    );
  return {
    configs: { ...configs, ...Object.fromEntries(own) },
    leftOut,
    tombstoneMs: isCompacted ? Number(inKafka('delete.retention.ms')) : undefined,
  };
}
