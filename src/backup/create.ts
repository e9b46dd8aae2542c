import { forEachLimited } from '../env/serial-lane.ts';
import { imageRecords, topicsByName } from '../metadata/image.ts';
import { encodeMetadataRecord } from '../metadata/metadata-record-codec.ts';
import { backupMethods } from '../rpc/api/services.ts';
import { type Archive, idOf, timeOf } from './archive.ts';
import { type Cluster, isPassing } from './cluster.ts';
import { type Break, copyPartition, endOf, resume } from './copy-partition.ts';
import { type Cut, type CutPartition, takeCut } from './cut.ts';
import {
  chunkName,
  filesOf,
  folderOf,
  type Manifest,
  type PartitionBackup,
  type PartitionCopy,
  type Unfinished,
} from './manifest.ts';
import { BackupError, DamageError } from './store.ts';
import { AT_A_TIME, type Transfer } from './transfer.ts';

/** Each round copies only what the one before has left, so the rounds get short. */
const MAX_ROUNDS = 20;
const SAVE_MS = 1_000;
const METADATA_TYPES = ['user', 'acl', 'quota', 'access-file', 'group-config', 'queue'];

const BREAKS: { readonly [reason in Break]: string | undefined } = {
  diverged: 'its log no longer has the records of the last backup',
  tombstones: 'it has dropped tombstones that the last backup never saw',
  outgrown: undefined,
};

export interface BackupParts {
  readonly cluster: Cluster;
  readonly archive: Archive;
  readonly transfer: Transfer;
  warn(text: string): void;
}

/** @param isFull reuses nothing of earlier backups */
export async function createBackup(parts: BackupParts, isFull = false): Promise<Manifest> {
  const { cluster, archive } = parts;
  const { clusterId } = (await cluster.snapshot()).image.cluster!;
  const ids = await archive.ids();
  const copies = new Copies(parts, await reusable(parts, ids, clusterId, isFull));
  // From now on a prune keeps the files that this backup reuses.
  await copies.save();
  const { cut, partitions } = await copyCluster(parts, copies).catch(async (error: unknown) => {
    await copies.save().catch(() => {});
    throw error;
  });
  const afterLast = ids.length === 0 ? 0 : timeOf(ids.at(-1)!) + 1;
  const manifest = manifestOf(idOf(Math.max(cut.timeMs, afterLast)), cut, partitions);
  if (cut.whyLoose !== undefined)
    parts.warn(
      `this backup may have a record without an earlier one of another partition, as the brokers could not fix one moment: ${cut.whyLoose}`,
    );
  for (const { name, restore } of topicsByName(cut.image))
    if (restore?.isRunning) parts.warn(`topic ${name} is left out, as it is being restored`);
  await archive.checkSizes(filesOf(manifest.topics));
  await archive.complete(manifest);
  await cluster.callAny(backupMethods.noteBackup, { timeMs: cut.timeMs }).catch((error: Error) => {
    parts.warn(`the backup is complete, but the cluster has not heard of it: ${error.message}`);
  });
  return manifest;
}

/** The copies of partitions so far. It saves them now and then, for the next run after an interruption. */
class Copies {
  readonly byFolder: Record<string, PartitionCopy>;
  readonly #parts: BackupParts;
  readonly #unfinished: Unfinished;
  #dueMs = 0;

  constructor(parts: BackupParts, begun: Unfinished) {
    this.byFolder = { ...begun.copies };
    this.#parts = parts;
    this.#unfinished = { ...begun, copies: this.byFolder };
  }

  async set(folder: string, copy: PartitionCopy): Promise<void> {
    this.byFolder[folder] = copy;
    if (this.#parts.cluster.env.clock.monotonicMs() >= this.#dueMs) await this.save();
  }

  async save(): Promise<void> {
    const { clock } = this.#parts.cluster.env;
    const beganMs = clock.monotonicMs();
    this.#dueMs = Number.POSITIVE_INFINITY;
    await this.#parts.archive.saveUnfinished(this.#unfinished);
    // A long list of chunks must not take the time of the records.
    this.#dueMs = beganMs + Math.max(SAVE_MS, 20 * (clock.monotonicMs() - beganMs));
  }
}

/** What an interrupted run has copied, or else the newest backup, as far as the files are there. */
async function reusable(
  { archive, warn }: BackupParts,
  ids: readonly string[],
  clusterId: string,
  isFull: boolean,
): Promise<Unfinished> {
  const passOver = (error: unknown): undefined => {
    if (!(error instanceof DamageError)) throw error;
    warn(`${error.message}, so this backup does not build on it`);
  };
  let newest: Manifest | undefined;
  for (const id of ids.toReversed()) newest ??= await archive.manifest(id).catch(passOver);
  // The backups of a new, empty cluster would push out those that can fill it.
  if (newest !== undefined && newest.clusterId !== clusterId)
    throw new BackupError(
      `${archive.store.location} has backups of cluster ${newest.clusterId}, and this is cluster ${clusterId}; give each cluster a destination of its own`,
    );
  const unfinished = await archive.unfinished().catch(passOver);
  const goesOn = unfinished?.clusterId === clusterId && (unfinished.isFull || !isFull);
  const known = goesOn ? Object.entries(unfinished.copies) : copiesIn(isFull ? undefined : newest);
  const files = await archive.files('data/');
  const copies = known.map(([folder, copy]) => {
    const lost = copy.chunks.find(
      (each) => files.get(chunkName(folder, each))?.bytes !== each.bytes,
    );
    if (lost === undefined) return [folder, copy];
    warn(`${chunkName(folder, lost)} is missing or cut short, so its records are copied again`);
    return [folder, { ...copy, chunks: copy.chunks.slice(0, copy.chunks.indexOf(lost)) }];
  });
  return {
    clusterId,
    isFull: goesOn ? unfinished.isFull : isFull,
    copies: Object.fromEntries(copies),
  };
}

const copiesIn = (manifest: Manifest | undefined): [string, PartitionCopy][] =>
  (manifest?.topics ?? []).flatMap(({ topicId, partitions }) =>
    partitions.map((copy, index): [string, PartitionCopy] => [folderOf(topicId, index), copy]),
  );

/** Takes a cut and copies up to it. If a log has changed under the copy, the next round takes a new cut. */
async function copyCluster(parts: BackupParts, copies: Copies) {
  const { cluster, transfer } = parts;
  for (let round = 1; ; round++) {
    const cut = await cluster.persist(() =>
      takeCut(cluster, ({ folder }) => endOf(copies.byFolder[folder])),
    );
    transfer.totalBytes = transfer.doneBytes;
    for (const log of cut.partitions) {
      const { copy, broken } = resume(copies.byFolder[log.folder], log, log.led.leaderEpoch);
      if (broken && BREAKS[broken]) parts.warn(`${log.name} is copied anew: ${BREAKS[broken]}`);
      copies.byFolder[log.folder] = copy;
      transfer.totalBytes += bytesLeft(log, copy);
    }
    const partitions = new Map<string, PartitionBackup>();
    let obstacle: unknown;
    // Compaction spoils a cut after a while, so its partitions come first.
    const inOrder = cut.partitions.toSorted((a, b) => Number(b.compacted) - Number(a.compacted));
    await forEachLimited(inOrder, AT_A_TIME, async (log) => {
      const { folder } = log;
      const onCopied = (copy: PartitionCopy) => copies.set(folder, copy);
      try {
        partitions.set(
          folder,
          await copyPartition(log, copies.byFolder[folder]!, { ...parts, onCopied }),
        );
      } catch (error) {
        if (!isPassing(error) || round === MAX_ROUNDS) throw error;
        obstacle = error;
      }
    });
    if (obstacle === undefined) return { cut, partitions };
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
  id: string,
  { image, timeMs, accessMode, topicDefaults, whyLoose }: Cut,
  copied: ReadonlyMap<string, PartitionBackup>,
): Manifest {
  const topics = topicsByName(image).filter(({ topicId }) => copied.has(folderOf(topicId, 0)));
  return {
    ...{ id, clusterId: image.cluster!.clusterId, timeMs, accessMode, topicDefaults },
    settings: Object.fromEntries(image.brokerConfigs.get(null) ?? []),
    ...(whyLoose !== undefined && { isLoose: true }),
    nextProducerId: image.nextProducerId,
    metadata: [...imageRecords(image)]
      .filter(({ type }) => METADATA_TYPES.includes(type))
      .map((record) => Buffer.from(encodeMetadataRecord(record)).toString('base64')),
    topics: topics.map(({ name, topicId, nameAtUpgrade, configs, restore, partitions }) => ({
      nameAtUpgrade,
      ...{ name, topicId, configs: Object.fromEntries(configs), origins: restore?.origins ?? [] },
      replicationFactor: Math.max(
        ...partitions.map(({ replicas, removing }) => replicas.length - removing.length),
      ),
      partitions: partitions.map((_, index) => copied.get(folderOf(topicId, index))!),
    })),
  };
}
