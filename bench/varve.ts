import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { brokerMeasures, type Driver, type Member, type ServerStart } from './broker-measures.ts';
import { measureInterface } from './interfaces/measure.ts';
import type { Interface } from './interfaces/scenarios.ts';
import type { EmbeddedJob, EmbeddedResult } from './load/embedded.ts';
import type { LoadJob } from './load/job.ts';
import type { Child } from './run/child.ts';
import { askCounts, COUNTING } from './run/counts.ts';
import type { Counts } from './run/counts-probe.ts';
import { announced, parseEvent, type Workspace } from './run/workspace.ts';
import type { EmbeddedScenario, SystemName } from './scenario.ts';
import { type Measurement, type Measures, median, type System } from './system.ts';
import { listeningHost } from './zones.ts';

type Api = 'grpc' | 'kafka';

/**
 * The broker of this tree with its settings as they come, as the package that is published, used by
 * load processes through the client.
 */
export class Varve implements System, Driver {
  readonly name: SystemName = 'varve';
  readonly measures: Measures;
  readonly #workspace: Workspace;
  readonly #isBuilt: boolean;
  readonly #api: Api;
  /** The sources of broker and client. */
  protected tree: string = ROOT;
  /** Of the package, or of the sources. */
  #root: string = ROOT;

  /** `from` says what runs: the built package, or the sources, whose lines a profile can name. */
  constructor(workspace: Workspace, from: 'package' | 'sources' = 'package', api: Api = 'grpc') {
    this.#workspace = workspace;
    this.#api = api;
    this.#isBuilt = from === 'package';
    this.measures = {
      ...brokerMeasures(workspace, () => this),
      ...this.#connections(),
      embedded: (scenario) => this.#embedded(scenario),
      interfaces: measureInterface(workspace, this, 'varve'),
    };
  }

  /** This version through another interface than its client. */
  through(name: Interface): System {
    const measures = { interfaces: measureInterface(this.#workspace, this, name) };
    return { name, measures, prepare: () => this.prepare() };
  }

  async prepare(): Promise<void> {
    if (!this.#isBuilt || this.#root !== ROOT) return;
    this.#root = buildPackage(this.#workspace.makeFolder('package'), this.tree);
    addLoads(this.#root);
  }

  async format(): Promise<void> {}

  startServer(start: ServerStart): Child {
    return this.#start(start, this.#api);
  }

  /** They are those of Kafka clients. */
  #connections(): Pick<Measures, 'connections'> {
    const driver: Driver = {
      format: () => this.format(),
      startServer: (start) => this.#start(start, 'kafka'),
      isReady: (line) => this.isReady(line),
      startLoad: (job, deadlineMs) => this.startLoad(job, deadlineMs),
    };
    const { connections } = brokerMeasures(this.#workspace, () => driver);
    return connections === undefined ? {} : { connections };
  }

  /** `api`: which one the load expects at the address. */
  #start(start: ServerStart, api: Api): Child {
    const { folder, port, member, settings, isCounted, deadlineMs } = start;
    const host = listeningHost(start);
    const command = ['start', '--data-dir', join(folder, 'data'), '--json'];
    const address = `${host}:${port}`;
    const [grpc, kafka] = api === 'grpc' ? [address, ''] : ['127.0.0.1:0', address];
    const listeners = ['--grpc', grpc, '--http', '127.0.0.1:0', '--kafka', kafka];
    const cluster = member === undefined ? [] : clusterArguments(member, host);
    const set = [...settings, ...zoneSettings(start)].flatMap((setting) => ['--set', setting]);
    return this.#workspace.startNode({
      name: 'varve start',
      role: 'broker',
      args: [
        ...(isCounted ? COUNTING : []),
        this.module('cli/main'),
        ...command,
        ...listeners,
        ...cluster,
        ...set,
      ],
      deadlineMs,
    });
  }

  isReady(line: string): boolean {
    return parseEvent(line)?.event === 'ready';
  }

  async countsOf(server: Child): Promise<Counts> {
    const counts = await askCounts(server);
    const { http } = await server.seek(announced<{ http: string }>('ready'));
    const metrics = await (await fetch(`http://${http}/metrics`)).text();
    // It also counts the writes that go through to the disk.
    const fsyncs = /^varve_log_fsync_seconds_count (\d+)/m.exec(metrics)?.[1];
    if (fsyncs === undefined) throw new Error('the metrics lack varve_log_fsync_seconds');
    return { ...counts, durableWrites: Number(fsyncs) };
  }

  startLoad(job: LoadJob, deadlineMs: number): Child {
    return this.#workspace.startScript(this.script('load/main.ts'), job, deadlineMs);
  }

  /** The copy of a file of `bench/` that imports this version's client. */
  script(path: string): URL {
    return pathToFileURL(join(this.#root, 'bench', path));
  }

  async #embedded({ brokers }: EmbeddedScenario): Promise<Measurement> {
    const module = pathToFileURL(this.module('testing/main')).href;
    const job: EmbeddedJob = { module, brokers };
    const script = new URL('./load/embedded.ts', import.meta.url);
    const result = await this.#workspace.work<EmbeddedResult>(script, job, EMBEDDED_DEADLINE_MS);
    const { firstReadyMs, readyMs, allReadyMs, addedBytes } = result;
    return {
      metrics: [
        { name: 'first_ready', value: firstReadyMs, unit: 'ms' },
        { name: 'ready', value: median(readyMs), unit: 'ms' },
        { name: 'all_ready', value: allReadyMs, unit: 'ms' },
        { name: 'rss_per_broker', value: addedBytes / brokers / 1e6, unit: 'MB' },
      ],
      records: 0,
      seconds: (firstReadyMs + allReadyMs) / 1_000,
    };
  }

  /** The file of an entry point, such as `cli/main`. */
  module(name: string): string {
    return join(this.#root, this.#isBuilt ? `dist/${name}.js` : `src/${name}.ts`);
  }
}

function clusterArguments({ id, peerPorts }: Member, host: string): string[] {
  const addresses = peerPorts.map((port) => `127.0.0.1:${port}`);
  const voters = addresses.map((address, i) => `${i + 1}@${address}`).join();
  return ['--node-id', `${id}`, '--peer', `${host}:${peerPorts[id - 1]}`, '--voters', voters];
}

function zoneSettings({ tls, port, member }: ServerStart): string[] {
  if (tls === undefined) return [];
  const ports = { grpc: port, peer: member!.peerPorts[member!.id - 1] };
  return [
    `peer.tls.ca.file=${tls.certFile}`,
    ...Object.entries(ports).flatMap(([link, own]) => [
      `${link}.advertised.listener=127.0.0.1:${own}`,
      `${link}.tls.cert.file=${tls.certFile}`,
      `${link}.tls.key.file=${tls.keyFile}`,
    ]),
  ];
}

/** Builds the ES modules of the package, beside the packages that are already here. */
export function buildPackage(folder: string, tree: string = ROOT): string {
  const { status } = spawnSync(
    process.execPath,
    [join(tree, '.ci', 'build.mjs'), join(folder, 'dist'), '--quick'],
    { stdio: ['ignore', 2, 2], timeout: BUILD_TIMEOUT_MS },
  );
  if (status !== 0)
    throw new Error(`the package cannot be built: .ci/build.mjs ended with ${status}`);
  for (const name of ['proto', 'package.json']) {
    cpSync(join(tree, name), join(folder, name), { recursive: true });
  }
  // On Windows only a junction needs no special right.
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'), 'junction');
  return folder;
}

/**
 * Copies the loads into a package, and gives them its client. The client's sources take more heap
 * than its build, and that can make V8 collect the whole heap many times a second.
 */
function addLoads(folder: string): void {
  cpSync(join(ROOT, 'bench'), join(folder, 'bench'), { recursive: true });
  mkdirSync(join(folder, 'src/client'), { recursive: true });
  writeFileSync(join(folder, 'src/client/main.ts'), "export * from '../../dist/client/main.js';\n");
}

export const ROOT: string = fileURLToPath(new URL('../', import.meta.url));
const BUILD_TIMEOUT_MS = 120_000;
const EMBEDDED_DEADLINE_MS = 120_000;
