import { deepStrictEqual, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { readSetting } from '../../../../src/base/config/setting.ts';
import { allSettings } from '../../../../src/server/all-settings.ts';
import type { Suite } from '../../check.ts';
import { execute } from '../../command.ts';
import { type Finished, transcript } from '../cluster/kafka-tool.ts';
import { kafkaPython } from '../python-clients.ts';
import type { Prepared } from './suite.ts';

const SETTINGS = [
  'min.insync.replicas=1',
  'min.cleanable.dirty.ratio=.0001',
  'preallocate=True',
  'flush.ms=+5',
  'cleanup.policy=delete,compact',
];

const COMMANDS = [
  `kafka-topics --create --topic same --replica-assignment 1,1 --config ${SETTINGS.join(' --config ')}`,
  'kafka-topics --create --topic same',
  'kafka-topics --create --topic same --if-not-exists',
  'kafka-topics --create --topic plain --replica-assignment 1',
  'kafka-topics --create --topic a/b',
  'kafka-topics --create --topic many --replication-factor 5',
  'kafka-topics --create --topic many --replica-assignment 9',
  'kafka-topics --create --topic a.b',
  'kafka-topics --create --topic a_b',
  'kafka-topics --list --topic same|plain',
  'kafka-topics --describe --topic same',
  'kafka-topics --describe --topic none',
  'kafka-topics --describe --topic plain --under-min-isr-partitions',
  'kafka-topics --describe --topic plain --at-min-isr-partitions',
  'kafka-topics --describe --topic plain --under-replicated-partitions',
  'kafka-topics --alter --topic same --partitions 2',
  'kafka-topics --alter --topic same --partitions 1',
  'kafka-configs --describe --topic plain --all',
  'kafka-configs --describe --topic none',
  'kafka-configs --alter --topic none --add-config retention.ms=1',
  'kafka-configs --alter --topic same --add-config colour=red',
  'kafka-configs --alter --topic same --add-config retention.ms=soon',
  'kafka-configs --alter --topic same --add-config remote.storage.enable=true,cleanup.policy=compact',
  'kafka-configs --alter --topic same --add-config min.cleanable.dirty.ratio=1,compression.type=zstd',
  'kafka-configs --alter --topic same --delete-config colour,flush.ms',
  'kafka-configs --describe --topic same',
  'kafka-configs --describe --group tuned',
  'kafka-configs --alter --group tuned --add-config consumer.session.timeout.ms=50000',
  'kafka-configs --alter --group tuned --add-config consumer.session.timeout.ms=5',
  'kafka-configs --alter --group tuned --add-config colour=red',
  'kafka-configs --describe --entity-type groups',
  'kafka-configs --alter --group tuned --delete-config consumer.session.timeout.ms',
  'kafka-configs --describe --group tuned',
  'kafka-configs --alter --broker 1 --add-config node.id=5',
  'kafka-topics --delete --topic same',
  'kafka-topics --delete --topic same',
];

/**
 * The parts of Kafka's errors that say what is wrong. The rest says what would be right, which may
 * differ.
 */
const REASONS = [
  /Topic '\w+' already exists\./,
  /Topic name is invalid:/,
  /Topic '\w+' collides with existing topic: \S+/,
  /Unable to replicate .* because only/,
  /The manual partition assignment .*/,
  /Topic already has .*/,
  /The topic \S+ (currently has|does not exist).*/,
  /Unknown \w+ config name: \w+/,
  /Invalid value soon for configuration \S+:/,
  /Cannot update these configs dynamically: \S+\]/,
];

/** The settings of a topic that this version of Kafka does not show. */
const OWN_SETTINGS =
  /^ {2}(durability|key\.index|deletion\.protection|retention\.ignored\.queues|errors\.deadletterqueue\.group\.enable|allowed\.writes|copy\.[a-z.]+|deduplication\.window\.ms|compression\.active|witness\.wait\.ms)=.*\n/gm;

/** What must be equal: all that a tool prints, or the class and the reason of its error. */
function essence({ code, output, complaints }: Finished): string {
  if (code !== 0) {
    const thrown = /errors\.\w+Exception|IllegalArgumentException/.exec(output + complaints)?.[0];
    const reasons = REASONS.flatMap((reason) => reason.exec(output + complaints)?.[0] ?? []);
    return `${code} ${thrown} ${reasons}`;
  }
  // The order of a topic's settings is that of a hash map, and depends on how many there are.
  return output
    .replace(/TopicId: \S+| synonyms=.*/g, '')
    .replace(OWN_SETTINGS, '')
    .replace(/(?<=Configs: ).*/g, (list) =>
      list
        .split(/,(?=[\w.]+=)/)
        .sort()
        .join(),
    );
}

export const toolChecks: Suite<Prepared>['checks'] = {
  'kafka-topics and kafka-configs say what they say on Kafka': async ({ kafka, varve }) => {
    const said = async (server: string): Promise<string[]> =>
      (await transcript(server, COMMANDS)).map((each, at) => `${COMMANDS[at]}\n${essence(each)}`);
    const [expected, found] = await Promise.all([said(kafka), said(varve)]);
    match(expected.join(), /segment\.jitter\.ms=0/);
    for (const reason of REASONS) match(expected.join('\n'), reason);
    deepStrictEqual(found, expected);
  },

  "the manual lists each default that differs from Kafka's": async ({ kafka }) => {
    const [all] = await transcript(kafka, ['kafka-configs --describe --broker 1 --all']);
    const pairs = all!.output.matchAll(/DEFAULT_CONFIG:([\w.]+)=([^\s}]+?)[,}]/g);
    const ofKafka = new Map(Array.from(pairs, ([, key, value]) => [key!, value!]));
    ok(ofKafka.size > 100);
    const manual = readFileSync(
      new URL('../../../../src/manual/reference/kafka.md', import.meta.url),
      'utf8',
    );
    const missing = Object.values(allSettings)
      .flatMap((group) => Object.values(group))
      .filter((setting) => {
        const text = ofKafka.get(setting.key);
        return text !== undefined && `${readSetting(setting, text)}` !== `${setting.default}`;
      })
      .map((setting) => `| \`${setting.key}\` | \`${setting.describe(setting.default)}\``)
      .filter((row) => !manual.includes(row));
    deepStrictEqual(missing, []);
  },

  'kafka-python describes the quorum': async ({ varve }) => {
    const program = [
      'import sys, kafka',
      'print(kafka.KafkaAdminClient(bootstrap_servers=sys.argv[1]).describe_metadata_quorum())',
    ].join('\n');
    const said = await execute((await kafkaPython.prepare()).file, ['-c', program, varve]);
    for (const id of [1, 2, 3]) match(said, new RegExp(`'replica_id': ${id},`));
    match(said, /'name': 'PEER'/);
  },
};
