import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../../src/client/main.ts';
import { sleep } from '../../load/clock.ts';
import { ClusterNodes, ENTRY } from '../nodes.ts';
import { loopback } from '../wires.ts';
import { bufferedClients, burstsOfAppends } from './clients.ts';
import { groups, schedules, transactionalIds } from './coordinators.ts';
import { emptyQueues } from './empty-queues.ts';
import { keyIndexes, segmentIndexes } from './indexes.ts';
import { manyKeys, retries } from './jobs.ts';
import { type Limits, limitsOf } from './limits.ts';
import { shortProducers } from './producers.ts';
import { PARTITIONS, type StateLoad, TOPIC } from './state-load.ts';

export const STATE_LOADS: Readonly<Record<string, StateLoad>> = {
  retries,
  keys: manyKeys,
  queues: emptyQueues,
  groups,
  transactions: transactionalIds,
  schedules,
  producers: shortProducers,
  clients: bufferedClients,
  appends: burstsOfAppends,
  'key-indexes': keyIndexes,
  'segment-indexes': segmentIndexes,
};

const MIB = 1024 ** 2;
const IDS = [1, 2, 3];
const BYSTANDER_MS = 120_000;
/** The survivors have this long to take the state over. */
const TAKEOVER_MS = 15_000;
/** Several runs may share a machine. */
const wires = { ...loopback, host: (id: number) => `127.23.${process.pid % 256}.${id}` };

/** Drives each kind of state beyond what nodes of `mib` hold. Returns the exit code. */
export async function runMemory(
  folder: string,
  kinds: readonly string[],
  mib: number,
  share: number,
): Promise<number> {
  const all = Object.keys(STATE_LOADS);
  let hasHeld = true;
  for (const kind of kinds.length > 0 ? kinds : all) {
    const load = STATE_LOADS[kind];
    if (load === undefined) throw new Error(`${kind} is none of ${all.join(', ')}`);
    mkdirSync(join(folder, kind));
    using limits = limitsOf(IDS, mib);
    const nodes = new ClusterNodes(
      join(folder, kind),
      IDS,
      { ...wires, prefix: limits.prefix },
      { program: [...limits.nodeFlags, ENTRY], servesHttp: true },
    );
    console.log(`${kind}, with ${mib} MiB ${limits.name}`);
    try {
      const peakMib = await drive(nodes, limits, load, (share * mib) / 512);
      console.log(`  no node has died; the highest RSS was ${peakMib} MiB`);
      // RSS includes pages of the program that processes share, so it only stands in for a cgroup.
      hasHeld &&= limits.isEnforced || peakMib <= mib;
    } finally {
      await nodes.close();
    }
  }
  return hasHeld ? 0 : 1;
}

/** Returns the highest RSS in MiB. */
async function drive(
  nodes: ClusterNodes,
  limits: Limits,
  load: StateLoad,
  scale: number,
): Promise<number> {
  await Promise.all(nodes.ids.map((id) => nodes.start(id)));
  await using client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
  await client.admin().createTopic({ name: TOPIC, partitionCount: PARTITIONS });
  const runOtherJobs = await bystander(client);
  const peaks: number[] = [];
  const check = async (when: string, ids: readonly number[]): Promise<void> => {
    console.log(`  ${when}`);
    for (const id of ids) {
      if (!nodes.isRunning(id)) throw new Error(`node ${id} has died`);
      const status = readFileSync(`/proc/${nodes.pid(id)}/status`, 'utf8');
      peaks.push(Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)![1]) / 1024));
      console.log(`    node ${id}, MiB: highest RSS ${peaks.at(-1)}, ${await stateOf(nodes, id)}`);
    }
    await runOtherJobs();
  };
  const end = await load({ nodes, client, limits, scaled: (count) => Math.ceil(count * scale) });
  await check('full', nodes.ids);
  await nodes.end(3, 'SIGKILL');
  await sleep(TAKEOVER_MS);
  await check('after a kill', [1, 2]);
  const report = await end();
  await check(report, nodes.isRunning(3) ? IDS : [1, 2]);
  return Math.max(...peaks);
}

/** Another queue and its producer. The result runs a job in each of their partitions. */
async function bystander(client: Client): Promise<() => Promise<void>> {
  const topic = 'bystander';
  await client.admin().createTopic({ name: topic, partitionCount: 3 });
  await client.admin().createQueue(topic, { topics: [topic] });
  const producer = client.producer();
  const done = new Set<number>();
  void client.queue(topic).run(({ partition }) => void done.add(partition));
  const runJobs = async (): Promise<void> => {
    done.clear();
    await producer.sendBatch([0, 1, 2].map((partition) => ({ topic, partition, value: null })));
    for (const endMs = performance.now() + BYSTANDER_MS; done.size < 3; await sleep(50))
      if (performance.now() > endMs) throw new Error('another queue does not go on');
  };
  await runJobs();
  return runJobs;
}

async function stateOf(nodes: ClusterNodes, id: number): Promise<string> {
  const response = await fetch(`http://${nodes.httpAddress(id)}/metrics`);
  const text = await response.text();
  if (!response.ok) return `no metrics (status ${response.status} ${text})`;
  const heap = Number(/^nodejs_heap_size_used_bytes (\d+)/m.exec(text)![1]);
  const kinds = [...text.matchAll(/^varve_state_bytes\{memory="(.+)",kind="(.+)"\} (.+)/gm)]
    .filter(([, , , bytes]) => Number(bytes) >= MIB)
    .map(([, memory, kind, bytes]) => `${kind} (${memory}) ${Math.round(Number(bytes) / MIB)}`);
  return [`heap ${Math.round(heap / MIB)}`, ...kinds].join(', ');
}
