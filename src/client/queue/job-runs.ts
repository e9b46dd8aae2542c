import type { Offset } from '../../base/model/ids.ts';
import type { PlainRecord } from '../../base/rpc/generated/varve/v1/log.codec.ts';
import type {
  DeliveredJob,
  JobRun,
  WorkResponse,
} from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import { RecordCursor } from '../../core/records/record-cursor.ts';

const NO_HEADERS: PlainRecord['headers'] = [];

/**
 * All new jobs of a response, in order.
 *
 * @throws CorruptError
 */
export function jobsOf({ jobs, runs }: WorkResponse): readonly DeliveredJob[] {
  if (runs.length === 0) return jobs;
  const all = [...jobs];
  for (const run of runs) unpack(run, all);
  return jobs.length === 0 ? all : all.sort((a, b) => a.deliveryId - b.deliveryId);
}

function unpack(run: JobRun, into: DeliveredJob[]): void {
  const { deliveryId, lockId, topic, partition, records, appendTimeMs } = run;
  const cursor = new RecordCursor(
    {
      baseOffset: run.baseOffset as Offset,
      lastOffset: run.lastOffset as Offset,
      baseTimestamp: run.baseTimestampMs,
      maxTimestamp: appendTimeMs ?? -1,
      timestampType: appendTimeMs === undefined ? 'create' : 'append',
      recordCount: run.count,
    },
    { records, givesBuffers: true },
  );
  for (let at = 0; cursor.advance(); at++)
    into.push({
      deliveryId: deliveryId + at,
      attempt: 1,
      topic,
      partition,
      record: recordAt(cursor),
      suspect: false,
      maxSuspects: 0,
      lockId: lockId + at,
      redrivePartition: undefined,
      holdsKey: false,
    });
}

const recordAt = (cursor: RecordCursor): PlainRecord => ({
  key: cursor.key ?? undefined,
  value: cursor.value ?? undefined,
  headers:
    cursor.headerCount === 0
      ? NO_HEADERS
      : cursor.headers.map(({ key, value }) => ({ key, value: value ?? undefined })),
  timestampMs: cursor.timestamp,
  offset: cursor.offset,
});
