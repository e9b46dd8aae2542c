import { type Client, connect } from '../../src/client/main.ts';
import { sleep, timedPart } from '../load/clock.ts';
import { readCpuSeconds } from '../run/cpu-watch.ts';
import type { ClusterNodes } from './nodes.ts';
import { tenants } from './tenants.ts';

const LONG_JOBS = 50;
const LONG_JOB_MS = 60_000;
const RATE = 100;
const RATE_SECONDS = 20;
const IDLE_COUNT = 500;
/** Two rounds of the heartbeats of idle workers. */
const IDLE_SECONDS = 60;
/** V8 still compiles and collects for a while after the start of so many. */
const SETTLE_MS = 20_000;

const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

type Part = (nodes: ClusterNodes, client: Client, scale: number) => Promise<boolean>;

const parts: Readonly<Record<string, Part>> = {
  async long(nodes, client) {
    await client.admin().createTopic({ name: 'videos', partitionCount: 6 });
    await client.admin().createQueue('encoders', { topics: ['videos'] });
    const counts = { begun: 0, aborted: 0, stored: 0 };
    const queues = upTo(5).map(() => client.queue('encoders'));
    for (const queue of queues)
      void queue.run({ concurrency: 20 }, async (job, { signal }) => {
        counts.begun++;
        signal.addEventListener('abort', () => counts.aborted++);
        await sleep(LONG_JOB_MS);
        await job.accept();
        counts.stored++;
      });
    const jobs = upTo(LONG_JOBS).map((n) => ({ topic: 'videos', partition: n % 6, value: null }));
    await client.producer().sendBatch(jobs);
    const over = sleep(LONG_JOB_MS + 5_000);
    const faults = [...nodes.ids.map((id) => [id, 'SIGTERM']), [nodes.ids[0], 'SIGKILL']];
    for (const [id, signal] of faults as [number, NodeJS.Signals][]) {
      await sleep(3_000);
      await nodes.end(id, signal);
      await nodes.start(id);
      await sleep(3_000);
      await client.admin().electLeaders();
    }
    await over;
    await Promise.all(queues.map((queue) => queue.close()));
    console.log(
      `${LONG_JOBS} jobs of a minute, through a rolling restart and a kill -9: ${counts.begun} begun, ${counts.aborted} aborted, ${counts.stored} accepted`,
    );
    return counts.begun === LONG_JOBS && counts.stored === LONG_JOBS;
  },

  async rate(_, client) {
    let isHeld = true;
    for (const used of [3, 1]) {
      const topic = `calls-${used}`;
      await client.admin().createTopic({ name: topic, partitionCount: 3 });
      await client.admin().createQueue(topic, { topics: [topic], rate: { jobs: RATE } });
      const jobs = upTo(2 * RATE * RATE_SECONDS).map((n) => ({
        topic,
        partition: n % used,
        value: null,
      }));
      await client.producer().sendBatch(jobs);
      const times: number[] = [];
      const queues = upTo(3).map(() => client.queue(topic));
      for (const queue of queues) void queue.run(() => times.push(performance.now()));
      await sleep((RATE_SECONDS + 2) * 1_000);
      await Promise.all(queues.map((queue) => queue.close()));
      const counts = upTo(RATE_SECONDS).map(
        (second) => times.filter((ms) => Math.floor((ms - times[0]!) / 1_000) === second).length,
      );
      const mean = counts.reduce((a, b) => a + b) / RATE_SECONDS;
      console.log(
        `a rate of ${RATE}, jobs in ${used} of 3 partitions: ${mean.toFixed(1)} a second, from ${Math.min(...counts)} to ${Math.max(...counts)}`,
      );
      isHeld &&= Math.abs(mean - RATE) <= RATE / 10;
    }
    return isHeld;
  },

  tenants,

  async idle(nodes, client) {
    const pids = [process.pid, ...nodes.ids.map((id) => nodes.pid(id))];
    const cpu = (): number[] => pids.map((pid) => readCpuSeconds(pid));
    const shares = async (): Promise<number[]> => {
      await sleep(SETTLE_MS);
      const [before, end] = [cpu(), timedPart()];
      await sleep(IDLE_SECONDS * 1_000);
      const { seconds } = end();
      return cpu().map((after, at) => (100 * (after - before[at]!)) / seconds);
    };
    const none = await shares();
    const names = upTo(IDLE_COUNT).map((n) => `tenant-${n}`);
    await client.admin().createTopics(names.map((name) => ({ name })));
    for (const name of names) await client.admin().createQueue(name, { topics: [name] });
    for (const name of names) void client.queue(name).run(() => {});
    const [ofClient, ...ofNodes] = (await shares()).map((share, at) =>
      (share - none[at]!).toFixed(1),
    );
    console.log(
      `${IDLE_COUNT} idle queues, % of a core more than none: client ${ofClient}, nodes ${ofNodes.join(', ')} (aim for a client and a node: 2)`,
    );
    return true;
  },
};

/** Long jobs through faults, a rate, tenants, and the cost of idle queues. Returns the exit code. */
export async function runJobs(
  nodes: ClusterNodes,
  names: readonly string[],
  scale: number,
): Promise<number> {
  const unknown = names.find((name) => !Object.hasOwn(parts, name));
  if (unknown !== undefined)
    throw new Error(`there is no part ${unknown}; give ${Object.keys(parts).join(', ')}`);
  await using client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
  let isRight = true;
  for (const name of names.length > 0 ? names : Object.keys(parts))
    isRight = (await parts[name]!(nodes, client, scale)) && isRight;
  return isRight ? 0 : 1;
}
