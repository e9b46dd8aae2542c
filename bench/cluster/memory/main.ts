import { mkdirSync } from 'node:fs';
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
import { type LoneRun, peakMibOf, stateOf } from './lone-node.ts';
import { fullOfPartitions } from './partitions.ts';
import { shortProducers } from './producers.ts';
import { allRequests } from './requests.ts';
import { PARTITIONS, type StateLoad, TOPIC } from './state-load.ts';

const STATE_LOADS: Readonly<Record<string, StateLoad>> = {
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

const LONE_RUNS: Readonly<Record<string, LoneRun>> = {
  requests: allRequests,
  partitions: fullOfPartitions,
};

export const MEMORY_KINDS: readonly string[] = Object.keys({ ...STATE_LOADS, ...LONE_RUNS });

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
  let hasHeld = true;
  for (const kind of kinds.length > 0 ? kinds : MEMORY_KINDS) {
    if (!MEMORY_KINDS.includes(kind))
      throw new Error(`${kind} is none of ${MEMORY_KINDS.join(', ')}`);
    const lone = LONE_RUNS[kind];
    const ids = lone ? [1] : IDS;
    mkdirSync(join(folder, kind));
    using limits = limitsOf(ids, mib);
    const nodes = new ClusterNodes(
      join(folder, kind),
      ids,
      { ...wires, prefix: limits.prefix },
      {
        program: [...limits.nodeFlags, ENTRY],
        servesHttp: true,
        settings: lone?.settingsIn(join(folder, kind)) ?? [],
      },
    );
    console.log(`${kind}, with ${mib} MiB ${limits.name}`);
    try {
      if (lone !== undefined) {
        await nodes.start(1);
        await lone.run(nodes);
        continue;
      }
      const peakMib = await drive(nodes, limits, STATE_LOADS[kind]!, (share * mib) / 512);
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
      peaks.push(peakMibOf(nodes, id));
      console.log(`    node ${id}, MiB: ${await stateOf(nodes, id)}`);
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
