import { sleep } from '../../load/clock.ts';
import { type Scene, type StateLoad, TOPIC } from './state-load.ts';

const QUEUE = 'jobs';
const JOBS_PER_SEND = 20_000;
const STALLED_MS = 120_000;

/** A downstream service is away, so each job fails and waits for its retry. */
export const retries: StateLoad = async (scene) => {
  const admin = scene.client.admin();
  const backoff = { firstMs: 3_600_000, maxMs: 3_600_000 };
  await admin.createQueue(QUEUE, { topics: [TOPIC], backoff });
  const jobs = await backlog(scene, 15_000_000);
  const outage = new Error('connect ECONNREFUSED: the mail service is not available');
  let [failed, isDown] = [0, true];
  void scene.client.queue(QUEUE, { key: 'string' }).run({ concurrency: 2_000 }, (job) => {
    if (!isDown) return jobs.finish(job.key);
    failed++;
    throw outage;
  });
  for (let before = -1; failed > before; await sleep(5_000)) before = failed;
  return async () => {
    isDown = false;
    // The call fails while some partitions wait for memory, but reaches the others.
    const retryAll = () =>
      admin.retryJobs(QUEUE, { all: true }, { timeoutMs: 10_000 }).catch(() => {});
    return `${failed} jobs had failed; ${await jobs.allDone(retryAll)}`;
  };
};

/** Each customer has one job in a queue with `perKey`, whose worker is slow. */
export const manyKeys: StateLoad = async (scene) => {
  await scene.client.admin().createQueue(QUEUE, { topics: [TOPIC], perKey: { concurrency: 3 } });
  const jobs = await backlog(scene, 8_000_000);
  let isSlow = true;
  void scene.client.queue(QUEUE, { key: 'string' }).run({ concurrency: 1_000 }, async ({ key }) => {
    if (isSlow) await sleep(5_000);
    jobs.finish(key);
  });
  await sleep(30_000);
  return () => {
    isSlow = false;
    return jobs.allDone();
  };
};

/** Sends jobs whose keys are their numbers. */
async function backlog({ client, scaled }: Scene, fullCount: number) {
  const count = scaled(fullCount);
  await using producer = client.producer({ key: 'string' });
  for (let sent = 0; sent < count; sent += JOBS_PER_SEND) {
    const keys = Array.from({ length: Math.min(JOBS_PER_SEND, count - sent) }, (_, n) => sent + n);
    await producer.sendBatch(keys.map((key) => ({ topic: TOPIC, key: `${key}`, value: null })));
  }
  const isLeft = new Uint8Array(count).fill(1);
  let left = count;
  return {
    finish(key: string | null): void {
      left -= isLeft[Number(key)]!;
      isLeft[Number(key)] = 0;
    },
    async allDone(nudge?: () => Promise<unknown>): Promise<string> {
      for (let [before, sinceMs] = [-1, 0]; left > 0; await sleep(3_000)) {
        if (left !== before) [before, sinceMs] = [left, performance.now()];
        if (performance.now() - sinceMs > STALLED_MS) throw new Error(`${left} jobs never ran`);
        await nudge?.();
      }
      return `all ${count} jobs have run`;
    },
  };
}
