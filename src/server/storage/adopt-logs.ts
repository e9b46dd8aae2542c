import { type GivenSettings, parseSettings } from '../../base/config/parse-settings.ts';
import type { Env } from '../../base/env/ports.ts';
import { replaceFile } from '../../base/env/replace-file.ts';
import {
  NO_PRODUCER_ID,
  type NodeId,
  offset,
  partitionName,
  producerId,
  type TopicId,
  type TopicPartition,
} from '../../base/model/ids.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { noMetrics } from '../../base/telemetry/no-metrics.ts';
import { Controller } from '../../core/controller/controller.ts';
import { controllerSettings } from '../../core/controller/controller-config.ts';
import type { Checkpoints } from '../../core/log/format/checkpoints.ts';
import {
  formatTopicId,
  IDENTITY_FILE,
  offsetsOf,
  parseFolder,
  parseTopicId,
  TOPIC_ID_FILE,
} from '../../core/log/format/file-names.ts';
import type { Log } from '../../core/log/log.ts';
import { type FoundJournal, readJournal } from '../../core/log/recovery/journal-replay.ts';
import { readIfThere } from '../../core/log/segment/index-files.ts';
import { topicLogDefaultSettings, topicLogSettings } from '../../core/log/topic-config.ts';
import { readCheckpoints } from '../../core/log/write/checkpoint-file.ts';
import { type MetadataImage, topicByName } from '../../core/metadata/image.ts';
import { controllerFeatures } from '../../features/controller-features.ts';
import { checkCopiedFolder, statedLogStart } from './copied-folder.ts';
import { DataDirectory } from './data-directory.ts';
import { describeLog } from './describe-log.ts';

export interface AdoptOptions {
  /** The data directory of a stopped node. */
  readonly dataDir: string;
  readonly nodeId: NodeId;
  /** What becomes of records that seem to have been deleted in Kafka. Undefined refuses them. */
  readonly deleted?: 'drop' | 'keep' | undefined;
}

/** The content of an adopted partition. */
export interface AdoptedLog {
  readonly partition: string;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
}

/** Adopting uses the default settings, as none of the node's settings matters to it. */
const SETTINGS: GivenSettings = new Map();
const IO_THREADS = 4;

/**
 * Adopts partition folders that were copied from Kafka into the data directory, over those of an
 * existing topic of the same name. It checks all batches, rebuilds the indexes, and raises the
 * leader epochs and producer ids in the metadata to those of the logs. It may be repeated.
 *
 * @returns the adopted logs; none if no folder was copied in
 * @throws Error if the folder is not a data directory or is in use, or if a copy is damaged,
 *   belongs to no topic, replaces a log with records, or needs `deleted`. No log is changed then. If recovery finds
 *   other damage, the sound logs are adopted, and the error names them
 */
export async function adoptLogs(
  { dataDir: path, nodeId, deleted }: AdoptOptions,
  env: Env,
  logger: Logger,
): Promise<AdoptedLog[]> {
  if ((await env.files.stat(`${path}/${IDENTITY_FILE}`)) === undefined) {
    throw new Error(`${path} is not a data directory of a node; give the one that varve start has`);
  }
  const options = { path, nodeId, clusterId: '', settings: SETTINGS, ioThreads: IO_THREADS };
  let failure: unknown;
  const fail = (error: unknown): void => {
    failure ??= error;
  };
  const data = await DataDirectory.open(options, env, logger, fail);
  try {
    const config = parseSettings(controllerSettings, SETTINGS);
    const { quorum, identity } = data;
    const controller = new Controller(
      controllerFeatures,
      config,
      env.random,
      quorum,
      identity,
      topicLogSettings,
    );
    await data.leadAlone(controller.replica);
    await controller.raiseOldData();
    const folders = await foreignFolders(path, controller.image, env);
    if (deleted === undefined) await checkNoneDeleted(path, folders, env);
    await takeFolders(path, folders, env);
    const adopted = new Set(folders.map(({ name }) => name));
    const starts = await statedStarts(
      path,
      deleted === 'drop' ? await env.files.list(path) : [],
      env,
    );
    const opened = await openLogs(data, controller, fail);
    const logs = opened.filter(({ corruption }) => corruption === null);
    const older = logs.filter((log) => adopted.has(nameOf(log)) || isAhead(log, controller.image));
    // First, so that a repeat after a crash still finds these logs ahead of the metadata.
    for (const log of older) {
      const start = Math.min(starts.get(nameOf(log)) ?? 0, log.logEndOffset);
      if (start > log.logStartOffset) await log.advanceLogStart(offset(start));
    }
    await controller.adoptLogs({
      epochs: older.map(({ topicId, topicPartition, leaderEpochs }) => ({
        topicId,
        partition: topicPartition.partition,
        leaderEpoch: leaderEpochs.latestEpoch,
      })),
      largestProducerId: logs
        .flatMap((log) => Array.from(log.producers, ({ id }) => id))
        .reduce((largest, id) => producerId(Math.max(largest, id)), NO_PRODUCER_ID),
    });
    if (failure !== undefined) throw failure;
    const damaged = opened.find(({ corruption }) => corruption !== null);
    if (damaged !== undefined)
      throw new Error(
        `${damaged.corruption}; adopted: ${older.map(nameOf).join(', ') || 'nothing'}`,
      );
    return older.map((log) => ({
      partition: nameOf(log),
      logStartOffset: log.logStartOffset,
      logEndOffset: log.logEndOffset,
    }));
  } finally {
    await data.close();
  }
}

const nameOf = ({ topicPartition }: Log): string => partitionName(topicPartition);

/** Where Kafka's readers began, by the names of the folders in which earlier records are left. */
async function statedStarts(
  path: string,
  names: readonly string[],
  { files }: Env,
): Promise<Map<string, number>> {
  const starts = new Map<string, number>();
  for (const name of names.filter((each) => parseFolder(each)?.kind === 'partition')) {
    const start = await statedLogStart(`${path}/${name}`, files);
    const [first = start] = offsetsOf(await files.list(`${path}/${name}`), '.log');
    if (start > first) starts.set(name, start);
  }
  return starts;
}

/** Only the operator can decide, as the file that states the start has no checksum. */
async function checkNoneDeleted(
  path: string,
  folders: readonly ForeignFolder[],
  env: Env,
): Promise<void> {
  const starts = await statedStarts(
    path,
    folders.map(({ name }) => name),
    env,
  );
  if (starts.size === 0) return;
  const ranges = Array.from(
    starts,
    ([name, start]) => `${name}: the records before offset ${start}`,
  );
  throw new Error(
    `nothing was adopted: ${ranges.join('; ')} seem to have been deleted in Kafka. If Kafka's earliest offsets agree, give --deleted drop; --deleted keep lets clients read them again`,
  );
}

/** A folder that has the name of a known topic, but another topic id or none. */
interface ForeignFolder {
  readonly name: string;
  readonly topicId: TopicId;
}

/** Finds the folders that were copied in, and writes nothing. */
async function foreignFolders(
  path: string,
  image: MetadataImage,
  { files }: Env,
): Promise<ForeignFolder[]> {
  const found: ForeignFolder[] = [];
  const checkpoints = await readCheckpoints(files, path);
  const journal = await readJournal(files, path, checkpoints.journal);
  for (const name of await files.list(path)) {
    const folder = parseFolder(name);
    if (folder?.kind !== 'partition') continue;
    const content = await readIfThere(files, `${path}/${name}/${TOPIC_ID_FILE}`);
    const stated = content && parseTopicId(new TextDecoder().decode(content));
    const isOwn = (id: TopicId): boolean => image.topics.has(id) || image.removedTopics.has(id);
    if (stated !== undefined && isOwn(stated)) continue;
    const { topic, partition } = folder.topicPartition;
    const known = topicByName(image, topic);
    if (known?.partitions[partition] === undefined) {
      throw new Error(
        `${path}/${name} is of no topic that is known; make topic ${topic} with at least ${partition + 1} partitions first`,
      );
    }
    const { topicId } = known;
    if (hasHadRecords({ ...folder.topicPartition, topicId }, checkpoints, journal)) {
      throw new Error(
        `${path}/${name} takes the place of a log that has had records here; move the folder away, delete topic ${topic} and make it anew, and copy the folder in again`,
      );
    }
    const takesAborts = known.partitions[partition].transactionsFrom === undefined;
    await checkCopiedFolder(`${path}/${name}`, files, takesAborts);
    found.push({ name, topicId });
  }
  return found;
}

/** Recovery would apply the checkpoint and the journal of an earlier log to the new one. */
function hasHadRecords(
  key: TopicPartition & { readonly topicId: TopicId },
  checkpoints: Checkpoints,
  journal: FoundJournal,
): boolean {
  const checkpoint = checkpoints.logs.get(partitionName(key));
  const hasEnded = checkpoint?.topicId === key.topicId && checkpoint.endOffset > 0;
  return hasEnded || journal.writesOf(key).length > 0;
}

/** Writes into each folder the id of the topic of its name. */
async function takeFolders(
  path: string,
  folders: readonly ForeignFolder[],
  { files }: Env,
): Promise<void> {
  for (const { name, topicId } of folders) {
    const bytes = new TextEncoder().encode(formatTopicId(topicId));
    await replaceFile(files, `${path}/${name}`, TOPIC_ID_FILE, bytes);
  }
}

/** Recovers all logs. */
async function openLogs(
  data: DataDirectory,
  { image }: Controller,
  onFailure: (error: unknown) => void,
): Promise<Log[]> {
  const defaults = parseSettings(topicLogDefaultSettings, SETTINGS);
  const directory = await data.openLogs(
    {
      describe: (partition, topicId) => describeLog(image, partition, topicId, defaults),
      // Retention must delete nothing before the node serves.
      highWatermark: (log) => log.logStartOffset,
      onFailure,
      onFlushStall() {},
    },
    noMetrics,
  );
  return [...directory.logs()];
}

/** Whether a log has leader epochs that the metadata do not know. */
function isAhead({ topicId, topicPartition, leaderEpochs }: Log, image: MetadataImage): boolean {
  const known = image.topics.get(topicId)?.partitions[topicPartition.partition];
  return known !== undefined && leaderEpochs.latestEpoch > known.leaderEpoch;
}
