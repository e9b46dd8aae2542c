import type { FileSystem } from '../../env/ports.ts';
import { readBatches } from '../../log/recovery/inspect.ts';
import type { ProducerId } from '../../model/ids.ts';
import { readControlRecord } from '../../records/control-batch.ts';

/**
 * Checks all batches in the folder of a partition that was copied from Kafka.
 *
 * @param takesAborts whether readers of the partition will tell aborted records from others
 * @throws Error for a damaged batch, also at the end, which recovery would truncate as a torn
 *   write; and for a transaction without a marker, which no coordinator here would ever end
 */
export async function checkCopiedFolder(
  folder: string,
  files: FileSystem,
  takesAborts: boolean,
): Promise<void> {
  /** The producers that have an open transaction. */
  const open = new Set<ProducerId>();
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
    if (!batch.isTransactional) continue;
    if (!batch.isControl) open.add(batch.producerId);
    else if (takesAborts || readControlRecord(batch)?.type !== 'abort')
      open.delete(batch.producerId);
    else if (open.has(batch.producerId)) {
      throw refuse(
        `a transaction of producer ${batch.producerId} is aborted, and this topic is older than the cluster's transactions; run varve cluster upgrade if it is due, and make the topic anew`,
      );
    }
  }
  const [unfinished] = open;
  if (unfinished === undefined) return;
  throw new Error(
    `nothing was adopted: ${folder}: a transaction of producer ${unfinished} is not finished; stop the producer, let the Kafka end its transaction, and copy the folder again`,
  );
}
