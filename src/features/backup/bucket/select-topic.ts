import { hash } from 'node:crypto';
import { mapLimited } from '../../../base/env/concurrency.ts';
import { counted } from '../../../base/model/quantities.ts';
import { DamageError, orDamage } from '../../../base/object-store/store.ts';
import { endOf } from '../../tiers/format/manifest.ts';
import { stampIn } from '../../tiers/format/object-names.ts';
import type { PartitionObjects } from '../../tiers/partition-objects.ts';
import type { Snapshot } from '../cluster.ts';
import { BackupError } from '../errors.ts';
import type { Manifest, TopicBackup } from '../manifest.ts';
import { historiesOf } from '../restore/history.ts';
import { noLimit } from '../restore/limits.ts';
import { BUCKET_ID, type RestoreOptions } from '../restore/options.ts';
import type { Selection } from '../restore/selection.ts';
import { AT_A_TIME } from '../transfer.ts';
import type { BucketArchive } from './bucket-archive.ts';
import type { ChosenTopic } from './choose-topics.ts';
import { type FoundRoot, findRoot } from './find-root.ts';
import { partitionCountOf } from './stored-topics.ts';

const DEFAULT_REPLICAS = 3;
/** For a topic whose settings are unknown. They delete nothing. */
const SAFE_CONFIGS = {
  'remote.storage.enable': 'true',
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
};

export interface BucketOptions
  extends Pick<
    RestoreOptions,
    | 'topic'
    | 'as'
    | 'configs'
    | 'replicationFactor'
    | 'recordsOnly'
    | 'isDryRun'
    | 'revives'
    | 'force'
  > {
  /** With `topic`: how many partitions it had, if the bucket does not know. */
  readonly partitionCount?: number | undefined;
  /** Leaves gaps for lost objects. */
  readonly skipsLost?: boolean | undefined;
}

export interface BucketSelection extends Selection {
  /** The number of erase markers among the records. */
  readonly markers: number;
}

/** Presents a topic of the bucket as a backup that has nothing else. */
export async function selectTopic(
  archive: BucketArchive,
  topic: ChosenTopic,
  { image }: Snapshot,
  options: BucketOptions,
): Promise<BucketSelection> {
  const { topicId, name, original, description } = topic;
  const indexes = Array.from({ length: countPartitions(topic, options) }, (_, index) => index);
  const found = await mapLimited(indexes, AT_A_TIME, async (partition) => {
    const objects = archive.objectsOf({ topicId, partition });
    const known = description?.partitions[partition];
    const own = await findRoot(objects, topic.roots.get(partition) ?? [], known, options.skipsLost);
    const epochs = [known?.leaderEpoch, stampIn(own.name), own.root.epochs.at(-1)?.epoch];
    const leaderEpoch = Math.max(0, ...epochs.map((each) => each ?? 0));
    const backup = archive.add(
      { topicId, partition },
      `${name}-${partition}`,
      own.root,
      leaderEpoch,
    );
    return { ...own, hasKeys: await hasKeyHashes(objects, own), backup };
  });
  const markers = found
    .flatMap(({ root }) => root.pages)
    .reduce((sum, page) => sum + page.markers, 0);
  const isStore = markers > 0 || found.some(({ hasKeys }) => hasKeys);
  const backup: TopicBackup = {
    topicId,
    name: original?.name ?? name,
    replicationFactor:
      original?.replicationFactor ?? Math.min(DEFAULT_REPLICAS, image.brokers.size),
    configs: original?.configs ?? { ...SAFE_CONFIGS, ...(isStore && { 'key.index': 'events' }) },
    origins: original?.origins ?? [],
    growths: original?.growths,
    partitions: found.map((each) => each.backup),
  };
  const choice = found.map((each) => [each.name, each.root.startOffset]);
  const manifest: Manifest = {
    // A run continues an earlier one only if both have chosen the same roots.
    id: BUCKET_ID + hash('sha256', JSON.stringify(choice)).slice(0, 16),
    clusterId: '',
    timeMs: topic.modifiedMs,
    accessMode: description?.isEnforced ? 'enforce' : 'off',
    settings: {},
    topicDefaults: original?.defaults ?? {},
    nextProducerId: description?.nextProducerId ?? 0,
    metadata: [],
    topics: [backup],
  };
  const histories = historiesOf(backup);
  return {
    manifest,
    topics: [{ backup, name, histories, limits: histories.map(noLimit) }],
    warnings: [...warningsOf(topic, found, isStore, options)],
    markers,
  };
}

function countPartitions(topic: ChosenTopic, { partitionCount }: BucketOptions): number {
  const least = Math.max(partitionCountOf(topic), topic.original?.partitions.length ?? 0);
  if (partitionCount === undefined || partitionCount === least) return least;
  if (topic.original === undefined && partitionCount > least) return partitionCount;
  throw new BackupError(
    `topic ${topic.name} had ${topic.original ? '' : 'at least '}${counted(least, 'partition')}, so --partitions cannot be ${partitionCount}`,
  );
}

/** Only an event store has hashes of its keys. */
async function hasKeyHashes(objects: PartitionObjects, { root }: FoundRoot): Promise<boolean> {
  if (root.pages.length === 0) return false;
  const first = await orDamage(objects.chunkAt(root, root.startOffset));
  const last = await orDamage(objects.chunkAt(root, endOf(root) - 1));
  let hasKeys = false;
  for (const chunk of [first, last]) {
    const hashes = chunk instanceof DamageError ? [] : await orDamage(objects.keyHashes(chunk));
    hasKeys ||= !(hashes instanceof DamageError) && hashes.length > 0;
  }
  return hasKeys;
}

function* warningsOf(
  { name, description, original }: ChosenTopic,
  found: readonly FoundRoot[],
  isStore: boolean,
  { partitionCount, skipsLost }: BucketOptions,
): Generator<string> {
  for (const [index, { damage, root }] of found.entries())
    if (damage !== undefined)
      yield `${name}-${index} ends before offset ${endOf(root)}, without later uploads and their erasures, as ${damage.message}${skipsLost ? '' : '; put the object back, or add --skip-lost'}`;
  if (description?.state === 'deleted') yield `topic ${description.name} had been deleted`;
  if (description?.state === 'restoring')
    yield `the old cluster had not finished its own restore of ${description.name}`;
  if (description !== undefined) return;
  yield `the bucket does not tell who last led ${name}; after an unclean election, the last records of a partition may be some that the old cluster had given up`;
  if (original !== undefined) {
    yield `${name} gets the settings that this cluster has for ${original.name}, as the bucket has none`;
    return;
  }
  yield `the bucket has no settings of ${name}, so it becomes a tiered ${isStore ? 'event store' : 'topic'} that keeps all records, unless --config says otherwise`;
  if (partitionCount === undefined)
    yield `${name} gets the ${counted(found.length, 'partition')} that the bucket shows; if it had more, give --partitions, or keys will map to the wrong ones`;
}
