import { forEachLimited } from '../../base/env/concurrency.ts';
import { aclText } from '../../base/model/acl.ts';
import type { AccessImage } from '../../core/metadata/access.ts';
import { endsOf } from '../../core/metadata/growths.ts';
import { imageRecords, topicsByName } from '../../core/metadata/image.ts';
import { encodeMetadataRecord } from '../../core/metadata/metadata-record-codec.ts';
import { isPassing } from './cluster.ts';
import type { Copies, CreateDeps } from './copies.ts';
import { type Break, type CopyDeps, copyPartition, endOf, resume } from './copy-partition.ts';
import { type Cut, type CutPartition, takeCut } from './cut.ts';
import { folderOf, type Manifest, type PartitionBackup, type PartitionCopy } from './manifest.ts';
import { AT_A_TIME } from './transfer.ts';

/** Each round copies only what the one before has left, so the rounds get short. */
const MAX_ROUNDS = 20;
const METADATA_TYPES = ['user', 'acl', 'quota', 'access-file', 'group-config', 'queue'];

const BREAKS: { readonly [reason in Break]: string | undefined } = {
  diverged: 'its log no longer has the records of the last backup',
  tombstones: 'it has dropped tombstones that the last backup never saw',
  outgrown: undefined,
};

/** Stores all records up to a new cut. No backup counts until `content` is stored as a manifest. */
export async function copyCluster(
  deps: CreateDeps,
  copies: Copies,
  isMerged: boolean,
): Promise<{ readonly cut: Cut; readonly content: Omit<Manifest, 'id'> }> {
  const { cut, partitions } = await copyPartitions(deps, copies, isMerged);
  await copies.pack(partitions);
  const { keys, rereadTo } = copies;
  const content = manifestOf(cut, partitions, deps.excluded);
  return { cut, content: { ...content, ...keys, ...(rereadTo && { rereadTo }) } };
}

/**
 * Takes a cut and copies up to it. If a log has changed under the copy, the next round takes a new
 * cut.
 */
async function copyPartitions(deps: CreateDeps, copies: Copies, isMerged: boolean) {
  const { cluster, transfer } = deps;
  for (let round = 1; ; round++) {
    const cut = await cluster.retry(() =>
      takeCut(cluster, ({ folder }) => endOf(copies.byFolder.get(folder)), deps.excluded),
    );
    await copies.trim(cut.partitions);
    transfer.totalBytes = transfer.doneBytes;
    for (const log of cut.partitions) {
      const known = copies.byFolder.get(log.folder);
      const { copy, broken } = resume(known, log, log.led.leaderEpoch, isMerged);
      if (broken && BREAKS[broken]) deps.warn(`${log.name} is copied anew: ${BREAKS[broken]}`);
      const begunMs = known === undefined || broken ? cut.timeMs : known.begunMs;
      copies.byFolder.set(log.folder, { ...copy, begunMs });
      transfer.totalBytes += bytesLeft(log, copy);
    }
    const partitions = new Map<string, PartitionBackup>();
    let lastError: unknown;
    let failure: unknown;
    // Compaction spoils a cut after a while, so its partitions come first.
    const inOrder = cut.partitions.toSorted((a, b) => Number(b.compacted) - Number(a.compacted));
    await forEachLimited(inOrder, AT_A_TIME, async (log) => {
      const { folder } = log;
      const onCopied = (copy: PartitionCopy) => copies.set(folder, copy);
      const write: CopyDeps['write'] = (facts, batches) =>
        failure === undefined
          ? copies.chunks.write(folder, facts, batches)
          : Promise.reject(failure);
      if (failure !== undefined) return;
      try {
        const begun = copies.byFolder.get(folder)!;
        const copied = await copyPartition(log, begun, { ...deps, write, onCopied });
        partitions.set(folder, { ...copied, chunks: await copies.moveToPages(folder) });
      } catch (error) {
        if (!isPassing(error) || round === MAX_ROUNDS) failure ??= error;
        lastError = error;
      }
    });
    // Only now, as no file may be written after the lease has ended.
    if (failure !== undefined) throw failure;
    if (lastError === undefined) return { cut, partitions };
  }
}

function bytesLeft(
  { startOffset, endOffset, sizeBytes }: CutPartition,
  copy: PartitionCopy,
): number {
  const left = endOffset - Math.max(startOffset, endOf(copy));
  return left <= 0 ? 0 : Math.round((sizeBytes * left) / (endOffset - startOffset));
}

function manifestOf(
  { image, timeMs, cutEndMs, accessMode, topicDefaults, whyLoose }: Cut,
  copied: ReadonlyMap<string, PartitionBackup>,
  excludedNames: readonly string[] = [],
): Omit<Manifest, 'id'> {
  const excluded = topicsByName(image)
    .filter(({ name }) => excludedNames.includes(name))
    .map(({ name, topicId }) => ({ name, topicId }));
  const topics = topicsByName(image).filter(({ topicId }) => copied.has(folderOf(topicId, 0)));
  return {
    clusterId: image.cluster!.clusterId,
    timeMs,
    cutEndMs,
    accessMode,
    topicDefaults,
    settings: Object.fromEntries(image.brokerConfigs.get(null) ?? []),
    ...(whyLoose !== undefined && { isLoose: true }),
    ...(excluded.length > 0 && { excluded }),
    nextProducerId: image.nextProducerId,
    metadata: [...imageRecords(image)]
      .filter(({ type }) => METADATA_TYPES.includes(type))
      .map((record) => Buffer.from(encodeMetadataRecord(record)).toString('base64')),
    ...accessFileOf(image.access),
    topics: topics.map(
      ({ name, topicId, nameAtUpgrade, configs, restore, growths, partitions }) => ({
        nameAtUpgrade,
        name,
        topicId,
        configs: Object.fromEntries(configs),
        origins: restore?.origins ?? [],
        ...(growths && { growths: endsOf(growths) }),
        replicationFactor: Math.max(
          ...partitions.map(({ replicas, removing }) => replicas.length - removing.length),
        ),
        partitions: partitions.map((_, index) => copied.get(folderOf(topicId, index))!),
      }),
    ),
  };
}

function accessFileOf(access: AccessImage): Pick<Manifest, 'accessFile'> {
  const { fileContent: file, fileRevision } = access;
  if (file?.revision !== fileRevision) return {};
  const users = file.users.map(({ name }) => name);
  return {
    accessFile: { users, acls: file.acls.map(aclText), digests: file.digests },
  };
}
