import { isUtf8 } from 'node:buffer';
import { ApiError } from '../../../base/model/errors.ts';
import { MAX_BACKLOGS } from '../../../base/rpc/api/queue-service.ts';
import type { KeyBacklog } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { newJob } from '../rules/job-chunks.ts';
import type { QueuePartition } from './queue-partition.ts';

const MAX_KEY_BYTES = 200;

/** The keys with the most waiting jobs in these partitions, the largest first. */
export async function largestBacklogs(
  partitions: readonly QueuePartition[],
): Promise<KeyBacklog[]> {
  const largest = partitions
    .flatMap((partition) =>
      partition.jobs.largestKeys(MAX_BACKLOGS).map(({ size, last, job }) => ({
        partition,
        last,
        waiting: size + Number(job?.failures === 0 && !job.isRunning),
      })),
    )
    .sort((a, b) => b.waiting - a.waiting)
    .slice(0, MAX_BACKLOGS);
  const backlogs: KeyBacklog[] = [];
  for (const { partition, last, waiting } of largest) {
    const found = await keyAt(partition, last);
    if (found) backlogs.push({ ...partition.source.topicPartition, ...found, waiting });
  }
  return backlogs;
}

/** Memory has only hashes. Undefined if the record is erased, or the disk cannot give it. */
async function keyAt(
  { source, records, gate }: QueuePartition,
  offset: number,
): Promise<Pick<KeyBacklog, 'key'> | undefined> {
  if (source.log.isEvicted(offset)) return undefined;
  try {
    const { offers } = await records.find([newJob(offset, undefined)]);
    if (offers.length === 0 || (await gate.checkOffers(offers)).erased.size > 0) return undefined;
    const { key } = offers[0]!.record;
    return { key: key && textOf(key) };
  } catch (error) {
    if (error instanceof ApiError) return undefined;
    throw error;
  }
}

function textOf(key: Uint8Array): string {
  const start = Buffer.from(key.subarray(0, MAX_KEY_BYTES));
  const text = isUtf8(key) ? start.toString() : `0x${start.toString('hex')}`;
  return key.length > MAX_KEY_BYTES ? `${text}...` : text;
}
