import { harmsOfSettings } from '../client/admin/harm.ts';
import { partsOf } from '../client/cluster/leader-calls.ts';
import { argumentError, VarveError } from '../client/errors.ts';
import { forEachLimited, mapLimited } from '../env/serial-lane.ts';
import {
  COORDINATOR_TOPICS,
  isInternalTopic,
  type MetadataImage,
  topicByName,
  topicsByName,
} from '../metadata/image.ts';
import { decodeMetadataRecord, encodeMetadataRecord } from '../metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../metadata/metadata-records.ts';
import { DEAD_LETTERS_SETTING } from '../metadata/queues.ts';
import { PRODUCER_ID_GAP } from '../metadata/recovery-gaps.ts';
import { producerId, type TopicId } from '../model/ids.ts';
import { nameList } from '../model/name-list.ts';
import { backupMethods } from '../rpc/api/services.ts';
import type { Snapshot } from './cluster.ts';
import type { BackupParts } from './create.ts';
import { chunksOf, filesOf, type Manifest, type TopicBackup } from './manifest.ts';
import { checkQueues, checkRoom, restoredAlready } from './restore-checks.ts';
import { bytesToRestore, restorePartition, type Target } from './restore-partition.ts';
import { restoreSchedules } from './restore-schedules.ts';
import { restoreGroups, restoreQueues } from './restore-state.ts';
import { BackupError } from './store.ts';
import { type Limit, limitsAt, noLimit } from './time-limit.ts';
import { AT_A_TIME } from './transfer.ts';

const PIECE_BYTES = 4 * 1024 * 1024;
/** A topic that is restored again and again remembers so many of its forebears. */
const MAX_ORIGINS = 4;
const ACCESS_MODE = 'access.mode';

export interface RestoreOptions {
  /** By default the one that an interrupted restore has begun with, or else the newest. */
  readonly backup?: string | undefined;
  /** Restores only this topic, into a cluster that may be in use. */
  readonly topic?: string | undefined;
  /** With `topic`: its new name. */
  readonly as?: string | undefined;
  /** With `topic`: each partition ends before its first record of a later time. */
  readonly untilMs?: number | undefined;
  /** Settings for the restored topics, in place of those that they had. */
  readonly configs?: Readonly<Record<string, string>> | undefined;
  readonly replicationFactor?: number | undefined;
  /** Leaves out the offsets of groups, the progress of queues, and scheduled records. */
  readonly recordsOnly?: boolean | undefined;
  /** Leaves `access.mode` as the cluster has it. */
  readonly keepsAccessMode?: boolean | undefined;
}

export interface Restored {
  readonly manifest: Manifest;
  /** The names of the topics that this run has opened. */
  readonly topics: readonly string[];
}

/** Topics stay closed to clients until the last step, and every step before it can be repeated. */
export async function restoreBackup(
  parts: BackupParts,
  options: RestoreOptions,
): Promise<Restored> {
  const { cluster, archive } = parts;
  if (options.as !== undefined && isInternalTopic(options.as))
    throw argumentError(`--as ${options.as}: names that begin with __ belong to the brokers`);
  const before = await cluster.snapshot();
  const manifest = await chooseBackup(parts, options, before.image);
  const chosen = chooseTopics(manifest, options);
  const sourceOf = ({ topicId }: TopicBackup) => [manifest.id, topicId, options.untilMs].join('/');
  const wanted = new Map(chosen.map((topic) => [options.as ?? topic.name, sourceOf(topic)]));
  checkRoom(before.image, wanted, options.topic);
  const undone = chosen.filter(
    ({ name }) => topicByName(before.image, options.as ?? name)?.restore?.isRunning !== false,
  );
  // The topics may have lost their records since, so this is no success.
  if (chosen.length > 0 && undone.length === 0)
    throw restoredAlready(manifest.id, options.as ?? options.topic);
  const hasState = !options.recordsOnly && (options.as ?? options.topic) === options.topic;
  const state = manifest.topics.filter(({ name }) => hasState && COORDINATOR_TOPICS.has(name));
  await archive.checkSizes(filesOf([...undone, ...state]));

  const records = manifest.metadata.map((text) =>
    decodeMetadataRecord(Buffer.from(text, 'base64')),
  );
  const queues = records.filter((record) => record.type === 'queue');
  const isWhole = options.topic === undefined;
  if (isWhole) {
    checkQueues(before.image, queues);
    const nextProducerId = producerId(manifest.nextProducerId + PRODUCER_ID_GAP);
    const others = records.filter(({ type }) => type !== 'queue');
    // Producers of the original may still run, with ids from after the backup.
    await addMetadata(parts, [{ type: 'producer-ids', nextProducerId }, ...others]);
    await restoreSettings(parts, manifest, before, options);
    // The alert fires if nobody backs up the new cluster.
    await cluster.callAny(backupMethods.noteBackup, { timeMs: manifest.timeMs });
  }
  const hasLetters = ({ name, configs }: TopicBackup): boolean =>
    configs[DEAD_LETTERS_SETTING] === 'true' ||
    queues.some(({ deadLetters }) => deadLetters === name);
  if (!isWhole && chosen.some(hasLetters)) warnOfErasedLetters(parts, manifest, before.image);
  const settled = await cluster.snapshot();
  const targets = await mapLimited(undone, AT_A_TIME, (topic) =>
    beginTopic(parts, { manifest, topic, source: sourceOf(topic) }, settled, options),
  );
  for (const queue of isWhole ? queues : []) await addMetadata(parts, [queue]);
  const { image } = await cluster.snapshot();
  // The state comes first, as it is quick, and may need the operator.
  if (hasState) {
    await restoreGroups(parts, manifest, targets);
    await restoreQueues(parts, manifest, queues, targets, image);
    await restoreSchedules(parts, manifest, targets);
  }
  await restoreRecords(parts, targets);
  for (const some of partsOf(targets))
    await cluster.callAny(backupMethods.finishRestore, {
      topicIds: some.map(({ topicId }) => topicId),
    });
  return { manifest, topics: targets.map(({ name }) => name) };
}

async function chooseBackup(
  { archive }: BackupParts,
  { backup, topic, as = topic }: RestoreOptions,
  image: MetadataImage,
): Promise<Manifest> {
  const ids = await archive.someIds(backup);
  const begun = topicsByName(image)
    .filter(({ name, restore }) => restore?.isRunning && (as ?? name) === name)
    .map(({ restore }) => restore!.source.split('/')[0]!);
  return await archive.manifest(begun.find((id) => ids.includes(id)) ?? ids.at(-1)!);
}

function chooseTopics({ id, topics }: Manifest, { topic }: RestoreOptions): TopicBackup[] {
  const all = topics.filter(({ name }) => !COORDINATOR_TOPICS.has(name));
  const chosen = all.filter(({ name }) => name === (topic ?? name));
  if (topic === undefined || chosen.length > 0) return chosen;
  throw new VarveError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `backup ${id} has no topic ${topic}; "varve backup list --topic ${topic}" shows which backups have it`,
  );
}

async function addMetadata(
  { cluster }: BackupParts,
  all: readonly MetadataRecord[],
): Promise<void> {
  for (const some of partsOf(all))
    await cluster.callAny(backupMethods.restoreMetadata, {
      records: some.map(encodeMetadataRecord),
    });
}

/** Rights hold before the first record is there, or a restore would open a secured cluster to everybody. */
async function restoreSettings(
  { cluster }: BackupParts,
  { settings, accessMode }: Manifest,
  before: Snapshot,
  { keepsAccessMode }: RestoreOptions,
): Promise<void> {
  const admin = cluster.client.admin();
  const call = cluster.signal === undefined ? {} : { signal: cluster.signal };
  const own = before.image.brokerConfigs.get(null);
  const lacking = Object.entries(settings).filter(([key]) => key !== ACCESS_MODE && !own?.has(key));
  if (lacking.length > 0)
    await admin.alterBrokerConfigs({ set: Object.fromEntries(lacking) }, call);
  if (
    keepsAccessMode ||
    [accessMode, 'enforce'].includes(before.accessMode) ||
    accessMode === 'off'
  )
    return;
  await admin.alterBrokerConfigs({ set: { [ACCESS_MODE]: accessMode } }, call).catch((error) => {
    if (!VarveError.is(error) || error.code !== 'POLICY_VIOLATION') throw error;
    throw new BackupError(
      `the original enforced rights, and this cluster cannot yet: ${(error.cause as Error).message}. Its users and ACLs are restored, so run the command again as one of its admins, or add --keep-access-mode`,
    );
  });
}

async function beginTopic(
  parts: BackupParts,
  { manifest, topic, source }: { manifest: Manifest; topic: TopicBackup; source: string },
  { image, topicDefaults }: Snapshot,
  options: RestoreOptions,
): Promise<Target> {
  const { cluster, warn } = parts;
  const { as: name = topic.name, configs: given = {} } = options;
  const limits = await limitsOf(parts, topic, options);
  // Another default for retention or compaction would delete records that the original kept.
  const inherited = Object.entries(manifest.topicDefaults).filter(
    ([key, value]) => topicDefaults[key] !== value,
  );
  const original = { ...Object.fromEntries(inherited), ...topic.configs };
  const configs = { ...original, ...given };
  const replicationFactor =
    options.replicationFactor ?? Math.min(topic.replicationFactor, image.brokers.size);
  const isNew = topicByName(image, name) === undefined;
  if (isNew && replicationFactor < (options.replicationFactor ?? topic.replicationFactor))
    warn(
      `topic ${name} had ${topic.replicationFactor} replicas, and gets ${replicationFactor}: the cluster has no more brokers`,
    );
  const wholeTo = limits.map((limit) => limit.wholeTo);
  const origins = [{ topicId: topic.topicId, ends: wholeTo }, ...topic.origins]
    .slice(0, MAX_ORIGINS)
    .map(({ topicId, ends }) => ({
      topicId,
      ends: ends.map((end, at) => Math.min(end, wholeTo[at]!)),
    }));
  const { topicId } = await cluster.callAny(backupMethods.beginRestore, {
    ...{ name, source, partitionCount: limits.length, replicationFactor, configs, origins },
    leaderEpoch: Math.max(...topic.partitions.map(({ leaderEpoch }) => leaderEpoch)),
  });
  if (!isNew && Object.keys(given).length > 0) {
    const [outcome] = await cluster.client.admin().alterConfigs([{ name, set: given }]);
    if (outcome!.error !== undefined) throw outcome!.error;
  }
  const target = { backup: topic, name, topicId: topicId as TopicId, limits };
  const withDefaults = (own: object) => new Map(Object.entries({ ...topicDefaults, ...own }));
  const change = { name, before: withDefaults(original), after: withDefaults(configs), logs: [] };
  for (const { text } of harmsOfSettings([change])) warn(`topic ${text}`);
  warnOfRetention(parts, target, { ...topicDefaults, ...configs });
  return target;
}

async function limitsOf(
  { archive, warn }: BackupParts,
  topic: TopicBackup,
  { topic: chosen, untilMs }: RestoreOptions,
): Promise<Limit[]> {
  const { limits, mayBeTorn } =
    untilMs === undefined
      ? { limits: topic.partitions.map(noLimit), mayBeTorn: false }
      : await limitsAt(archive, topic, untilMs);
  if (chosen !== undefined && topic.partitions.every(({ start }, at) => limits[at]!.end <= start))
    warn(
      `this backup has no record of ${chosen}${untilMs === undefined ? '' : ' up to that time'}, so the topic will be empty; "varve backup list --topic ${chosen}" shows what other backups have`,
    );
  if (untilMs === undefined) return limits;
  if (mayBeTorn)
    warn(
      `a transaction of Kafka's first protocol that was open at that time may be restored in some partitions of ${topic.name} and not in others`,
    );
  if (topic.partitions.some(({ compactedTo }, at) => compactedTo > limits[at]!.end))
    warn(
      `${topic.name} was compacted beyond that time, so keys that changed later may lack their value; a backup from that time has them`,
    );
  return limits;
}

/** Brokers erase dead letters by the markers of the stores that they have. */
function warnOfErasedLetters(
  { warn }: BackupParts,
  { topics }: Manifest,
  image: MetadataImage,
): void {
  const isThere = ({ name, topicId }: TopicBackup): boolean =>
    image.topics.has(topicId as TopicId) ||
    topicByName(image, name)?.restore?.origins.some((each) => each.topicId === topicId) === true;
  const missing = topics.filter(
    (topic) => topic.configs['key.index'] === 'events' && !isThere(topic),
  );
  if (missing.length > 0)
    warn(
      `these dead letters may have erased events of ${nameList(missing.map(({ name }) => name))}, which the cluster lacks; restore each such store, too, before a redrive`,
    );
}

function warnOfRetention(
  { cluster, warn }: BackupParts,
  { backup, name }: Target,
  configs: Readonly<Record<string, string>>,
): void {
  const retentionMs = Number(configs['retention.ms']);
  if (!configs['cleanup.policy']?.includes('delete') || !(retentionMs >= 0)) return;
  const oldestMs = cluster.env.clock.wallMs() - retentionMs;
  const isOld = ({ latestMs }: { latestMs: number }): boolean =>
    latestMs >= 0 && latestMs < oldestMs;
  if (backup.partitions.some((partition) => chunksOf(partition).some(isOld)))
    warn(
      `topic ${name} has records that are older than its retention.ms=${retentionMs}, and will delete them after the restore; --config retention.ms=-1 keeps them`,
    );
}

async function restoreRecords(parts: BackupParts, targets: readonly Target[]): Promise<void> {
  const { maxMessageBytes } = await parts.cluster.client.admin().capabilities();
  const pieceBytes = Math.min(PIECE_BYTES, maxMessageBytes / 2, parts.transfer.bytesPerSecond);
  const places = targets.flatMap((target) => target.limits.map((_, index) => ({ target, index })));
  for (const { target, index } of places)
    parts.transfer.totalBytes += bytesToRestore(target, index);
  // The second pass finds all partitions whole, unless a topic without fsync has lost records meanwhile.
  for (let pass = 0; pass < 2; pass++)
    await forEachLimited(places, AT_A_TIME, ({ target, index }) =>
      restorePartition(parts, target, index, pieceBytes),
    );
}
