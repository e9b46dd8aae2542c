import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runAccess } from './access.ts';
import { runBackup } from './backup.ts';
import { COSTS, costMeasures } from './costs.ts';
import { runCuts } from './cuts.ts';
import { DEGRADED_PARTS, runDegraded } from './degraded.ts';
import { distanceMeasures } from './distance.ts';
import { failover } from './failover.ts';
import { runIdle } from './idle.ts';
import { runImport } from './import/main.ts';
import { runJobs } from './jobs.ts';
import { runKeyIndex } from './key-index.ts';
import { runManyGroups } from './many-groups.ts';
import { manyTopics } from './many-topics.ts';
import { MEMORY_KINDS, runMemory } from './memory/main.ts';
import { ClusterNodes } from './nodes.ts';
import { pauseLoads } from './pause-loads.ts';
import { runPauses } from './pauses.ts';
import { runPlanning } from './planning.ts';
import { recordFailover } from './record-failover.ts';
import { refill } from './refill.ts';
import { runRepair } from './repair.ts';
import { rollingRestart } from './rolling.ts';
import { runSchedules } from './schedules.ts';
import { runStoreCopies } from './store-copies.ts';
import { runTiers } from './tiers.ts';
import { runUnary } from './unary.ts';
import { compareVersions } from './versions.ts';
import { WAITING_PARTS, waitingMeasures } from './waiting.ts';
import { loopback, NamespaceWires } from './wires.ts';

const USAGE = `npm run bench:cluster -- failover [--rounds 50] | records [--rounds 50] | degraded [PART… --rounds 5 --minutes 10 --compare COMMIT] | rolling [--rounds 2] | topics [--topics 10000 --partitions 10] | refill [--gib 2] | repair [--gib 2] | planning | backup [--gib 2 --rounds 10] | import [--gib 2 --replicas 3 --skip-mirror] | groups [--groups 10000 --rounds 4] | keys [--keys 1000000 --rounds 9] | copy [EVENTS…] | jobs [PART… --percent 100] | schedules [--records 1000000 --compare COMMIT] | access [PART… --rounds 9] | unary [PART… --rounds 5] | tiers [GB… --rounds 3 --compare COMMIT] | distance [MS… --rounds 3 --compare COMMIT] | costs [PART… --rounds 3 --compare COMMIT] | waiting [PART… --rounds 1 --percent 100 --compare COMMIT] | memory [KIND… --mib 512 --percent 100] | idle [--compare COMMIT] | pauses [LOAD… --compare COMMIT]
  three nodes in processes of their own, the built package with its defaults
  failover  kills, freezes and cuts off (as root) the active controller; how soon topics are made again, and are any lost
  records   kills, freezes, cuts off and restarts each node in turn, and kills all at once, each --rounds times; how long partitions take no record, and are any lost
  degraded  what a slow or full disk and a broken link (as root) cost, whether overload flags a node, and failover beside --compare
            parts: ${DEGRADED_PARTS.join(', ')}
  rolling   stops and starts one node after the other under a load that must not notice
  topics    makes many topics; what a failover, a start and the memory come to then
  groups    commits 100 offsets for each of many groups; the size of their topic, and the time and memory of a failover
  keys      writes 10 records for each key, without an index and with one; memory, pauses, failover and rebuild
  copy      copies, exports and imports stores of so many events (1 and 10 million); rate beside a plain producer, and memory
  jobs      long jobs through restarts, how exact the rate of a queue is, and what 500 idle queues cost
            parts: long, rate, tenants (limits per key, at --percent of its size), idle
  schedules lets 10,000 of many scheduled records be due each second, then kills a node; lateness, memory and pauses
            --compare then does the same with the nodes of that commit
  access    with 100,000 ACLs: throughput, the time of a revocation, how exact quotas are, and floods of logins
            parts: revocation, logins, quotas, throughput
  unary     Send and Consume beside the client, and what 1,000 idle long polls cost a node
            parts: polls, rates
  refill    gives a node an empty disk; how fast it is filled again, and what a steady producer notices
  repair    without a command and under load: replaces all three disks, grows to six nodes, and kills one for good
  planning  the CPU and the slices of repair's decisions, for 100 simulated brokers with 100,000 partitions
  backup    backs up one node and restores it; speed beside a plain copy, and memory; then how long a cut holds producers, which --gib 0 measures alone
  import    moves a topic out of Apache Kafka with MirrorMaker and with the import; rates, memory, verification and downtime
  tiers     with so many GB in MinIO (1 and 10): a cold replay beside a download, a producer beside it, memory, and a new disk
            also the CPU for a topic without tiers, beside nodes without a bucket, or those of --compare
  distance  with round trips of so many ms (0, 30 and 100): the rates of producing, consuming, replicating and copying
  costs     the CPU for single features
            parts: ${Object.keys(COSTS).join(', ')}
  waiting   what clients cost that wait: for an outage, for one key, beside a partition without a leader, or for work
            parts: ${WAITING_PARTS.join(', ')}
  memory    fills nodes of --mib with ten times the state that fits (--percent of that), and kills one; whether the others hold
            kinds: ${MEMORY_KINDS.join(', ')}
  idle      the CPU of three empty nodes; --compare runs those of that commit beside them
  pauses    how long large work stops the event loop of a node; --compare measures the nodes of that commit instead
            loads: ${Object.keys(pauseLoads).join(', ')}`;

const MEASURES = [
  'failover',
  'records',
  'degraded',
  'rolling',
  'topics',
  'refill',
  'repair',
  'planning',
  'backup',
  'import',
  'groups',
  'keys',
  'copy',
  'jobs',
  'schedules',
  'access',
  'distance',
  'costs',
  'waiting',
  'idle',
  'memory',
  'pauses',
  'unary',
  'tiers',
];

/** Runs one measurement; returns the exit code. */
async function main(): Promise<number> {
  const { positionals, values } = parseArgs({
    allowPositionals: true,
    options: {
      rounds: { type: 'string' },
      topics: { type: 'string', default: '10000' },
      partitions: { type: 'string', default: '10' },
      groups: { type: 'string', default: '10000' },
      keys: { type: 'string', default: '1000000' },
      records: { type: 'string', default: '1000000' },
      compare: { type: 'string' },
      minutes: { type: 'string', default: '10' },
      percent: { type: 'string', default: '100' },
      mib: { type: 'string', default: '512' },
      gib: { type: 'string', default: '2' },
      replicas: { type: 'string', default: '3' },
      'skip-mirror': { type: 'boolean', default: false },
    },
  });
  const [what = '', ...loads] = positionals;
  if (!MEASURES.includes(what)) {
    console.error(USAGE);
    return 2;
  }
  const folder = mkdtempSync(join(tmpdir(), 'varve-cluster-'));
  // More replicas would slow the producer and the commands alike, and hide the difference.
  const ids = what === 'copy' ? [1] : [1, 2, 3];
  const isFaulty = what === 'failover' || what === 'records';
  const canCut = isFaulty && NamespaceWires.isPossible;
  const wires = canCut ? new NamespaceWires(ids, 'varve-bench', '10.77.77') : loopback;
  const nodes = new ClusterNodes(folder, ids, wires, { servesHttp: what === 'backup' });
  try {
    if (what === 'degraded')
      return await runDegraded(loads, {
        folder,
        rounds: Number(values.rounds ?? 5),
        minutes: Number(values.minutes),
        compare: values.compare,
      });
    if (what === 'distance' || what === 'costs') {
      const measures = what === 'costs' ? costMeasures(loads) : distanceMeasures(loads.map(Number));
      return await compareVersions(folder, measures, Number(values.rounds ?? 3), values.compare);
    }
    if (what === 'waiting') {
      const measures = waitingMeasures(loads, Number(values.percent) / 100);
      return await compareVersions(folder, measures, Number(values.rounds ?? 1), values.compare);
    }
    if (what === 'memory')
      return await runMemory(folder, loads, Number(values.mib), Number(values.percent) / 100);
    if (what === 'repair') return await runRepair(folder, Number(values.gib));
    if (what === 'import')
      return await runImport({
        gib: Number(values.gib),
        replicas: Number(values.replicas),
        skipsMirror: values['skip-mirror'],
      });
    if (what === 'planning') return await runPlanning();
    if (what === 'idle') return await runIdle(folder, values.compare);
    if (what === 'tiers')
      return await runTiers(folder, loads.map(Number), Number(values.rounds ?? 3), values.compare);
    if (what === 'pauses') return await runPauses(folder, loads, values.compare);
    if (what === 'backup' && values.gib !== '0') await runBackup(folder, Number(values.gib));
    if (what === 'schedules')
      return await runSchedules(folder, Number(values.records), values.compare);
    if (what === 'access') return await runAccess(folder, loads, Number(values.rounds ?? 9));
    if (what === 'unary') return await runUnary(folder, loads, Number(values.rounds ?? 5));
    if (what === 'keys')
      return await runKeyIndex(folder, Number(values.keys), Number(values.rounds ?? 9));
    await Promise.all(ids.map((id) => nodes.start(id)));
    if (what === 'backup') return await runCuts(nodes, Number(values.rounds ?? 10));
    if (what === 'copy')
      return await runStoreCopies(nodes, folder, loads.length > 0 ? loads.map(Number) : [1e6, 1e7]);
    if (what === 'failover')
      return await runFailover(nodes, wires, canCut, Number(values.rounds ?? 50));
    if (what === 'records') {
      return await runRecords(nodes, wires, canCut, Number(values.rounds ?? 50));
    }
    if (what === 'jobs') return await runJobs(nodes, loads, Number(values.percent) / 100);
    if (what === 'rolling') return await runRolling(nodes, Number(values.rounds ?? 2));
    if (what === 'groups')
      return await runManyGroups(nodes, folder, Number(values.groups), Number(values.rounds ?? 4));
    if (what === 'refill') return await runRefill(nodes, folder, Number(values.gib));
    return await runTopics(nodes, Number(values.topics), Number(values.partitions));
  } finally {
    await nodes.close();
    wires.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function runFailover(
  nodes: ClusterNodes,
  wires: NamespaceWires | typeof loopback,
  canCut: boolean,
  rounds: number,
): Promise<number> {
  if (!canCut) console.error('NOT MEASURED: cut, which needs the superuser and namespaces');
  const { times, created, lost } = await failover(nodes, wires, rounds, canCut);
  tellTimes(times);
  console.log(`${created} topics were acknowledged, ${lost.length} of them are lost`);
  return lost.length === 0 ? 0 : 1;
}

async function runRecords(
  nodes: ClusterNodes,
  wires: NamespaceWires | typeof loopback,
  canCut: boolean,
  rounds: number,
): Promise<number> {
  if (!canCut) console.error('NOT MEASURED: cut, which needs the superuser and namespaces');
  const { times, acknowledged, failed, lost, doubled } = await recordFailover(
    nodes,
    wires,
    rounds,
    canCut,
  );
  tellTimes(times);
  console.log(
    `${acknowledged} records were acknowledged, ${lost} of them are lost, ${doubled} are there twice; ${failed} sends failed`,
  );
  return lost + doubled === 0 ? 0 : 1;
}

function tellTimes(times: ReadonlyMap<string, readonly number[]>): void {
  for (const [kind, each] of times) {
    const sorted = each.toSorted((a, b) => a - b);
    const at = (share: number) =>
      sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))]!;
    console.log(
      `${kind.padEnd(7)} ${`${each.length}`.padStart(3)} faults  p50 ${at(0.5).toFixed(0)} ms  p90 ${at(0.9).toFixed(0)} ms  p99 ${at(0.99).toFixed(0)} ms  max ${at(1).toFixed(0)} ms`,
    );
  }
}

async function runRolling(nodes: ClusterNodes, rounds: number): Promise<number> {
  const { failures, ...counts } = await rollingRestart(nodes, rounds);
  console.log(
    `${rounds * nodes.ids.length} restarts: ${counts.records} records sent, ${counts.read} read, ${counts.topics} topics made, ${counts.described} descriptions; ${failures.length} failed`,
  );
  for (const failure of failures.slice(0, 20)) console.log(`  ${failure}`);
  return failures.length === 0 && counts.read >= counts.records ? 0 : 1;
}

async function runTopics(nodes: ClusterNodes, topics: number, partitions: number): Promise<number> {
  const result = await manyTopics(nodes, topics, partitions);
  const { seconds, residentAfter, residentBefore } = result;
  const perPartition = (residentAfter - residentBefore) / result.partitions / nodes.ids.length;
  console.log(
    [
      `${result.topics} topics with ${partitions} partitions: ${(result.topics / seconds).toFixed(0)} topics/s, ${(result.partitions / seconds).toFixed(0)} partitions/s, longest pause ${result.longestPauseMs.toFixed(0)} ms`,
      `failover of the controller: ${result.failoverMs.toFixed(0)} ms`,
      `start after kill -9 ${result.startAfterKillMs.toFixed(0)} ms, after a stop ${result.startMs.toFixed(0)} ms`,
      `memory: ${(residentAfter / 3 / 2 ** 20).toFixed(0)} MiB a node, ${(perPartition / 1024).toFixed(2)} KiB a partition and node`,
    ].join('\n'),
  );
  return 0;
}

async function runRefill(nodes: ClusterNodes, folder: string, gib: number): Promise<number> {
  const { bytes, refillSeconds, copySeconds, usual, afterRestart, besideCopy, meanwhile } =
    await refill(nodes, folder, gib);
  const speed = (seconds: number) => `${(bytes / seconds / 1e6).toFixed(0)} MB/s`;
  const latency = ({ p50, p99 }: typeof usual) => `${p50!.toFixed(1)} and ${p99!.toFixed(1)} ms`;
  const copies = copySeconds[0] + copySeconds[1];
  console.log(
    [
      `${(bytes / 1e9).toFixed(2)} GB in ${refillSeconds.toFixed(1)} s, ${speed(refillSeconds)}; copied with fsync at ${copySeconds.map(speed).join(' and ')}`,
      `${(copies / 2 / refillSeconds).toFixed(2)} of the speed of a copy (aim: 0.5)`,
      `a steady producer, p50 and p99: ${latency(usual)}, after a restart ${latency(afterRestart)}, during the copy ${latency(besideCopy)}, during the refill ${latency(meanwhile)}`,
      `p99 ${(meanwhile['p99']! / usual['p99']!).toFixed(1)} times the usual (aim: 2)`,
    ].join('\n'),
  );
  return 0;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(error);
  // The clients of a failed run would keep trying to reach its nodes.
  process.exit(1);
}
