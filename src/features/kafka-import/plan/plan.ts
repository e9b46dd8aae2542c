import { nameList } from '../../../base/model/name-list.ts';
import type { TopicSpec } from '../../../client/api/admin-topics.ts';
import { VarveError } from '../../../client/errors.ts';
import { isBeingImported } from '../../../core/metadata/backups.ts';
import {
  activeStandby,
  hasReservedPrefix,
  type MetadataImage,
  topicByName,
} from '../../../core/metadata/image.ts';
import { targetOf } from '../../../core/metadata/partition-health.ts';
import type { Cluster } from '../../backup/cluster.ts';
import { BackupError } from '../../backup/errors.ts';
import { readGroups } from '../source/groups.ts';
import type { Kafka, KafkaTopic } from '../source/kafka.ts';
import { estimateSize, readSizes, roomFor } from './disks.ts';
import { type Rights, readRights } from './rights.ts';
import { type Configs, readSettings, type Settings } from './settings.ts';

export interface ImportOptions {
  /** Undefined for all topics that the user may see, but Kafka's own. */
  readonly topics: readonly string[] | undefined;
  readonly configs: Configs;
  readonly replicationFactor: number | undefined;
  /** Groups that neither move nor hold up the cut-over. */
  readonly skippedGroups: readonly string[];
}

export interface TopicPlan extends Omit<Settings, 'tombstoneMs'> {
  readonly name: string;
  /** Names the cluster and the topic in Kafka. */
  readonly source: string;
  readonly isBegun: boolean;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /** Of one replica in Kafka, estimated if it is tiered there. Undefined if Kafka does not tell. */
  readonly bytes: number | undefined;
}

export interface Plan {
  readonly topics: readonly TopicPlan[];
  /** Topics of applications whose names Varve reserves. */
  readonly topicsLeftOut: readonly string[];
  /** The topics that an earlier run has opened. */
  readonly openTopics: readonly string[];
  readonly groups: readonly {
    readonly groupId: string;
    readonly offsetCount: number;
    readonly hasMembers: boolean;
  }[];
  /** The groups that are skipped, and share groups. */
  readonly groupsLeftOut: readonly { readonly groupId: string; readonly reason: string }[];
  readonly rights: Rights | undefined;
  /** For all replicas. Undefined if Kafka does not tell its sizes. */
  readonly disks: { readonly neededBytes: number; readonly roomBytes: number } | undefined;
}

/** Reads both clusters, and changes neither. */
export async function makePlan(
  cluster: Cluster,
  kafka: Kafka,
  options: ImportOptions,
): Promise<Plan> {
  // Only once, so that a wrong address, login or name fails at once.
  const { names: chosenNames, reserved } = await chooseTopics(kafka, options.topics);
  const chosen = await kafka.describe(chosenNames);
  return await cluster.retry(async () => {
    const { image } = await cluster.snapshot();
    checkTarget(image, chosen);
    const isOpen = ({ name }: KafkaTopic): boolean =>
      topicByName(image, name)?.restore?.isRunning === false;
    const closed = chosen.filter((topic) => !isOpen(topic));
    const names = new Set(closed.map(({ name }) => name));
    const { skippedGroups } = options;
    const query = { topics: names, skippedGroups, requireStable: false };
    const { groups, shareGroupIds } = await readGroups(kafka, query);
    const settings = await readSettings(kafka, [...names], options.configs);
    const sizes = await readSizes(kafka, closed);
    const topics: TopicPlan[] = [];
    for (const each of closed) {
      const { name, source, partitions } = each;
      const { configs, leftOut, isTiered } = settings.get(name)!;
      if (isTiered && sizes.has(name))
        sizes.set(name, Math.max(sizes.get(name)!, await estimateSize(kafka, each)));
      const known = topicByName(image, name);
      const topic = { name, partitionCount: partitions.length, configs };
      const wanted = { ...topic, replicationFactor: options.replicationFactor ?? 0 };
      const replicationFactor = known
        ? targetOf(known.partitions[0]!).length
        : await validate(cluster, wanted);
      topics.push({
        ...topic,
        source,
        replicationFactor,
        leftOut,
        isTiered,
        isBegun: known !== undefined,
        bytes: sizes.get(name),
      });
    }
    const neededBytes = topics
      .filter(({ configs }) => configs['remote.storage.enable'] !== 'true')
      .reduce((sum, { bytes = 0, replicationFactor }) => sum + bytes * replicationFactor, 0);
    return {
      topics,
      topicsLeftOut: reserved,
      openTopics: chosen.filter(isOpen).map(({ name }) => name),
      groups: groups.map(({ groupId, offsets, isBusy }) => ({
        groupId,
        offsetCount: offsets.length,
        hasMembers: isBusy,
      })),
      groupsLeftOut: [
        ...skippedGroups.map((groupId) => ({ groupId, reason: 'it is skipped' })),
        ...shareGroupIds.map((groupId) => ({
          groupId,
          reason: 'it is a share group; let it finish its records in Kafka',
        })),
      ],
      rights: await readRights(kafka),
      disks:
        sizes.size === 0
          ? undefined
          : { neededBytes, roomBytes: await roomFor(cluster, image, names) },
    };
  });
}

export async function chooseTopics(
  kafka: Kafka,
  given: readonly string[] | undefined,
): Promise<{ readonly names: string[]; readonly reserved: string[] }> {
  const refused = given?.filter(hasReservedPrefix) ?? [];
  if (refused.length > 0)
    throw new BackupError(
      `${nameList(refused)} cannot move, as Varve reserves the names that begin with __; the offsets of groups move with their topics`,
    );
  const all =
    given ??
    (await kafka.metadata(null)).topics
      .flatMap(({ name, isInternal }) => (isInternal ? [] : name))
      .sort();
  const names = [...new Set(all)].filter((name) => !hasReservedPrefix(name));
  if (names.length === 0) throw new BackupError('Kafka has no topic that this user may describe');
  return { names, reserved: all.filter(hasReservedPrefix) };
}

function checkTarget(image: MetadataImage, topics: readonly KafkaTopic[]): void {
  if (activeStandby(image) !== undefined)
    throw new BackupError('this cluster is a standby; import into the active cluster');
  for (const { name, source } of topics) {
    const known = topicByName(image, name);
    if (known === undefined || known.restore?.source === source) continue;
    throw new VarveError(
      'TOPIC_ALREADY_EXISTS',
      isBeingImported(known)
        ? `topic ${name} is a copy of another topic: Kafka's was created again, or this is another Kafka; "varve kafka import ${name} --abandon" deletes the copy`
        : `topic ${name} exists in Varve, and is no unfinished copy of Kafka's; leave it out, or delete it if nobody needs its records`,
    );
  }
}

/** Returns the replication factor that the topic would get. */
async function validate(
  { client, limits }: Cluster,
  { replicationFactor, ...topic }: Required<TopicSpec>,
): Promise<number> {
  const spec = { ...topic, ...(replicationFactor > 0 && { replicationFactor }) };
  return (await client.admin().createTopic(spec, { validateOnly: true, ...limits }))
    .replicationFactor;
}
