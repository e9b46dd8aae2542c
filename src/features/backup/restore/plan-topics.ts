import { COPY_CUTOVER, COPY_SOURCE, parseCutover } from '../../../base/model/cutover.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { counted } from '../../../base/model/quantities.ts';
import { DEAD_LETTERS_SETTING } from '../../../base/model/topic-kinds.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import { factorOf } from '../../../core/metadata/partition-health.ts';
import { impactsOfSettings, promisesOf } from '../../../tools/operations/impact.ts';
import { BackupError } from '../errors.ts';
import { bytesOf, type TopicBackup } from '../manifest.ts';
import { keysIn } from './erased-keys.ts';
import { bytesToRestore } from './fill-partition.ts';
import { chunksWithin } from './history.ts';
import type { Facts, Warn } from './inspect-target.ts';
import { topicsOnceNamed } from './live-topics.ts';
import { keepsName } from './options.ts';
import { recordsOf, type SelectedTopic, topicNamed } from './selection.ts';
import { type Configs, restoredConfigs } from './topic-configs.ts';

export interface TopicPlan {
  readonly name: string;
  /** The offsets that each partition gets. The end is exclusive. */
  readonly partitions: readonly { readonly start: number; readonly end: number }[];
  /** The number of offsets. Compaction, transactions and erasures leave fewer records. */
  readonly records: number;
  readonly bytes: number;
  /** How many offsets of the backup lie after the time to restore to. */
  readonly laterRecords: number;
  /** The number of erased keys, whose events are left out. */
  readonly erasedKeys: number;
  /** These were erased after the backup. They are among the `erasedKeys`, unless they are revived. */
  readonly keysErasedSince: readonly string[];
  readonly replicationFactor: number;
  readonly configs: Configs;
  /** Set if an earlier run has begun the topic: the settings of that run which this one changes. */
  readonly changedConfigs?: readonly string[];
}

export function planTopic(facts: Facts, topic: SelectedTopic, warn: Warn): TopicPlan {
  const { backup, name, histories, limits } = topic;
  const configs = planConfigs(facts, topic, warn);
  const begun = topicByName(facts.cluster.image, name)?.configs;
  const compacts = (policy = facts.cluster.topicDefaults['cleanup.policy']): boolean | undefined =>
    policy?.includes('compact');
  // Brokers also compact a closed topic, and a resumed run only appends.
  const staysCompacted = compacts(configs['cleanup.policy']) || configs['key.index'] === 'table';
  if (begun && compacts(begun.get('cleanup.policy')) && !staysCompacted)
    throw new BackupError(
      `topic ${name} was compacted under the cleanup.policy of an earlier run, so it may lack records that this run would keep; run "varve topic delete ${name}" on this cluster, and then this command, which copies it again`,
    );
  const changedConfigs = [...new Set([...(begun?.keys() ?? []), ...Object.keys(configs)])].filter(
    // The controller sets the first for the queues, and fits the second to the restored offsets.
    (key) =>
      key !== DEAD_LETTERS_SETTING && key !== COPY_CUTOVER && begun?.get(key) !== configs[key],
  );
  if (begun !== undefined && changedConfigs.length > 0)
    warn(
      `an earlier run gave topic ${name} another ${nameList(changedConfigs)}; the options of this run count`,
    );
  warnOfRecords(facts, topic, warn);
  if (facts.options.topic !== undefined) {
    warnOfDeleted(facts, topic, configs, warn);
    warnOfDeadLetters(facts, topic, warn);
  }
  if (keepsName(facts.options)) warnOfCopies(facts, topic, warn);
  else warnOfUsedName(facts, name, warn);
  const { applied = 0, since } = facts.erased.get(name) ?? {};
  const keysErasedSince = keysIn(since);
  return {
    name,
    partitions: limits.map(({ end }, at) => ({ start: Math.min(histories[at]!.start, end), end })),
    records: recordsOf(topic),
    bytes: bytesToRestore(topic),
    laterRecords: limits.reduce(
      (sum, { end }, at) => sum + Math.max(0, backup.partitions[at]!.end - end),
      0,
    ),
    erasedKeys: applied + (facts.options.revives ? 0 : keysErasedSince.length),
    keysErasedSince,
    replicationFactor: planReplicas(facts, topic, warn),
    configs,
    ...(begun !== undefined && { changedConfigs }),
  };
}

function planReplicas(
  { cluster: { image }, options }: Facts,
  { backup, name, present }: SelectedTopic,
  warn: Warn,
): number {
  const wanted = options.replicationFactor ?? backup.replicationFactor;
  const topic = topicByName(image, name);
  const begun = present?.replicationFactor ?? (topic && factorOf(topic));
  const factor = begun ?? options.replicationFactor ?? Math.min(wanted, image.brokers.size);
  if (factor !== wanted)
    warn(
      begun === undefined
        ? `topic ${name} had ${wanted} replicas, and gets ${factor}: the cluster has no more brokers`
        : `topic ${name} keeps the ${counted(factor, 'replica')} of an earlier run, and does not get ${wanted}`,
    );
  return factor;
}

function planConfigs(facts: Facts, topic: SelectedTopic, warn: Warn): Configs {
  const { name, histories, limits } = topic;
  const { original, configs, loss } = restoredConfigs(facts, topic);
  const withDefaults = (own: Configs) =>
    new Map(Object.entries({ ...facts.cluster.topicDefaults, ...own }));
  const after = withDefaults(configs);
  const before = withDefaults(original);
  if (loss !== undefined) warn(loss);
  for (const { text } of impactsOfSettings([{ name, before, after }])) warn(`topic ${text}`);
  const { keptBytes } = promisesOf(after);
  const chunks = histories.map((history, at) =>
    chunksWithin(history, history.start, limits[at]!.end),
  );
  if (chunks.some((some) => bytesOf(some) > keptBytes))
    warn(
      `topic ${name} has more than its retention.bytes=${keptBytes}, and may delete its oldest records after the restore; --config retention.bytes=-1 keeps them`,
    );
  return configs;
}

function warnOfRecords({ options, erased }: Facts, topic: SelectedTopic, warn: Warn): void {
  const { name, limits } = topic;
  const { topic: chosen, untilMs } = options;
  if (chosen !== undefined && recordsOf(topic) === 0)
    warn(
      `this backup has no record of ${chosen}${untilMs === undefined ? '' : ' up to that time'}, so the topic will be empty; "varve backup list --topic ${chosen}" shows what other backups have`,
    );
  if (limits.some(({ end, wholeTo }) => wholeTo < end))
    warn(`transactions that were open in ${name} at that moment are left out`);
  const { afterTime = [], since, isCurrent = true } = erased.get(name) ?? {};
  if (afterTime.length > 0)
    warn(
      `${name} lacks the events of ${counted(afterTime.length, 'key')} erased after that time: ${nameList(afterTime)}; a --backup from before the erasure has them, with --revive`,
    );
  const revived = options.revives ? keysIn(since) : [];
  if (revived.length > 0)
    warn(
      `with --revive, ${name} gets back the events of ${counted(revived.length, 'key')} erased since: ${nameList(revived)}`,
    );
  if (!isCurrent)
    warn(
      `${name} gets back the events of any key that was erased after the newest backup of the original`,
    );
}

/**
 * An earlier restore or an application may have given the name to another topic than the original.
 */
function warnOfDeleted(
  { options, cluster }: Facts,
  { backup, name, limits }: SelectedTopic,
  configs: Configs,
  warn: Warn,
): void {
  const deleted = [...cluster.image.topics.values()].filter(
    ({ topicId, deletion }) =>
      deletion && (topicId === backup.topicId || deletion.name === backup.name),
  );
  const lack = `${name} will lack what was written after the backup`;
  if (options.untilMs === undefined && deleted.length > 0)
    warn(
      `${lack}; "varve topic undelete ${deleted[0]!.deletion!.name}" can still bring back what the deleted topic has`,
    );
  else if (options.untilMs === undefined && keepsName(options)) warn(lack);
  const changed = deleted.flatMap((topic) =>
    [...topic.configs.keys(), ...Object.keys(configs)].filter(
      (key) => topic.configs.get(key) !== configs[key],
    ),
  );
  if (keepsName(options) && changed.length > 0)
    warn(`${name} gets another ${nameList([...new Set(changed)])} than it had at its deletion`);
  const most = Math.max(0, ...deleted.map(({ partitions }) => partitions.length));
  if (keepsName(options) && most > limits.length)
    warn(
      `${name} gets ${counted(limits.length, 'partition')}, and had ${most} at its deletion; "varve topic alter ${name} --partitions ${most}" adds the others`,
    );
}

/** Readers go from the end of a restored event store to the cutover of its copy. */
function warnOfCopies(
  { cluster }: Facts,
  { backup, name, limits }: SelectedTopic,
  warn: Warn,
): void {
  const ids = new Set<unknown>([backup, ...backup.origins].map(({ topicId }) => topicId));
  for (const { name: copy, configs, deletion } of cluster.image.topics.values()) {
    if (deletion || !ids.has(configs.get(COPY_SOURCE))) continue;
    const { sourceEnds = [] } = parseCutover(configs.get(COPY_CUTOVER)) ?? {};
    if (sourceEnds.some((end, at) => end > (limits[at]?.end ?? 0)))
      warn(
        `${name} will lack events that were copied to ${copy}, and its queues and groups skip them there; restore a backup from after the copy, or reset unfinished readers to an earlier time in ${copy}`,
      );
  }
}

/** Applications that used the earlier topic go on with the restored one. */
function warnOfUsedName({ cluster, selection }: Facts, name: string, warn: Warn): void {
  const isDeleted = topicsOnceNamed(cluster.image, name).some(({ deletion }) => deletion);
  if (isDeleted || topicNamed(selection.manifest, name) !== undefined)
    warn(
      `an earlier topic had the name ${name}; the restore leaves out what was written to it or scheduled for it, and its groups read the restored records again or skip them`,
    );
}

/** Brokers erase dead letters by the markers of the stores that they have. */
function warnOfDeadLetters(
  { selection, metadata, cluster: { image } }: Facts,
  { backup, name }: SelectedTopic,
  warn: Warn,
): void {
  const isOfQueue = metadata.some(
    (each) => each.type === 'queue' && each.deadLetters === backup.name,
  );
  if (!isOfQueue && backup.configs[DEAD_LETTERS_SETTING] !== 'true') return;
  const isThere = ({ name, topicId }: TopicBackup): boolean =>
    image.topics.has(topicId) ||
    topicByName(image, name)?.restore?.origins.some((each) => each.topicId === topicId) === true;
  const missing = selection.manifest.topics.filter(
    (topic) => topic.configs['key.index'] === 'events' && !isThere(topic),
  );
  if (missing.length > 0)
    warn(
      `these dead letters may have erased events of ${nameList(missing.map(({ name }) => name))}, which the cluster lacks; restore each such store, too, before a redrive`,
    );
  if (isOfQueue && name === backup.name)
    warn(
      `${name} gets back the dead letters that were redriven after the backup, and another redrive would repeat those jobs`,
    );
}
