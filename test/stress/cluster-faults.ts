import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NamespaceWires } from '../../bench/cluster/wires.ts';
import type { Client } from '../../src/client/main.ts';
import { clusterOn } from '../conformance/outages/cut-networks.ts';
import { FragileDisk } from '../conformance/outages/fragile-disk.ts';
import { cutPowerOf } from '../conformance/outages/power-cuts.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { TemporaryFolder } from '../support/processes.ts';

const IDS = [1, 2, 3];
/** So long the load runs before each fault. */
const CALM_MS = 500;
const TIMED_CALM_MS = 8_000;
/** A damaged replica has gigabytes to copy by the end of a long run. */
const REFILL_MS = 300_000;
/** How long a node is killed or frozen: longer than its session. */
const FAULT_MS = 2_500;
/** So long replicas have to get into sync at full load. */
const FULL_LOAD_MS = 10_000;

/**
 * The default cache of open segments takes hours to fill at this load, and until then it looks like
 * a leak.
 */
const SMALL_CACHE = { VARVE_LOG_OPEN_SEGMENTS_MAX: '0', VARVE_LOG_OPEN_WRITERS_MAX: '32' };

/** The load on a cluster, for those who have to lower it. */
export interface Load {
  /** How long each sender rests before a record. */
  restMs: number;
}

interface Fault {
  /** Resolves when the cluster is whole again. */
  happen(id: number): Promise<void>;
  /** The processes that end by it. */
  readonly ends?: 'one' | 'all';
}

/** So many faults happen, or they go on for so long. */
export type Extent = { readonly faults: number } | { readonly ms: number };

/**
 * A timed run ends the process of this node in the first round only, so that a leak has time to
 * show.
 */
export const SURVIVOR = IDS[0]!;

/** What is tried, and what is done to it. */
export interface Subject extends AsyncDisposable {
  readonly brokers: readonly string[];
  /** Missing for a lone broker. */
  readonly cluster?: ClusterProcesses;
  /** Resolves with the number of faults when all are over, and leaves all running. */
  disturb(client: Client, load: Load): Promise<number>;
}

/**
 * Three nodes, to which one fault after the other happens. Root can also cut their networks and
 * their power, and fill their disk.
 */
export async function threeNodes(topic: string, extent: Extent): Promise<Subject> {
  await using stack = new AsyncDisposableStack();
  const wires = NamespaceWires.isPossible
    ? stack.adopt(new NamespaceWires(IDS, 'varve-stress', '10.77.75'), (made) => made.close())
    : undefined;
  const bucket = {
    VARVE_REMOTE_STORAGE_URL: stack.use(new TemporaryFolder()).path,
    VARVE_REMOTE_STORAGE_DELETE_DELAY_MS: '30s',
  };
  const cluster = stack.use(wires ? clusterOn(wires) : await ClusterProcesses.prepared());
  for (const node of cluster.nodes.values()) node.variables = { ...SMALL_CACHE, ...bucket };
  const start = (id: number) => cluster.start(id);
  const faults: Fault[] = [
    { ...lasting((id) => cluster.node(id).kill(), start), ends: 'one' },
    lasting(
      (id) => cluster.signal(id, 'SIGSTOP'),
      (id) => cluster.signal(id, 'SIGCONT'),
    ),
    { ...lasting((id) => cluster.node(id).stop(), start, 0), ends: 'one' },
    { happen: (id) => flipBit(cluster, id, topic) },
  ];
  if (wires === undefined) {
    console.log('SKIPPED: cut networks, full disks and power cuts, which need root');
  } else {
    const image = `${stack.use(new TemporaryFolder()).path}/disk`;
    const disk = stack.use(await FragileDisk.mounted(image, cluster.folder.path));
    for (const node of cluster.nodes.values()) stack.defer(() => node.kill());
    for (const [id, node] of cluster.nodes) node.kafkaAddress = `${wires.host(id)}:9092`;
    const mend = (id: number) => wires.mend(id);
    faults.push(
      lasting((id) => wires.cut(id), mend),
      lasting((id) => wires.setApart(id), mend),
      lasting(
        () => disk.fill(),
        () => disk.free(),
      ),
      { happen: () => cutPowerOf(cluster, disk), ends: 'all' },
    );
  }
  await cluster.start(...IDS);
  const owned = stack.move();
  return {
    brokers: IDS.map((id) => cluster.node(id).address),
    cluster,
    async disturb(client, load) {
      const isTimed = 'ms' in extent;
      const sinceMs = performance.now();
      let done = 0;
      for (const { fault, id } of rounds(faults, isTimed)) {
        if (isTimed ? performance.now() - sinceMs >= extent.ms : done === extent.faults) break;
        await sleep(isTimed ? TIMED_CALM_MS : CALM_MS);
        await fault.happen(id);
        await untilInSync(client, topic, load);
        if (++done % 10 === 0) console.error(`${done} faults`);
      }
      return done;
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** Each round takes one node through all faults. */
function* rounds(
  faults: readonly Fault[],
  hasSurvivor: boolean,
): Iterable<{ fault: Fault; id: number }> {
  for (let round = 0; ; round++) {
    const id = IDS[round % IDS.length]!;
    for (const fault of faults) {
      const endsSurvivor = fault.ends === 'all' || (fault.ends === 'one' && id === SURVIVOR);
      if (!hasSurvivor || round === 0 || !endsSurvivor) yield { fault, id };
    }
  }
}

const lasting = (
  begin: (id: number) => unknown,
  end: (id: number) => unknown,
  ms = FAULT_MS,
): Fault => ({
  async happen(id) {
    await begin(id);
    await sleep(ms);
    await end(id);
  },
});

/**
 * Two faults at a time could cost records for good. Followers catch up only if the machine can copy
 * more than is sent: the longer they take, the less is sent.
 */
async function untilInSync(client: Client, topic: string, load: Load): Promise<void> {
  const sinceMs = performance.now();
  const isInSync = async (): Promise<boolean> => {
    load.restMs = Math.max(0, performance.now() - sinceMs - FULL_LOAD_MS) / 4;
    const { partitions } = await client.admin().describeTopic(topic);
    return partitions.every(({ isrIds }) => isrIds.length === IDS.length);
  };
  await until('all replicas are in sync', isInSync, REFILL_MS);
  load.restMs = 0;
}

/**
 * In the middle of the oldest segment, if it is closed. Each partition is damaged on one node
 * alone.
 */
async function flipBit(cluster: ClusterProcesses, id: number, topic: string): Promise<void> {
  const folder = join(cluster.dataDir(id), `${topic}-${id}`);
  const [first, next] = (await readdir(folder)).filter((name) => name.endsWith('.log')).sort();
  if (first === undefined || next === undefined) return;
  const file = await open(join(folder, first), 'r+');
  try {
    const position = (await file.stat()).size >> 1;
    const { buffer } = await file.read({ buffer: Buffer.alloc(1), position });
    buffer[0]! ^= 1;
    await file.write(buffer, 0, 1, position);
  } finally {
    await file.close();
  }
}
