import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../src/client/main.ts';
import { controllerSettings } from '../../src/core/controller/controller-config.ts';
import { sleep } from '../load/clock.ts';
import { ClusterNodes, ENTRY, type NodeOptions } from './nodes.ts';
import { buildRevision } from './pauses.ts';
import { PARTITIONS, RecordLoad, TOPIC, untilInSync } from './record-failover.ts';
import { TimedProducer } from './timed-producer.ts';
import { loopback, NamespaceWires, type Wires } from './wires.ts';

const IDS = [1, 2, 3];
/** Other addresses than those of the other measures, so that those can run beside these. */
const LOOPBACK: Wires = { ...loopback, host: (id) => `127.0.31.${id}` };
/** A p50 is taken over this time. The last one ends this long after the fault. */
const WINDOW_MS = 3_000;
const RECOVERY_MS = 15_000;
const FREEZE_MS = 3_000;
/** In each round. Random backoffs make one failover take twice as long as the next. */
const KILLS = 5;

export interface DegradedOptions {
  readonly folder: string;
  readonly rounds: number;
  /** Of the overload. */
  readonly minutes: number;
  /** A commit whose failover is measured in the same run. */
  readonly compare: string | undefined;
}

/** Each prints its figures, and returns whether they meet their aim. */
const PARTS: Readonly<Record<string, (options: DegradedOptions) => Promise<boolean>>> = {
  follower: (options) => sickDisk(options, 'slow', 'follower'),
  leader: (options) => sickDisk(options, 'slow', 'leader'),
  controller: (options) => sickDisk(options, 'slow', 'controller'),
  full: (options) => sickDisk(options, 'full', 'leader'),
  link: brokenLink,
  overload,
  kill: (options) => failover(options, kills),
  freeze: (options) => failover(options, freezes),
};
export const DEGRADED_PARTS: readonly string[] = Object.keys(PARTS);

/** Measures what one sick node costs. Returns the exit code: 1 if an aim is missed. */
export async function runDegraded(
  parts: readonly string[],
  options: DegradedOptions,
): Promise<number> {
  const unknown = parts.find((part) => !DEGRADED_PARTS.includes(part));
  if (unknown !== undefined)
    throw new Error(`"${unknown}" is none of ${DEGRADED_PARTS.join(', ')}`);
  const met: boolean[] = [];
  for (const part of parts.length > 0 ? parts : DEGRADED_PARTS)
    met.push(await PARTS[part]!(options));
  return met.includes(false) ? 1 : 0;
}

/** A new cluster for each measurement, as nodes remember pauses and relapses. */
async function startCluster(folder: string, options: NodeOptions, wires: Wires = LOOPBACK) {
  await using cleanup = new AsyncDisposableStack();
  const own = mkdtempSync(join(folder, 'cluster-'));
  cleanup.defer(() => rmSync(own, { recursive: true, force: true }));
  const nodes = new ClusterNodes(own, IDS, wires, options);
  cleanup.defer(() => nodes.close());
  await Promise.all(IDS.map((id) => nodes.start(id)));
  const client = cleanup.use(await connect({ brokers: IDS.map((id) => nodes.address(id)) }));
  return Object.assign(cleanup.move(), { nodes, client });
}

/** The active controller, and then the two other nodes. */
async function rolesOf(client: Client): Promise<[number, number, number]> {
  const { controllerId } = await client.admin().describeCluster();
  const [second, third] = IDS.filter((id) => id !== controllerId);
  return [controllerId, second!, third!];
}

const eventsOf = async (client: Client, kind: string) =>
  (await client.admin().listClusterEvents()).filter((event) => event.kind === kind);

const quantile = (values: readonly number[], share: number): number =>
  values.toSorted((a, b) => a - b)[Math.min(values.length - 1, Math.floor(share * values.length))]!;

async function sickDisk(
  { folder }: DegradedOptions,
  fault: 'slow' | 'full',
  role: 'follower' | 'leader' | 'controller',
): Promise<boolean> {
  const program = ['--import', new URL(`sick-disk.ts?fault=${fault}`, import.meta.url).href, ENTRY];
  await using cluster = await startCluster(folder, { program });
  const { nodes, client } = cluster;
  const [controller, second, third] = await rolesOf(client);
  const sick = role === 'controller' ? controller : second;
  const leader = role === 'follower' ? third : sick;
  // One partition, so that every record meets the sick node in that role.
  const replicaIds = [leader, ...IDS.filter((id) => id !== leader)];
  await client.admin().createTopic({ name: TOPIC, partitionCount: 1 });
  await client
    .admin()
    .reassignPartitions({ partitions: [{ topic: TOPIC, partition: 0, replicaIds }] });
  await client.admin().electLeaders();
  const producer = new TimedProducer(client, TOPIC, 1);
  const p50 = async (ms: number): Promise<number> => (await producer.during(sleep(ms)))['p50']!;
  await p50(3 * WINDOW_MS);
  const before = await p50(WINDOW_MS);
  const { partitions } = await client.admin().describeTopic(TOPIC);
  if (partitions[0]!.leaderId !== leader) throw new Error(`node ${leader} does not lead`);
  const faultMs = Date.now();
  nodes.signal(sick, 'SIGUSR2');
  const [meanwhile, after] = await Promise.all([
    p50(RECOVERY_MS - WINDOW_MS),
    sleep(RECOVERY_MS - WINDOW_MS).then(() => p50(WINDOW_MS)),
  ]);
  const [flag] = await eventsOf(client, 'broker-degraded');
  const flagged = flag
    ? `flagged after ${((flag.timeMs - faultMs) / 1000).toFixed(1)} s`
    : 'NOT FLAGGED';
  console.log(
    `${fault} ${role}: ${flagged}; p50 ${before.toFixed(1)} ms before, ${meanwhile.toFixed(1)} ms in the first 12 s, ${after.toFixed(1)} ms from 12 to 15 s: ${(after / before).toFixed(2)} times (aim: 2)`,
  );
  return flag !== undefined && after <= 2 * before;
}

/** The longest time in which a partition acknowledged nothing because of a fault, in ms. */
async function stoppedMs(client: Client, fault: () => Promise<unknown>): Promise<number> {
  await untilInSync(client, IDS.length);
  await client.admin().electLeaders();
  await using producer = client.producer({ value: 'string', lingerMs: 0 });
  const load = new RecordLoad(producer);
  load.begin();
  // After a fixed pause, the fault would always come at the same time between two heartbeats.
  await sleep(1_000 + Math.random() * 1_000);
  await load.drained();
  const fromMs = performance.now();
  let failed: number;
  try {
    await fault();
    await load.drained();
  } finally {
    ({ failed } = await load.end());
  }
  if (failed > 0) throw new Error(`${failed} sends failed`);
  return load.longestSilence(fromMs);
}

async function brokenLink({ folder, rounds }: DegradedOptions): Promise<boolean> {
  if (!NamespaceWires.isPossible) {
    console.error('NOT MEASURED: link, which needs the superuser and namespaces');
    return true;
  }
  using cleanup = new DisposableStack();
  const wires = new NamespaceWires(IDS, 'varve-link', '10.77.81');
  cleanup.defer(() => wires.close());
  let longestMs = 0;
  for (const [at, ends] of ['the controller and a broker', 'two other brokers'].entries()) {
    const times: number[] = [];
    while (times.length < rounds) {
      await using cluster = await startCluster(folder, {}, wires);
      await cluster.client.admin().createTopic({ name: TOPIC, partitionCount: PARTITIONS });
      const [one, other] = (await rolesOf(cluster.client)).slice(at);
      const cut = async (): Promise<void> => {
        wires.cutLink(one!, other!);
        // Beyond the lag limit and the return of preferred leaders, so that a relapse would show.
        await sleep(12_000);
      };
      times.push(await stoppedMs(cluster.client, cut));
      for (const id of IDS) wires.mend(id);
    }
    console.log(`link between ${ends}: ${summary(times)} (aim: 4000 ms)`);
    longestMs = Math.max(longestMs, ...times);
  }
  return longestMs <= 4_000;
}

const summary = (times: readonly number[]): string =>
  `p50 ${quantile(times, 0.5).toFixed(0)} ms, longest ${quantile(times, 1).toFixed(0)} ms`;

/** Writes large and small records as fast as the nodes take them, and samples their probes. */
async function overload({ folder, minutes }: DegradedOptions): Promise<boolean> {
  const settings = ['log.retention.check.interval.ms=1000'];
  await using cluster = await startCluster(folder, { settings, servesHttp: true });
  const { nodes, client } = cluster;
  const configs = { 'retention.bytes': 2 ** 27, 'segment.bytes': 2 ** 26 };
  await client.admin().createTopic({ name: TOPIC, partitionCount: 12, configs });
  const endMs = performance.now() + minutes * 60_000;
  let bytes = 0;
  const writers = [256 * 1024, 1024].flatMap((size) => {
    const [producer, value] = [client.producer(), randomBytes(size)];
    return Array.from({ length: 120 }, async (_, at) => {
      for (; performance.now() < endMs; bytes += size)
        await producer.send({ topic: TOPIC, partition: at % 12, value });
    });
  });
  const latencyOf = async (id: number): Promise<number> => {
    const text = await (await fetch(`http://${nodes.httpAddress(id)}/metrics`)).text();
    return 1000 * Number(/^varve_log_disk_latency_seconds\S* (\S+)/m.exec(text)![1]);
  };
  const samples: number[] = [];
  const sample = async (): Promise<void> => {
    for (; performance.now() < endMs; await sleep(1_000))
      samples.push(...(await Promise.all(IDS.map(latencyOf))));
  };
  await Promise.all([...writers, sample()]);
  const flags = await eventsOf(client, 'broker-degraded');
  const fences = await eventsOf(client, 'broker-fenced');
  console.log(
    `overload for ${minutes} min at ${(bytes / minutes / 60e6).toFixed(0)} MB/s: ${flags.length} flags (aim: 0), ${fences.length} fences; reported latency ${summary(samples)}, p99 ${quantile(samples, 0.99).toFixed(0)} ms (limit: ${controllerSettings.degradedLatencyMs.default} ms)`,
  );
  return flags.length === 0;
}

/** The times of each kind of failover in one cluster. */
type FailoverRound = (
  cluster: { readonly nodes: ClusterNodes; readonly client: Client },
  role: number,
) => Promise<Record<string, number[]>>;

const AFTER_PAUSE = 'freeze after a recent pause';

async function failover(options: DegradedOptions, measure: FailoverRound): Promise<boolean> {
  const { rounds, compare } = options;
  const folder = mkdtempSync(join(options.folder, 'failover-'));
  const entries = compare === undefined ? [ENTRY] : [ENTRY, buildRevision(folder, compare)];
  let worstRatio = 0;
  for (const [role, victim] of ['the controller', 'another broker'].entries()) {
    const results = entries.map((): Record<string, number[]>[] => []);
    // The programs alternate, so that the machine's load affects both alike.
    for (let round = 0; round < rounds; round++)
      for (const [at, entry] of entries.entries()) {
        await using cluster = await startCluster(folder, { program: [entry] });
        await cluster.client.admin().createTopic({ name: TOPIC, partitionCount: PARTITIONS });
        results[at]!.push(await measure(cluster, role));
      }
    for (const fault of Object.keys(results[0]![0]!)) {
      const [own, other] = results.map((all) => all.flatMap((times) => times[fault]!));
      console.log(`${victim}, ${fault}: ${summary(own!)}`);
      if (other === undefined) continue;
      const ratio = quantile(own!, 0.5) / quantile(other, 0.5);
      const hasAim = fault !== AFTER_PAUSE;
      console.log(
        `  ${ratio.toFixed(2)} times ${compare}${hasAim ? ' (aim: 1.2)' : ''}: ${summary(other)}`,
      );
      if (hasAim) worstRatio = Math.max(worstRatio, ratio);
    }
  }
  return worstRatio <= 1.2;
}

const kills: FailoverRound = async ({ nodes, client }, role) => {
  const times: number[] = [];
  while (times.length < KILLS) {
    const killed = (await rolesOf(client))[role]!;
    times.push(await stoppedMs(client, () => nodes.end(killed, 'SIGKILL').then(() => sleep(500))));
    await nodes.start(killed);
  }
  return { 'kill -9': times };
};

/** The first freeze is the recent pause of the second. */
const freezes: FailoverRound = async ({ nodes, client }, role) => {
  const frozen = (await rolesOf(client))[role]!;
  const freeze = async (): Promise<number> => {
    const ms = await stoppedMs(client, async () => {
      nodes.signal(frozen, 'SIGSTOP');
      await sleep(FREEZE_MS);
    });
    nodes.signal(frozen, 'SIGCONT');
    // Until it has read the metadata, the node says that it is in sync.
    await sleep(1_000);
    return ms;
  };
  return { 'first freeze': [await freeze()], [AFTER_PAUSE]: [await freeze()] };
};
