import { setTimeout as sleep } from 'node:timers/promises';
import { startImport } from '../../../test/conformance/kafka/import/import-command.ts';
import { startKafkaCluster } from '../../../test/conformance/kafka/import/kafka-cluster.ts';
import { ClusterProcesses, LONG_SESSIONS } from '../../../test/support/cluster-processes.ts';
import { watchResident } from '../../run/resident.ts';
import { Workspace } from '../../run/workspace.ts';
import { ENTRY } from '../nodes.ts';
import { mirror } from './mirror-maker.ts';
import { fill, type Source, startClients, TOPIC } from './source.ts';

const DEADLINE_MS = 3 * 3_600_000;
const MAX_RESIDENT_BYTES = 500e6;
const MAX_DOWNTIME_SECONDS = 10;

export interface ImportRun {
  readonly gib: number;
  /** Varve gets a node for each. */
  readonly replicas: number;
  readonly skipsMirror: boolean;
}

const rate = (bytesPerSecond: number): string => `${(bytesPerSecond / 1e6).toFixed(1)} MB/s`;
const secondsSince = (fromMs: number): number => (performance.now() - fromMs) / 1000;

/** Moves a topic out of Apache Kafka, with MirrorMaker and with the import. Returns the exit code. */
export async function runImport({ gib, replicas, skipsMirror }: ImportRun): Promise<number> {
  using stack = new DisposableStack();
  const workspace = stack.adopt(new Workspace(), (each) => each.close());
  const kafka = await startKafkaCluster(workspace, [1], { deadlineMs: DEADLINE_MS });
  const source = await fill(kafka.address, gib * 2 ** 30);
  console.log(
    `Kafka has ${source.records} records in ${(source.bytes / 1e9).toFixed(2)} GB of lz4 batches, which all rates count; replicas in Varve: ${replicas}`,
  );
  let mirrored: number | undefined;
  if (!skipsMirror) {
    await using varve = await startVarve(replicas);
    mirrored = await mirror(workspace, source, varve, DEADLINE_MS);
    console.log(`MirrorMaker: ${rate(mirrored)}, without its start`);
  }
  await using varve = await startVarve(replicas);
  const args = [
    ...[TOPIC, '--bootstrap-server', source.address, '--brokers', varve.node(1).address],
    ...['--replication-factor', `${replicas}`],
  ];
  const copied = await copy(source, args);
  if (mirrored !== undefined)
    console.log(`${(copied / mirrored).toFixed(1)} times as fast as MirrorMaker (aim: 1)`);
  await finish(source, args);
  return 0;
}

async function startVarve(count: number): Promise<ClusterProcesses> {
  const ids = Array.from({ length: count }, (_, at) => at + 1);
  const cluster = await ClusterProcesses.prepared(ids, ...LONG_SESSIONS);
  for (const node of cluster.nodes.values()) node.program = ENTRY;
  await cluster.start(...ids);
  return cluster;
}

const start = (args: readonly string[]) =>
  startImport(args, { program: ENTRY, maxWaitMs: DEADLINE_MS });

/** Waits until a command that has just started says `text`. Prints and returns its bytes a second. */
async function measure(
  what: string,
  { bytes }: Source,
  command: ReturnType<typeof start>,
  text: string,
): Promise<number> {
  const fromMs = performance.now();
  using resident = watchResident([command.child.pid!]);
  await command.says(text);
  const seconds = secondsSince(fromMs);
  console.log(
    `${what}: ${rate(bytes / seconds)}, ${seconds.toFixed(1)} s with its start; most memory ${(resident.mostBytes / 1e6).toFixed(0)} MB (aim: ${MAX_RESIDENT_BYTES / 1e6})`,
  );
  return bytes / seconds;
}

async function copy(source: Source, args: readonly string[]): Promise<number> {
  using command = start(args);
  return await measure('import', source, command, 'has caught up');
}

async function finish(source: Source, args: readonly string[]): Promise<void> {
  const stopClients = await startClients(source);
  using command = start([...args, '--finish']);
  await measure('verification', source, command, 'Then enter "yes"');
  // An operator takes a moment.
  await sleep(3_000);
  await stopClients();
  const fromMs = performance.now();
  command.child.stdin!.write('yes\n');
  const { stdout } = await command.succeeds();
  if (!stdout.includes('with offsets: readers')) throw new Error(`no group has moved: ${stdout}`);
  console.log(
    `from the stop of the last client to open topics: ${secondsSince(fromMs).toFixed(1)} s (aim: ${MAX_DOWNTIME_SECONDS})`,
  );
}
