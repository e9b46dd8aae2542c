// The load process of the scenarios `interfaces`.
import { connect } from '../../src/client/main.ts';
import { now } from '../load/clock.ts';
import { keepLiveHeap } from '../load/live-heap.ts';
import { readCpuSeconds, readOwnCpuSeconds } from '../run/cpu-watch.ts';
import { serveJob } from '../run/worker.ts';
import { byCalls } from './by-calls.ts';
import { byClient } from './by-client.ts';
import { byCommand } from './by-command.ts';
import { byKafkajs } from './by-kafkajs.ts';
import { INPUT_NAMES, itemsOf } from './inputs.ts';
import type { Cost, Interface, InterfaceWork } from './scenarios.ts';
import { createTopic } from './topics.ts';
import type { InterfaceJob, Pass, Scene } from './work.ts';

const works: Record<
  Interface,
  Partial<Record<InterfaceWork, (scene: Scene) => Pass | Promise<Pass>>>
> = {
  varve: byClient,
  'varve-command': byCommand,
  'varve-grpc': byCalls,
  'varve-http': byCalls,
  'varve-kafkajs': byKafkajs,
  'bare-grpc': byCalls,
};

let passes = 0;

/** Makes at least one pass, and no further one after the time is up. */
async function repeat(pass: Pass, seconds: number, pid: number): Promise<Omit<Cost, 'input'>> {
  const [fromMs, client, node] = [performance.now(), readOwnCpuSeconds(), readCpuSeconds(pid)];
  let operations = 0;
  do operations += await pass(`pass-${passes++}`);
  while (performance.now() - fromMs < 1_000 * seconds);
  return {
    operations,
    seconds: (performance.now() - fromMs) / 1_000,
    clientCpuSeconds: readOwnCpuSeconds() - client,
    nodeCpuSeconds: readCpuSeconds(pid) - node,
  };
}

serveJob<InterfaceJob>(async (job) => {
  keepLiveHeap();
  const client = await connect({ brokers: [job.grpc] });
  const fromUs = Number(now() / 1_000n);
  const costs: Cost[] = [];
  for (const input of INPUT_NAMES) {
    const scene = { ...job, client, topic: input, items: itemsOf(input) };
    await createTopic(scene);
    const pass = await works[job.through][job.work]!(scene);
    // The later inputs find the code compiled.
    await repeat(pass, job.warmupSeconds / (costs.length === 0 ? 1 : 5), job.pid);
    costs.push({ input, ...(await repeat(pass, job.seconds / INPUT_NAMES.length, job.pid)) });
  }
  return { costs, fromUs, seconds: (Number(now() / 1_000n) - fromUs) / 1e6 };
});
