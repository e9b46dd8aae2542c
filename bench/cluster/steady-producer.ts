import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { connect } from '../../src/client/main.ts';

export const STEADY_TOPIC = { name: 'steady', partitionCount: 3 } as const;
const EVERY_MS = 20;

/**
 * Sends a record to each partition of a topic every 20 ms, in a thread of its own, so that no load
 * delays it. The result ends that, and gives the time of the slowest acknowledgement.
 */
export async function startSteadyProducer(
  brokers: readonly string[],
): Promise<() => Promise<number>> {
  const worker = new Worker(new URL(import.meta.url), { workerData: brokers });
  worker.unref();
  await once(worker, 'message');
  return async () => {
    worker.postMessage('stop');
    const [slowestMs] = await once(worker, 'message');
    await worker.terminate();
    return slowestMs;
  };
}

if (!isMainThread) {
  const client = await connect({ brokers: workerData });
  const producer = client.producer({ value: 'string', lingerMs: 0 });
  const { name: topic, partitionCount: length } = STEADY_TOPIC;
  const round = async (): Promise<number> => {
    const beganMs = performance.now();
    await Promise.all(
      Array.from({ length }, (_, partition) => producer.send({ topic, partition, value: 'x' })),
    );
    return performance.now() - beganMs;
  };
  await round();
  parentPort!.postMessage('ready');
  const rounds: Promise<number>[] = [];
  const timer = setInterval(() => rounds.push(round().catch(() => Infinity)), EVERY_MS);
  await once(parentPort!, 'message');
  clearInterval(timer);
  parentPort!.postMessage((await Promise.all(rounds)).reduce((a, b) => Math.max(a, b), 0));
}
