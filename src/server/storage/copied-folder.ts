import type { FileSystem } from '../../base/env/ports.ts';
import type { ProducerId } from '../../base/model/ids.ts';
import { EPOCHS_FILE, offsetFile, offsetsOf } from '../../core/log/format/file-names.ts';
import { readBatches } from '../../core/log/recovery/inspect.ts';
import { readIfThere } from '../../core/log/segment/index-files.ts';
import { readControlRecord } from '../../core/records/control-batch.ts';

const GAP_ADVICE =
  "copy all segments of the partition; a log with gaps from Kafka's compaction must move with MirrorMaker";

/**
 * Checks all batches in the folder of a partition that was copied from Kafka, and writes nothing.
 *
 * @param takesAborts whether readers of the partition will tell aborted records from others
 * @throws Error for a damaged batch, a gap or a falling leader epoch, also in the last segment, which
 *   recovery would truncate there as a torn write; and for a transaction without a marker, which no coordinator here would ever end
 */
export async function checkCopiedFolder(
  folder: string,
  files: FileSystem,
  takesAborts: boolean,
): Promise<void> {
  /** The producers that have an open transaction. */
  const open = new Set<ProducerId>();
  /** The base offsets of the segments that have had no batch yet. */
  const bases = offsetsOf(await files.list(folder), '.log');
  let nextOffset: number | undefined = bases[0];
  let leaderEpoch = -1;
  for await (const found of readBatches(files, folder)) {
    const { file, position } = found;
    const refuse = (problem: string): Error =>
      new Error(`nothing was adopted: ${folder}/${file} at byte ${position}: ${problem}`);
    if ('problem' in found) {
      throw refuse(
        `${found.problem}; copy it again from a broker that was stopped, or cut the file there if what follows may go`,
      );
    }
    const { batch } = found;
    if (batch.baseOffset !== nextOffset)
      throw refuse(`offset ${batch.baseOffset} comes where ${nextOffset} is next; ${GAP_ADVICE}`);
    if (
      position === 0 &&
      (bases.shift() !== nextOffset || file !== offsetFile(batch.baseOffset, '.log'))
    )
      throw refuse(`the names of the segments do not fit offset ${nextOffset}; ${GAP_ADVICE}`);
    if (batch.leaderEpoch < leaderEpoch)
      throw refuse(
        `leader epoch ${batch.leaderEpoch} follows ${leaderEpoch}; copy another replica`,
      );
    ({ nextOffset, leaderEpoch } = batch);
    if (!batch.isTransactional) continue;
    if (!batch.isControl) open.add(batch.producerId);
    else if (takesAborts || readControlRecord(batch)?.type !== 'abort')
      open.delete(batch.producerId);
    else if (open.has(batch.producerId)) {
      throw refuse(
        `a transaction of producer ${batch.producerId} is aborted, and this topic is older than the cluster's transactions; make the topic anew`,
      );
    }
  }
  // Only the last segment may be empty.
  const stray = bases.find((base) => base !== nextOffset);
  if (stray !== undefined)
    throw new Error(
      `nothing was adopted: ${folder}: an empty segment begins at offset ${stray} where ${nextOffset} is next; ${GAP_ADVICE}`,
    );
  const [unfinished] = open;
  if (unfinished === undefined) return;
  throw new Error(
    `nothing was adopted: ${folder}: a transaction of producer ${unfinished} is not finished; stop the producer, let the Kafka end its transaction, and copy the folder again`,
  );
}

/**
 * Where the log began for Kafka's readers; 0 if that is not known. Kafka stores this outside the
 * folder, but also moves the start of the first leader epoch there.
 */
export async function statedLogStart(folder: string, files: FileSystem): Promise<number> {
  const content = await readIfThere(files, `${folder}/${EPOCHS_FILE}`);
  const [, start = 0] =
    /^0\r?\n\d+\r?\n\d+ (\d{1,15})\b/.exec(new TextDecoder().decode(content)) ?? [];
  return Number(start);
}
