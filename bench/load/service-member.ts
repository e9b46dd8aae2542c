import type { RecordableHistogram } from 'node:perf_hooks';
import { parentPort, workerData } from 'node:worker_threads';
import { nowUs, sleep } from './clock.ts';
import type { LoadJob } from './job.ts';
import { recordLatency } from './latency-summary.ts';
import { Arrivals, type ServiceClient } from './service-events.ts';

/**
 * A member of the service's group. As a thread it has its own event loop and heap, like a process.
 */
export interface MemberStart {
  /** The URL of the module with the `ServiceClient`. */
  readonly module: string;
  readonly job: LoadJob;
  readonly index: number;
  readonly arrivals: SharedArrayBuffer;
  /** All threads record into the same one. */
  readonly latencies: RecordableHistogram;
}

const { module, job, index, latencies, ...shared } = workerData as MemberStart;
const arrivals = new Arrivals(shared.arrivals);
const { client } = (await import(module)) as { readonly client: ServiceClient };

const partitionCount = await client.join(job, index, ({ id, dueUs }) => {
  try {
    if (dueUs > 0) recordLatency(latencies, (nowUs() - dueUs) / 1_000);
    arrivals.add(id);
  } catch (error) {
    // A client would catch it and try again.
    process.nextTick(() => {
      throw error;
    });
  }
});
while (partitionCount() !== job.partitions / job.clients) await sleep(20);
parentPort?.postMessage('has its share');
