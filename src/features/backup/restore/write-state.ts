import { mapLimited } from '../../../base/env/concurrency.ts';
import { producerId, type TopicId } from '../../../base/model/ids.ts';
import { adminMethods, backupMethods } from '../../../base/rpc/api/services.ts';
import type { BeginRestoreRequest } from '../../../base/rpc/generated/varve/v1/backup.ts';
import { partsOf } from '../../../client/cluster/leader-calls.ts';
import { errorOfMessage, VarveError } from '../../../client/errors.ts';
import { activeStandby, type MetadataImage, topicByName } from '../../../core/metadata/image.ts';
import { encodeMetadataRecord } from '../../../core/metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../../../core/metadata/metadata-records.ts';
import { PRODUCER_ID_GAP } from '../../../core/metadata/recovery-gaps.ts';
import type { Cluster } from '../cluster.ts';
import type { BackupDeps } from '../create.ts';
import { BackupError } from '../errors.ts';
import type { Manifest } from '../manifest.ts';
import { AT_A_TIME } from '../transfer.ts';
import type { Target } from './fill-partition.ts';
import type { Facts } from './inspect-target.ts';
import { sourceText } from './options.ts';
import type { Decision } from './plan.ts';
import type { TopicPlan } from './plan-topics.ts';
import { WaitingRecords } from './schedules.ts';
import type { SelectedTopic } from './selection.ts';
import { isSuperseded } from './superseded.ts';
import { changesOf } from './validate.ts';
import { writeJobs, writeOffsets } from './write-progress.ts';
import { writeSchedules } from './write-schedules.ts';

/** A topic that is restored again and again remembers this many of its forebears. */
const MAX_ORIGINS = 4;

/**
 * Creates the closed topics, and writes all that is not a record. These writes could undo what
 * clients do after the restore, so they carry the restore epoch in which the plan was still valid.
 */
export async function writeState(
  deps: BackupDeps,
  facts: Facts,
  decision: Decision,
): Promise<Target[]> {
  const begun = new Set<TopicId>();
  let { image } = await deps.cluster.snapshot();
  while (!isSuperseded(facts, begun, image)) {
    const { restoreEpoch } = image;
    try {
      return await attemptWrites(deps, facts, decision, image, begun);
    } catch (error) {
      image = (await deps.cluster.snapshot().catch(() => ({ image }))).image;
      if (image.restoreEpoch === restoreEpoch) throw error;
    }
  }
  throw new BackupError(
    'another run has completed this restore, or a part of it, so this one has stopped; "varve cluster health" names the topics that are still closed',
  );
}

async function attemptWrites(
  deps: BackupDeps,
  facts: Facts,
  decision: Decision,
  image: MetadataImage,
  begun: Set<TopicId>,
): Promise<Target[]> {
  const { cluster } = deps;
  const { selection, options, metadata } = facts;
  const { plan } = decision;
  const { restoreEpoch = 0 } = image;
  const isWhole = options.topic === undefined;
  if (isWhole) await prepareCluster(cluster, facts, decision, restoreEpoch);
  const targets = await mapLimited(
    [...selection.topics.entries()],
    AT_A_TIME,
    async ([at, topic]) => {
      const source = sourceText(plan.backup, topic.backup.topicId, options);
      const topicId = await beginTopic(cluster, image, topic, plan.topics[at]!, source);
      begun.add(topicId);
      const erasedSince = facts.erased.get(topic.name)?.since;
      return {
        ...topic,
        topicId,
        erasedSince: erasedSince && (options.revives ? [] : erasedSince),
      };
    },
  );
  for (const record of isWhole ? metadata : [])
    if (record.type === 'queue') await addMetadata(cluster, [record], restoreEpoch);
  await cluster.snapshot();
  const byName = new Map(targets.map((target) => [target.name, target]));
  await writeOffsets(cluster, plan.groups, byName, restoreEpoch);
  await writeJobs(cluster, decision.queues, byName);
  if (plan.schedules.length > 0)
    await new WaitingRecords(deps, selection, options.untilMs).visit(({ name }, entries) =>
      writeSchedules(deps, byName.get(name)!, entries, restoreEpoch),
    );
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
  restoreEpoch: number,
): Promise<void> {
  await addMetadata(cluster, access.records, restoreEpoch);
  const request = { set: settings, unset: [], validateOnly: false, restoreEpoch, force: true };
  if (Object.keys(settings).length > 0)
    await cluster.callAny(adminMethods.alterBrokerConfigs, request).catch(explainMode);
  const others = metadata.filter(({ type }) => type === 'quota' || type === 'group-config');
  await addMetadata(cluster, [skippedProducerIds(manifest), ...others], restoreEpoch);
  // The alert fires if nobody backs up the new cluster.
  await cluster.callAny(backupMethods.noteBackup, { timeMs: manifest.timeMs, restoreEpoch });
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

export async function addMetadata(
  cluster: Cluster,
  all: readonly MetadataRecord[],
  restoreEpoch?: number,
): Promise<void> {
  for (const some of partsOf(all))
    await cluster.callAny(backupMethods.restoreMetadata, {
      records: some.map(encodeMetadataRecord),
      restoreEpoch,
    });
}

async function beginTopic(
  cluster: Cluster,
  image: MetadataImage,
  topic: SelectedTopic,
  plan: TopicPlan,
  source: string,
): Promise<TopicId> {
  const { restoreEpoch = 0 } = image;
  const known = topicByName(image, topic.name);
  if (known?.restore?.source !== source) {
    const request = { ...beginRequest(topic, plan, source), restoreEpoch };
    return (await cluster.callAny(backupMethods.beginRestore, request)).topicId as TopicId;
  }
  // A promotion has changed the settings through the standby.
  if (plan.changedConfigs?.length && activeStandby(image) === undefined) {
    const request = { topics: [changesOf(plan)], validateOnly: false, restoreEpoch, force: true };
    const { error } = (await cluster.callAny(adminMethods.alterConfigs, request)).topics[0]!;
    if (error !== undefined) throw errorOfMessage(error, `topic ${topic.name}`);
  }
  return known.topicId;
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
    growths: backup.growths ?? [],
    leaderEpoch: Math.max(...backup.partitions.map(({ leaderEpoch }) => leaderEpoch)),
  };
}
