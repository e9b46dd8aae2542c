import { mapLimited } from '../../../base/env/concurrency.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { backupMethods } from '../../../base/rpc/api/services.ts';
import type {
  PartitionEnd,
  RestoreBatchesResponse,
} from '../../../base/rpc/generated/varve/v1/backup.ts';
import type { Method } from '../../../base/rpc/method.ts';
import { Retry } from '../../../client/retry.ts';
import { type Arrivals, NO_ARRIVALS } from '../../../core/log/arrivals.ts';
import { liveTopic, type TopicImage } from '../../../core/metadata/image.ts';
import { type Cluster, StaleError } from '../cluster.ts';
import type { BackupDeps } from '../create.ts';
import { findErasures } from '../erasures.ts';
import { BackupError } from '../errors.ts';
import { bytesOf, type Entry } from '../manifest.ts';
import { AT_A_TIME } from '../transfer.ts';
import { allChunksOf, batchesOf, chunksWithin } from './history.ts';
import type { ErasedSince } from './later-erasures.ts';
import { restoredBatch } from './restored-batches.ts';
import type { SelectedTopic } from './selection.ts';

/** Up to this size, the time goes into waiting for the brokers. */
export const SMALL_BYTES: number = 256 * 1024;
const NOTHING = new Uint8Array(0);
const BETWEEN_POLLS = { firstMs: 50, maxMs: 1_000 };
/** A shorter wait for uploads is the usual pace of a restore. */
const SILENCE_MS = 30_000;

export interface FillDeps extends BackupDeps {
  /** Goes on while the brokers are behind with their uploads. */
  readonly skipsUploadWait?: boolean;
}

/** A topic of a backup, and the new topic that gets its records. */
export interface Target extends SelectedTopic {
  readonly topicId: TopicId;
  /** Only of an event store, by partition. Their markers follow the records of the backup. */
  readonly erasedSince?: readonly ErasedSince[] | undefined;
}

/** Batches for one request. */
export interface Piece {
  readonly batches: Uint8Array;
  readonly to: number;
  readonly unchecked: boolean;
}

type FillRequest = Omit<Piece, 'to'> & {
  readonly startOffset: number;
  readonly arrivals?: Arrivals | undefined;
};

/** The bytes of the files that a topic is restored from. */
export const bytesToRestore = ({ histories, limits }: SelectedTopic): number =>
  bytesOf(histories.flatMap((history, at) => chunksWithin(history, 0, limits[at]!.end)));

/** Without those that a standby has. */
export const chunksLeft = ({ histories, limits, present }: SelectedTopic, at: number): Entry[] =>
  chunksWithin(histories[at]!, present?.ends[at] ?? 0, limits[at]!.end);

export const bytesLeft = (topic: SelectedTopic): number =>
  bytesOf(topic.limits.flatMap((_, at) => chunksLeft(topic, at)));

export type ClosedTopic = Pick<Target, 'name' | 'topicId'>;

export async function logEndOf(
  cluster: Cluster,
  topic: ClosedTopic,
  partition: number,
): Promise<number> {
  const request = { batches: NOTHING, unchecked: false, startOffset: 0 };
  return (await append(cluster, topic, partition, request)).endOffset;
}

export const logEndsOf = (cluster: Cluster, topic: TopicImage): Promise<number[]> =>
  mapLimited([...topic.partitions.keys()], 2 * AT_A_TIME, (at) => logEndOf(cluster, topic, at));

/**
 * Fills a partition from wherever its log ends, and then deletes what lies before the start of the
 * original. The same backup always gives the same batches, so it goes on after an interruption or a
 * failover.
 */
export async function restorePartition(
  deps: FillDeps,
  target: Target,
  index: number,
  pieceBytes: number,
): Promise<void> {
  const { cluster, transfer } = deps;
  const { end } = target.limits[index]!;
  const history = target.histories[index]!;
  const start = Math.min(history.start, end);
  const send = (piece: Omit<Piece, 'to'>, startOffset = 0) =>
    appendPaced(deps, target, index, { ...piece, startOffset, arrivals: history.arrivals });
  const findEnd = () => send({ batches: NOTHING, unchecked: false }, start);
  const isFilled = (at: number): boolean => (target.erasedSince ? at >= end : at === end);
  for (let at = await findEnd(); !isFilled(at); at = await findEnd()) {
    for await (const piece of piecesFrom(deps, target, index, at, pieceBytes)) {
      if ((await send(piece)) !== piece.to) break;
      await transfer.moved(piece.batches.length, cluster.signal);
    }
  }
}

/** Returns the log end once the broker can take more. It waits as long as the bucket is away. */
export async function appendPaced(
  { cluster, skipsUploadWait }: Pick<FillDeps, 'cluster' | 'skipsUploadWait'>,
  target: ClosedTopic,
  partition: number,
  request: FillRequest,
): Promise<number> {
  let response = await append(cluster, target, partition, request);
  const retry = new Retry(cluster.env, { signal: cluster.signal }, BETWEEN_POLLS);
  while (response.awaitsUploads && !skipsUploadWait) {
    if (retry.waitedMs >= SILENCE_MS)
      cluster.warnOnce(
        `the restore of ${target.name} waits for uploads to the bucket, so that the disks do not fill; see "varve tier status"`,
      );
    await retry.pause();
    response = await append(cluster, target, partition, { ...request, batches: NOTHING });
  }
  return response.endOffset;
}

function append(
  cluster: Cluster,
  topic: ClosedTopic,
  partition: number,
  { arrivals = NO_ARRIVALS, ...request }: FillRequest,
): Promise<RestoreBatchesResponse> {
  return callLeader(cluster, topic, partition, backupMethods.restoreBatches, {
    ...request,
    arrivals,
  });
}

export async function spanOf(
  cluster: Cluster,
  topic: ClosedTopic,
  partition: number,
): Promise<PartitionEnd> {
  const place = { topicId: topic.topicId, partition, leaderEpoch: -1 };
  const request = { partitions: [{ place, copiedTo: 0 }], cutId: '' };
  return (await callLeader(cluster, topic, partition, backupMethods.findEnds, request))
    .partitions[0]!;
}

/** Calls the leader of a closed partition, also through a failover. */
export function callLeader<Request, Response>(
  cluster: Cluster,
  { name, topicId }: ClosedTopic,
  partition: number,
  method: Method<Request, Response>,
  request: Omit<Request, 'place'>,
): Promise<Response> {
  return cluster.withImage(async (image) => {
    const topic = liveTopic(image, topicId);
    if (topic === undefined) throw new BackupError(`topic ${name} was deleted during its restore`);
    const leader = topic.partitions[partition]?.leader ?? null;
    if (leader === null) throw new StaleError(`${name}-${partition} has no leader`);
    const place = { topicId, partition, leaderEpoch: -1 };
    return await cluster.call(leader, method, { ...request, place } as Request);
  });
}

async function* piecesFrom(
  { archive, cluster }: BackupDeps,
  { backup, histories, name, limits, erasedSince }: Target,
  index: number,
  first: number,
  pieceBytes: number,
): AsyncIterable<Piece> {
  const history = histories[index]!;
  const limit = limits[index]!;
  let to = first;
  // Also the markers past the end: what was erased must not come back.
  const erasures = new Map(
    await findErasures(archive, history.folder, allChunksOf(history), first),
  );
  for (const key of erasedSince?.[index]?.keys() ?? []) erasures.set(key, limit.end);
  const idsFromMs =
    cluster.env.clock.wallMs() - Number(backup.configs['min.compaction.lag.ms'] ?? 0);
  let pending: Uint8Array[] = [];
  let size = 0;
  let unchecked = false;
  for await (const batches of batchesOf(archive, history, first, limit.end)) {
    for (const batch of batches) {
      const { baseOffset, nextOffset } = batch;
      if (baseOffset !== to) break;
      const restored = restoredBatch(batch, limit, erasures, idsFromMs);
      if (size > 0 && size + restored.length > pieceBytes) {
        yield { batches: joined(pending), to, unchecked };
        [pending, size, unchecked] = [[], 0, false];
      }
      pending.push(restored);
      size += restored.length;
      unchecked ||= baseOffset < history.uncheckedBefore;
      to = Math.min(nextOffset, limit.end);
    }
    // Joining costs a copy, but each request costs an fsync.
    if (size < SMALL_BYTES) continue;
    yield { batches: joined(pending), to, unchecked };
    [pending, size, unchecked] = [[], 0, false];
  }
  if (size > 0) yield { batches: joined(pending), to, unchecked };
  if (to !== limit.end)
    throw new BackupError(
      `${name}-${index} ends at offset ${to}, where the backup has no batch; delete the topic, and restore it again`,
    );
}

/** Copies only if the batches no longer follow each other in their file. */
export function joined(batches: readonly Uint8Array[]): Uint8Array {
  const { buffer, byteOffset } = batches[0]!;
  let end = byteOffset;
  for (const batch of batches) {
    if (batch.buffer !== buffer || batch.byteOffset !== end) return Buffer.concat(batches);
    end += batch.length;
  }
  return new Uint8Array(buffer, byteOffset, end - byteOffset);
}
