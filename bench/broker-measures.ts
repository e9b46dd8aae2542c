import { readFileSync } from 'node:fs';
import { freePort } from '../test/support/ports.ts';
import { type CommitResult, commitMeasurement } from './commit-scenarios.ts';
import { eventMeasurement } from './event-scenarios.ts';
import { type GroupResult, groupMeasurement } from './group-scenarios.ts';
import type { ActiveResult, ConnectionsJob } from './load/connections.ts';
import type { LoadJob, Work } from './load/job.ts';
import { type LatencySummary, latencyMetrics } from './load/latency-summary.ts';
import type { SteadyRun } from './load/saturation.ts';
import { queueMeasurement } from './queue-scenarios.ts';
import type { Child } from './run/child.ts';
import { countsBetween } from './run/counts.ts';
import type { Counts } from './run/counts-probe.ts';
import { CpuWatch } from './run/cpu-watch.ts';
import { requireOpenFiles } from './run/open-files.ts';
import { churnDisk, evictFromPageCache } from './run/page-cache.ts';
import { residentBytes, watchResident } from './run/resident.ts';
import { announced, type Workspace } from './run/workspace.ts';
import type {
  CatchUpScenario,
  ConnectionsScenario,
  EventScenario,
  FetchScenario,
  GroupScenario,
  LatencyScenario,
  MemoryScenario,
  Mode,
  ProduceScenario,
  RestartScenario,
  Scenario,
  ServiceScenario,
  StartupScenario,
  TransactionScenario,
} from './scenario.ts';
import {
  curveMeasurement,
  NO_LIMIT,
  SERVICE_WARMUP_FACTOR,
  serviceMeasurement,
  withCpuPerEvent,
} from './service-scenario.ts';
import {
  type Measurement,
  type Measures,
  type Metric,
  type Run,
  restart,
  startup,
  throughput,
} from './system.ts';
import { type TransactionResult, transactionMeasurement } from './transaction-scenarios.ts';
import { type Certificate, delayLinks, makeCertificate } from './zones.ts';

/** A way to start the server and the load of one system; the rest is the same for all. */
export interface Driver {
  /** Its servers take seconds to stop, and are killed when their data is no longer needed. */
  readonly isSlowToStop?: boolean;
  /** Makes what an empty folder needs before the first start: nothing, for most. */
  format(place: Place, deadlineMs: number): Promise<void>;
  /** A server on the loopback that keeps its data in the folder, which may hold some already. */
  startServer(start: ServerStart): Child;
  /** Whether a line that it prints says that it serves. */
  isReady(line: string): boolean;
  startLoad(job: LoadJob, deadlineMs: number): Child;
  /** Of a server that `isCounted`. */
  countsOf?(server: Child): Promise<Counts>;
}

/** A server's own, also when it is started again. */
export interface Place {
  readonly folder: string;
  /** Of the loopback. */
  readonly port: number;
  /** Where it is one of a cluster; otherwise it is alone. */
  readonly member?: Member;
  /** Set if it has TLS, and stands behind a proxy. */
  readonly tls?: Certificate | undefined;
}

export interface Member {
  /** From 1. */
  readonly id: number;
  /** By which the servers of the cluster reach each other, that of number 1 first. */
  readonly peerPorts: readonly number[];
}

export interface ServerStart extends Place {
  readonly mode: Mode;
  /** Of Varve's broker, `key=value`. */
  readonly settings: readonly string[];
  /** The bench will ask for its counts. */
  readonly isCounted?: boolean;
  readonly deadlineMs: number;
}

/** What brokers are put through, in one shape for all. */
export function brokerMeasures(workspace: Workspace, driver: () => Driver): Measures {
  const bench = (scenario: Scenario, run: Run) =>
    new BrokerBench(workspace, driver(), scenario, run);
  return {
    produce: (scenario, run) => bench(scenario, run).produce(scenario),
    fetch: (scenario, run) => bench(scenario, run).fetch(scenario),
    latency: (scenario, run) => bench(scenario, run).latency(scenario),
    'catch-up': (scenario, run) => bench(scenario, run).catchUp(scenario),
    startup: (scenario, run) => bench(scenario, run).startup(scenario),
    restart: (scenario, run) => bench(scenario, run).restart(scenario),
    group: (scenario, run) => bench(scenario, run).group(scenario),
    events: (scenario, run) => bench(scenario, run).events(scenario),
    queue: (scenario, run) => bench(scenario, run).queue(),
    service: (scenario, run) => bench(scenario, run).service(scenario),
    commits: (scenario, run) => bench(scenario, run).commits(),
    transactions: (scenario, run) => bench(scenario, run).transactions(scenario),
    memory: (scenario, run) => bench(scenario, run).memory(scenario),
    connections: (scenario, run) => bench(scenario, run).connections(scenario),
  };
}

interface Running {
  /** Its address. */
  readonly server: string;
  readonly child: Child;
  readonly folder: string;
  /** Of all servers of the cluster. */
  readonly pids: readonly number[];
  readonly children: readonly Child[];
}

interface Latencies {
  readonly ack: LatencySummary;
  readonly endToEnd: LatencySummary;
}

/** One measurement: servers come and go within its methods. */
class BrokerBench {
  readonly #workspace: Workspace;
  readonly #driver: Driver;
  readonly #run: Run;
  readonly #settings: readonly string[];
  readonly #nodes: number;
  readonly #isCounted: boolean;
  readonly #zones: { readonly tls: Certificate; readonly roundTripMs: number } | undefined;
  /** What jobs are told if they are not told otherwise. */
  readonly #job: Omit<LoadJob, 'work' | 'server'>;

  constructor(workspace: Workspace, driver: Driver, scenario: Scenario, run: Run) {
    this.#workspace = workspace;
    this.#driver = driver;
    this.#run = run;
    this.#settings = ('settings' in scenario && scenario.settings) || [];
    this.#nodes = scenario.nodes ?? 1;
    this.#isCounted = scenario.kind === 'commits';
    if ('roundTripMs' in scenario)
      this.#zones = {
        tls: makeCertificate(workspace.makeFolder('tls')),
        roundTripMs: scenario.roundTripMs,
      };
    this.#job = {
      ca: this.#zones && readFileSync(this.#zones.tls.certFile, 'utf8'),
      mode: run.mode,
      recordBytes: 100,
      partitions: 1,
      replicas: this.#nodes,
      clients: 1,
      outstandingRecords: FILL_OUTSTANDING_RECORDS,
      records: 1,
      by: 'record',
      ratePerSecond: 1,
      ...scenario,
      warmupSeconds: run.warmupSeconds,
      seconds: run.seconds,
    };
  }

  async produce(_: ProduceScenario): Promise<Measurement> {
    return await this.#withServer((running) => this.#throughput('produce', running));
  }

  async fetch(_: FetchScenario): Promise<Measurement> {
    return await this.#withServer(async (running) => {
      await this.#fill(running.server);
      return await this.#throughput('fetch', running);
    });
  }

  async events({ work, records }: EventScenario): Promise<Measurement> {
    return await this.#withServer(async ({ server }) => {
      if (records !== undefined) await this.#fill(server);
      // The servers are not watched: PostgreSQL works in processes that the bench did not start.
      return await this.#withCores(this.#startLoad(work, server), [], eventMeasurement);
    });
  }

  async queue(): Promise<Measurement> {
    return await this.#withServer(({ server, pids }) =>
      this.#withCores(this.#startLoad('queue', server), pids, queueMeasurement),
    );
  }

  async service({ curveRates }: ServiceScenario): Promise<Measurement> {
    const ratePerSecond = this.#run.mostPerSecond ?? NO_LIMIT;
    const how = { ratePerSecond, warmupSeconds: SERVICE_WARMUP_FACTOR * this.#job.warmupSeconds };
    return await this.#withServer(async ({ server, pids }) => {
      const load = this.#startLoad('service', server, how);
      if (curveRates) return await this.#curve(load, pids);
      using resident = watchResident(pids);
      const { metrics, ...rest } = withCpuPerEvent(
        await this.#withCores(load, pids, serviceMeasurement),
      );
      const memory: Metric = { name: 'loaded_rss', value: resident.mostBytes / 1e6, unit: 'MB' };
      return { ...rest, metrics: [...metrics, memory] };
    });
  }

  async #curve(load: Child, pids: readonly number[]): Promise<Measurement> {
    const watch = new CpuWatch(load.pid, ...pids);
    try {
      return curveMeasurement(await this.#workspace.resultOf(load), (part) =>
        watch.coresDuring(part),
      );
    } finally {
      watch.stop();
    }
  }

  async commits(): Promise<Measurement> {
    return await this.#withServer(async ({ server, children }) => {
      const counts = () => Promise.all(children.map((child) => this.#driver.countsOf!(child)));
      // A server's first answer takes long, and would fall into the timed part.
      await counts();
      const load = this.#startLoad('commits', server);
      await load.seek(announced('timed'));
      const before = await counts();
      await load.seek(announced('result'));
      const ofServers = (await counts()).map((after, at) => countsBetween(before[at]!, after));
      return commitMeasurement(await this.#workspace.resultOf<CommitResult>(load), ofServers);
    });
  }

  async transactions(scenario: TransactionScenario): Promise<Measurement> {
    const measurementOf = (run: TransactionResult) => transactionMeasurement(scenario, run);
    return await this.#withServer(async ({ server, pids, children }) => {
      const load = this.#startLoad(scenario.work, server);
      if (scenario.work === 'single-transactions')
        return await this.#withCores(load, pids, measurementOf);
      if (scenario.work === 'transaction-failover') {
        const { node } = await load.seek(announced<{ node: number }>('coordinator'));
        children[node - 1]!.kill();
      }
      return measurementOf(await this.#workspace.resultOf(load));
    });
  }

  async #throughput(work: 'produce' | 'fetch', { server, pids }: Running): Promise<Measurement> {
    return await this.#withCores(this.#startLoad(work, server), pids, ({ records, seconds }) =>
      throughput(records, this.#job.recordBytes, seconds),
    );
  }

  /** With the cores that client and servers took meanwhile, if the load tells when it was timed. */
  async #withCores<Result extends SteadyRun>(
    load: Child,
    pids: readonly number[],
    measurementOf: (run: Result) => Measurement,
  ): Promise<Measurement> {
    const watches = {
      client_cpu: new CpuWatch(load.pid),
      ...(pids.length === 0 ? {} : { server_cpu: new CpuWatch(...pids) }),
    };
    try {
      const run = await this.#workspace.resultOf<Result>(load);
      const { metrics, ...rest } = measurementOf(run);
      const cores = Object.entries(watches).flatMap(([name, watch]): Metric[] => {
        const value = watch.coresDuring(run);
        return value === undefined ? [] : [{ name, value, unit: 'cores' }];
      });
      return { ...rest, metrics: [...metrics, ...cores] };
    } finally {
      for (const watch of Object.values(watches)) watch.stop();
    }
  }

  async latency({ churnedBytes }: LatencyScenario): Promise<Measurement> {
    return await this.#withServer(async ({ server, folder }) => {
      if (churnedBytes !== undefined) await churnDisk(folder, churnedBytes);
      const { ack, endToEnd } = await this.#work<Latencies>('latency', server);
      const metrics = [...latencyMetrics('ack', ack), ...latencyMetrics('end_to_end', endToEnd)];
      return { metrics, records: endToEnd.count, seconds: this.#run.seconds };
    });
  }

  async catchUp({ recordBytes }: CatchUpScenario): Promise<Measurement> {
    return await this.#withServer(async ({ server }) => {
      await this.#fill(server);
      const [{ ack, endToEnd }, read] = await Promise.all([
        this.#work<Latencies>('latency', server),
        this.#work<SteadyRun>('fetch', server),
      ]);
      const { metrics, records, seconds } = throughput(read.records, recordBytes, read.seconds);
      const live = [...latencyMetrics('ack', ack), ...latencyMetrics('end_to_end', endToEnd)];
      return { metrics: [...metrics, ...live], records, seconds };
    });
  }

  async group(scenario: GroupScenario): Promise<Measurement> {
    return await this.#withServer(async ({ server, folder }) => {
      await this.#fill(server);
      if (scenario.work === 'replay') evictFromPageCache(folder);
      return groupMeasurement(scenario, await this.#work<GroupResult>(scenario.work, server));
    });
  }

  async startup({ repetitions }: StartupScenario): Promise<Measurement> {
    const times: number[] = [];
    for (let i = 0; i < repetitions; i++) {
      await this.#inPlace(async (place) => {
        times.push(await this.#timeStart(place));
      });
    }
    return startup(times);
  }

  async restart({ records, recordBytes, end }: RestartScenario): Promise<Measurement> {
    return await this.#inPlace(async (place) => {
      const child = await this.#startServer(place);
      await this.#fill(addressOf(place));
      const fromMs = performance.now();
      if (end === 'kill') {
        child.kill();
        await child.ended;
      } else if (!(await child.stop()))
        throw new Error('the server did not stop when it was asked to');
      const stop: Metric = { name: 'stop', value: performance.now() - fromMs, unit: 'ms' };
      const started = restart(await this.#timeStart(place), records, recordBytes);
      return end === 'kill' ? started : { ...started, metrics: [...started.metrics, stop] };
    });
  }

  async memory(_: MemoryScenario): Promise<Measurement> {
    return await this.#withServer(async ({ server, child }) => {
      await pause(IDLE_MS);
      const idle = residentBytes(child.pid);
      using resident = watchResident([child.pid]);
      const { records, seconds } = await this.#work<SteadyRun>('produce', server);
      const metrics: Metric[] = [
        { name: 'idle_rss', value: idle / 1e6, unit: 'MB' },
        { name: 'loaded_rss', value: resident.mostBytes / 1e6, unit: 'MB' },
      ];
      return { metrics, records, seconds };
    });
  }

  /** Memory first: what is freed of a load would hide what the connections take. */
  async connections(scenario: ConnectionsScenario): Promise<Measurement> {
    requireOpenFiles(scenario.idle + scenario.active + OTHER_FILES);
    return await this.#withServer(async ({ server, child }) => {
      const start = (work: ConnectionsJob['work'], connections: number): Child => {
        const { ratePerSecond, recordBytes } = scenario;
        const { warmupSeconds, seconds } = this.#job;
        const how = { connections, ratePerSecond, recordBytes, warmupSeconds, seconds };
        const script = new URL('./load/connections.ts', import.meta.url);
        return this.#workspace.startScript(script, { work, server, ...how }, this.#deadlineMs);
      };
      const active = () => this.#workspace.resultOf<ActiveResult>(start('active', scenario.active));
      // What is made once for all connections.
      await start('brief', scenario.active).output();
      await pause(IDLE_MS);
      const before = residentBytes(child.pid);
      const idle = start('idle', scenario.idle);
      await idle.seek(announced('open'));
      await pause(IDLE_MS);
      const perConnection = (residentBytes(child.pid) - before) / scenario.idle;
      const beside = await active();
      idle.kill();
      await idle.ended;
      const alone = await active();
      const metrics: Metric[] = [
        { name: 'rss_per_connection', value: perConnection / 1e3, unit: 'KB' },
        ...latencyMetrics('ack', beside.ack),
        ...latencyMetrics('ack_alone', alone.ack),
      ];
      return { metrics, records: beside.ack.count, seconds: this.#run.seconds };
    });
  }

  /**
   * From the start of the process to the first acknowledged record, in ms; the client is there
   * already.
   */
  async #timeStart(place: Place): Promise<number> {
    const client = this.#startLoad('first', addressOf(place));
    await client.seek(announced('waiting'));
    const startMs = performance.now();
    const server = this.#spawn(place);
    try {
      await client.seek(announced('result'));
      return performance.now() - startMs;
    } finally {
      await server.stop();
    }
  }

  async #fill(server: string): Promise<void> {
    await this.#work<SteadyRun>('fill', server, {
      // One client is enough; the others would only wait for its end.
      clients: 1,
      outstandingRecords: Math.max(16, Math.min(FILL_OUTSTANDING_RECORDS, this.#outstandingMost)),
    });
  }

  get #outstandingMost(): number {
    return Math.floor(FILL_OUTSTANDING_BYTES / this.#job.recordBytes);
  }

  async #work<Result>(work: Work, server: string, how: Partial<LoadJob> = {}): Promise<Result> {
    return await this.#workspace.resultOf<Result>(this.#startLoad(work, server, how));
  }

  #startLoad(work: Work, server: string, how: Partial<LoadJob> = {}): Child {
    return this.#driver.startLoad({ ...this.#job, work, server, ...how }, this.#deadlineMs);
  }

  async #withServer<T>(use: (running: Running) => Promise<T>): Promise<T> {
    return await this.#inPlaces(this.#nodes, async (places) => {
      const children = await Promise.all(places.map((place) => this.#startServer(place)));
      const [server, child] = [addressOf(places[0]!), children[0]!];
      try {
        return await use({
          server,
          child,
          children,
          folder: places[0]!.folder,
          pids: children.map(({ pid }) => pid),
        });
      } finally {
        if (this.#driver.isSlowToStop) for (const each of children) each.kill();
        await Promise.all(children.map((each) => each.stop()));
      }
    });
  }

  async #inPlace<T>(use: (place: Place) => Promise<T>): Promise<T> {
    return await this.#inPlaces(1, ([place]) => use(place!));
  }

  async #inPlaces<T>(count: number, use: (places: readonly Place[]) => Promise<T>): Promise<T> {
    const folders = Array.from({ length: count }, () => this.#workspace.makeFolder('server'));
    try {
      const peerPorts = await Promise.all(folders.map(freePort));
      const places = await Promise.all(
        folders.map(async (folder, i): Promise<Place> => {
          const place = { folder, port: await freePort(), tls: this.#zones?.tls };
          return count === 1 ? place : { ...place, member: { id: i + 1, peerPorts } };
        }),
      );
      await Promise.all(places.map((place) => this.#driver.format(place, this.#deadlineMs)));
      await using _ = this.#zones && (await delayLinks(places, this.#zones.roundTripMs));
      return await use(places);
    } finally {
      this.#workspace.killAll();
      for (const folder of folders) this.#workspace.removeFolder(folder);
    }
  }

  async #startServer(place: Place): Promise<Child> {
    const child = this.#spawn(place);
    await child.seek((line) => this.#driver.isReady(line) || undefined);
    return child;
  }

  #spawn(place: Place): Child {
    const { mode } = this.#run;
    const [settings, isCounted] = [this.#settings, this.#isCounted];
    return this.#driver.startServer({
      ...place,
      mode,
      settings,
      isCounted,
      deadlineMs: this.#deadlineMs,
    });
  }

  /** Far more than a run needs, filling a topic included: reached only by one that hangs. */
  get #deadlineMs(): number {
    return 3 * (this.#run.warmupSeconds + this.#run.seconds) * 1_000 + 180_000;
  }
}

const addressOf = ({ port }: Place): string => `127.0.0.1:${port}`;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

const FILL_OUTSTANDING_RECORDS = 32_768;
const FILL_OUTSTANDING_BYTES = 16 * 1024 * 1024;
/** What was needed for the start is freed by then. */
const IDLE_MS = 5_000;
/** What a process has open beside its connections, at most. */
const OTHER_FILES = 500;
