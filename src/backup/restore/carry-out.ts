import { partsOf } from '../../client/cluster/leader-calls.ts';
import { VarveError } from '../../client/errors.ts';
import { forEachLimited, mapLimited } from '../../env/concurrency.ts';
import { type MetadataImage, topicByName } from '../../metadata/image.ts';
import { encodeMetadataRecord } from '../../metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { PRODUCER_ID_GAP } from '../../metadata/recovery-gaps.ts';
import { producerId, type TopicId } from '../../model/ids.ts';
import { adminMethods, backupMethods } from '../../rpc/api/services.ts';
import type { BeginRestoreRequest } from '../../rpc/generated/varve/v1/backup.ts';
import type { Cluster } from '../cluster.ts';
import type { BackupDeps } from '../create.ts';
import { BackupError } from '../errors.ts';
import { bytesOf, type Manifest } from '../manifest.ts';
import { AT_A_TIME } from '../transfer.ts';
import {
  bytesLeft,
  chunksLeft,
  restorePartition,
  SMALL_BYTES,
  type Target,
} from './fill-partition.ts';
import type { Facts } from './inspect-target.ts';
import { sourceText } from './options.ts';
import type { Decision } from './plan.ts';
import type { TopicPlan } from './plan-topics.ts';
import { WaitingRecords } from './schedules.ts';
import type { SelectedTopic } from './selection.ts';
import { changesOf } from './validate.ts';
import { writeJobs, writeOffsets } from './write-progress.ts';
import { writeSchedules } from './write-schedules.ts';

const PIECE_BYTES = 4 * 1024 * 1024;
/** A topic that is restored again and again remembers this many of its forebears. */
const MAX_ORIGINS = 4;

/** Topics stay closed to clients until the last step, and every step before it can be repeated. */
export async function carryOut(deps: BackupDeps, facts: Facts, decision: Decision): Promise<void> {
  for (const some of partsOf(await fillTopics(deps, facts, decision)))
    await deps.cluster.callAny(backupMethods.finishRestore, {
      topicIds: some.map(({ topicId }) => topicId),
    });
}

/**
 * @param prepared has the topics that a promotion has created and configured. Asking for them again
 *   would recreate one that was deleted after another run had completed.
 */
export async function fillTopics(
  deps: BackupDeps,
  facts: Facts,
  decision: Decision,
  prepared?: MetadataImage,
): Promise<Target[]> {
  const { cluster } = deps;
  const { selection, options, metadata } = facts;
  const { plan } = decision;
  const isWhole = options.topic === undefined;
  if (isWhole) await prepareCluster(cluster, facts, decision);
  const targets = await mapLimited(
    [...selection.topics.entries()],
    AT_A_TIME,
    async ([at, topic]) => {
      const source = sourceText(plan.backup, topic.backup.topicId, options);
      const known = prepared && topicByName(prepared, topic.name);
      if (known?.restore?.source === source) return { ...topic, topicId: known.topicId };
      return await beginTopic(cluster, topic, plan.topics[at]!, source);
    },
  );
  for (const record of isWhole ? metadata : [])
    if (record.type === 'queue') await addMetadata(cluster, [record]);
  await cluster.snapshot();
  // The state comes first, as it is quick, and may need the operator.
  const byName = new Map(targets.map((target) => [target.name, target]));
  await writeOffsets(cluster, plan.groups, byName);
  await writeJobs(cluster, decision.queues, byName);
  if (plan.schedules.length > 0)
    await new WaitingRecords(deps, selection, options.untilMs).visit(({ name }, entries) =>
      writeSchedules(deps, byName.get(name)!, entries),
    );
  await writeRecords(deps, targets);
  return targets;
}

/**
 * Rights hold before the first record is there, or a restore would open a secured cluster to
 * everybody.
 */
async function prepareCluster(
  cluster: Cluster,
  { selection: { manifest }, metadata }: Facts,
  { plan: { settings }, access }: Decision,
): Promise<void> {
  await addMetadata(cluster, access.records);
  const request = { set: settings, unset: [], validateOnly: false, isRestore: true };
  if (Object.keys(settings).length > 0)
    await cluster.callAny(adminMethods.alterBrokerConfigs, request).catch(explainMode);
  const others = metadata.filter(({ type }) => type === 'quota' || type === 'group-config');
  await addMetadata(cluster, [skippedProducerIds(manifest), ...others]);
  // The alert fires if nobody backs up the new cluster.
  await cluster.callAny(backupMethods.noteBackup, { timeMs: manifest.timeMs });
}

/** Producers of the original may still run, with ids from after the backup. */
export const skippedProducerIds = ({ nextProducerId }: Manifest): MetadataRecord => ({
  type: 'producer-ids',
  nextProducerId: producerId(nextProducerId + PRODUCER_ID_GAP),
});

function explainMode(error: unknown): never {
  if (!VarveError.is(error) || error.code !== 'POLICY_VIOLATION') throw error;
  throw new BackupError(
    `the original enforced rights, and this cluster cannot yet: ${(error.cause as Error).message}. Its users and ACLs are restored, so run the command again as one of its admins, or add --keep-access-mode`,
  );
}

export async function addMetadata(cluster: Cluster, all: readonly MetadataRecord[]): Promise<void> {
  for (const some of partsOf(all))
    await cluster.callAny(backupMethods.restoreMetadata, {
      records: some.map(encodeMetadataRecord),
    });
}

async function beginTopic(
  cluster: Cluster,
  topic: SelectedTopic,
  plan: TopicPlan,
  source: string,
): Promise<Target> {
  const request = beginRequest(topic, plan, source);
  const { topicId } = await cluster.callAny(backupMethods.beginRestore, request);
  if (plan.changedConfigs?.length) {
    const [outcome] = await cluster.client.admin().alterConfigs([changesOf(plan)]);
    if (outcome!.error !== undefined) throw outcome!.error;
  }
  return { ...topic, topicId: topicId as TopicId };
}

export function beginRequest(
  { backup, name, limits }: SelectedTopic,
  { replicationFactor, configs }: Pick<TopicPlan, 'replicationFactor' | 'configs'>,
  source: string,
): BeginRestoreRequest {
  const wholeTo = limits.map((limit) => limit.wholeTo);
  const origins = [{ topicId: backup.topicId, ends: wholeTo }, ...backup.origins]
    .slice(0, MAX_ORIGINS)
    .map(({ topicId, ends }) => ({
      topicId,
      ends: ends.map((end, at) => Math.min(end, wholeTo[at]!)),
    }));
  return {
    name,
    source,
    partitionCount: limits.length,
    replicationFactor,
    configs,
    origins,
    leaderEpoch: Math.max(...backup.partitions.map(({ leaderEpoch }) => leaderEpoch)),
  };
}

export async function writeRecords(deps: BackupDeps, targets: readonly Target[]): Promise<void> {
  const { maxMessageBytes } = await deps.cluster.client.admin().capabilities();
  const pieceBytes = Math.min(PIECE_BYTES, maxMessageBytes / 2, deps.transfer.bytesPerSecond);
  const places = targets.flatMap((target) => target.limits.map((_, index) => ({ target, index })));
  for (const target of targets) deps.transfer.totalBytes += bytesLeft(target);
  const isSmall = ({ target, index }: (typeof places)[number]): boolean =>
    bytesOf(chunksLeft(target, index)) < SMALL_BYTES;
  // The second pass finds all partitions whole, unless a topic without fsync has lost records
  // meanwhile.
  for (let pass = 0; pass < 2; pass++)
    for (const [areSmall, some] of Map.groupBy(places, isSmall))
      await forEachLimited(some, areSmall ? 8 * AT_A_TIME : AT_A_TIME, ({ target, index }) =>
        restorePartition(deps, target, index, pieceBytes),
      );
}
