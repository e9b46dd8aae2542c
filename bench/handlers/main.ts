import { loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { kafkaJavascript } from '../../test/conformance/kafka/kafka-javascript.ts';
import { freePort } from '../../test/support/ports.ts';
import { VarveBefore } from '../compare.ts';
import { Kafka } from '../peers/kafka.ts';
import { nodeClients } from '../peers/node-clients.ts';
import { identifyRun } from '../run/identity.ts';
import { Workspace } from '../run/workspace.ts';
import { median } from '../system.ts';
import { formatNumber, formatRange, renderColumns } from '../table.ts';
import { Varve } from '../varve.ts';
import type { Figures, HandlersJob } from './job.ts';
import { COSTS, TIMED, type Workload } from './workloads.ts';

const WORKLOADS = { ...TIMED, ...COSTS };
const USAGE = `npm run bench:handlers -- [WORKLOAD…] [--peers] [--compare COMMIT] [--rounds 5] [--scale 1]
  with handlers of 20 ms (the default): ${Object.keys(TIMED).join(', ')}
  costs: ${Object.keys(COSTS).join(', ')}
  The beginning of a name is enough. --scale multiplies the backlogs.`;
const SERVER_DEADLINE_MS = 4 * 3_600_000;
const LOAD_DEADLINE_MS = 600_000;

/** A client on a running server. */
interface Side extends Pick<HandlersJob, 'client' | 'server' | 'serverPid' | 'packages'> {
  readonly name: string;
  readonly script: URL;
}

/** The runs of each side, Varve's first. */
type Results = [Side, Figures[]][];

async function serve(system: Varve | Kafka) {
  await system.prepare();
  const place = { folder: workspace.makeFolder(system.name), port: await freePort() };
  await system.format(place, LOAD_DEADLINE_MS);
  const child = system.startServer({
    ...place,
    mode: 'default',
    settings: [],
    deadlineMs: SERVER_DEADLINE_MS,
  });
  await child.seek((line) => system.isReady(line) || undefined);
  return { server: `127.0.0.1:${place.port}`, serverPid: child.pid };
}

async function varveSide(name: string, varve: Varve): Promise<Side> {
  return {
    ...(await serve(varve)),
    name,
    client: 'varve',
    script: varve.script('handlers/load.ts'),
  };
}

async function peerSides(): Promise<Side[]> {
  nodeClients();
  const packages = (await kafkaJavascript.prepare()).env?.['CLIENT_PACKAGES'];
  const server = await serve(
    new Kafka(workspace).withProperty('group.initial.rebalance.delay.ms=0'),
  );
  const script = new URL('./load.ts', import.meta.url);
  const clients = ['kafkajs', 'confluent', 'platformatic'] as const;
  return clients.map((client) => ({ ...server, name: client, client, script, packages }));
}

/** Each run is a new process. Every other round runs backwards. */
async function measure(
  topic: string,
  workload: Workload,
  sides: readonly Side[],
  rounds: number,
): Promise<Results> {
  const work = (side: Side, step: HandlersJob['step']) => {
    const job: HandlersJob = { ...workload, ...side, topic, step };
    return workspace.work<{ figures: Figures }>(side.script, job, LOAD_DEADLINE_MS);
  };
  const servers = Map.groupBy(sides, ({ server }) => server).values();
  await Promise.all(servers.map(([side]) => work(side!, 'fill')));
  const runs = new Map(sides.map((side): [Side, Figures[]] => [side, []]));
  for (let round = 0; round < rounds; round++)
    for (const side of round % 2 === 0 ? sides : sides.toReversed())
      runs.get(side)!.push((await work(side, 'measure')).figures);
  return [...runs];
}

function render(title: string, results: Results): string {
  const own = results[0]![1];
  const names = Object.keys(own[0]!);
  const valuesOf = (runs: Figures[], name: string): number[] => runs.map((run) => run[name]!);
  const cell = (runs: Figures[], name: string): string => {
    const values = valuesOf(runs, name);
    const text = `${formatNumber(median(values))} (${formatRange(values)})`;
    if (runs === own || name.startsWith('%')) return text;
    return `${text}, varve ${(median(valuesOf(own, name)) / median(values)).toFixed(2)}×`;
  };
  const rows = results.map(([side, runs]) => [side.name, ...names.map((name) => cell(runs, name))]);
  return renderColumns([[title, ...names], ...rows], 1);
}

async function main(): Promise<number> {
  const { positionals, values } = parseArgs({
    allowPositionals: true,
    options: {
      peers: { type: 'boolean' },
      compare: { type: 'string' },
      rounds: { type: 'string', default: '5' },
      scale: { type: 'string', default: '1' },
    },
  });
  const [rounds, scale] = [Number(values.rounds), Number(values.scale)];
  const named = positionals.map((start) =>
    Object.keys(WORKLOADS).filter((name) => name.startsWith(start)),
  );
  if (named.some(({ length }) => length === 0) || !(rounds >= 1 && scale > 0)) {
    console.error(USAGE);
    return 2;
  }
  const { machine, commit } = identifyRun();
  console.log(
    `${machine}, commit ${commit}, load average ${loadavg()[0]}, medians and ranges of ${rounds}`,
  );
  const versions = [await varveSide('varve', new Varve(workspace))];
  if (values.compare !== undefined)
    versions.push(await varveSide(values.compare, new VarveBefore(workspace, values.compare)));
  const peers = values.peers ? await peerSides() : [];
  const ofPeers = new Map<string, Results>();
  for (const name of new Set(named.length > 0 ? named.flat() : Object.keys(TIMED))) {
    const workload = { ...WORKLOADS[name]!, records: Math.ceil(WORKLOADS[name]!.records * scale) };
    const known = name in TIMED ? ofPeers.get(workload.peersOf ?? name) : [];
    const results = await measure(
      name,
      workload,
      known ? versions : [...versions, ...peers],
      rounds,
    );
    ofPeers.set(name, results.slice(versions.length));
    console.log(`\n${render(name, [...results, ...(known ?? [])])}`);
  }
  return 0;
}

const workspace = new Workspace();
process.on('exit', () => workspace.close());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
process.exit(await main());
