import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { sleep } from '../load/clock.ts';
import { readCpuSeconds } from '../run/cpu-watch.ts';
import { serveJob } from '../run/worker.ts';
import { type BacklogClient, type Figures, type HandlersJob, RATE } from './job.ts';
import { Tally } from './tally.ts';
import { HANDLER_MS, idealMs } from './workloads.ts';

/** A run that takes so many times the ideal is cut off. */
const PATIENCE = 2.5;
/** A smaller backlog is read several times. */
const CPU_RECORDS = 300_000;

/** Times the backlog from the start of the first handler. */
async function timed(job: HandlersJob, client: BacklogClient): Promise<Figures> {
  const [tally, ideal] = [new Tally(job), idealMs(job)];
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let startMs: number | undefined;
  const handle = async (id: number): Promise<void> => {
    if (startMs === undefined) setTimeout(resolve, PATIENCE * ideal);
    startMs ??= performance.now();
    tally.begin(id);
    await sleep(HANDLER_MS);
    tally.finish(id);
    if (tally.finished === job.records) resolve();
  };
  // A peer would retry a handler that throws.
  client.consume(job, (id) => handle(id).catch(reject)).catch(reject);
  await promise;
  const [ms, share] = [performance.now() - startMs!, tally.finished / job.records];
  return {
    [RATE]: (1_000 * tally.finished) / ms,
    '% of the ideal': (100 * share * ideal) / ms,
    '% handled': 100 * share,
  };
}

/** The first quarter of the backlog is the warm-up. */
function empty(job: HandlersJob, client: BacklogClient): Promise<Figures> {
  const [tally, warmup] = [new Tally(job), Math.floor(job.records / 4)];
  let stop: ReturnType<typeof startMeter>;
  return new Promise((resolve, reject) => {
    const handle = (id: number): undefined => {
      if (tally.finished === warmup) stop = startMeter(job);
      tally.begin(id);
      tally.finish(id);
      if (tally.finished === job.records) resolve(stop(job.records - warmup));
    };
    client.consume(job, handle).catch(reject);
  });
}

/** The most that the client keeps alive in its first two seconds of work. */
async function memory(job: HandlersJob, client: BacklogClient): Promise<Figures> {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  const liveMib = (): number => {
    // The second collection waits until the buffers of the first are freed.
    collect();
    collect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return (heapUsed + arrayBuffers) / 2 ** 20;
  };
  const before = liveMib();
  const begun = Promise.withResolvers<void>();
  void client.consume(job, () => {
    begun.resolve();
    return sleep(HANDLER_MS);
  });
  await begun.promise;
  const samples = await Promise.all([1_000, 1_500, 2_000].map((ms) => sleep(ms).then(liveMib)));
  return { 'live MiB': Math.max(...samples) - before };
}

async function reading(job: HandlersJob): Promise<Figures> {
  const read = await (await import('./varve-client.ts')).openReader(job);
  const passes = Math.ceil(CPU_RECORDS / job.records);
  await read();
  const stop = startMeter(job);
  for (let pass = 0; pass < passes; pass++) await read();
  return stop(passes * job.records);
}

function startMeter({ serverPid }: HandlersJob): (records: number) => Figures {
  const [startMs, usage, nodeSeconds] = [
    performance.now(),
    process.cpuUsage(),
    readCpuSeconds(serverPid),
  ];
  return (records) => {
    const { user, system } = process.cpuUsage(usage);
    const nodeUs = 1e6 * (readCpuSeconds(serverPid) - nodeSeconds);
    return {
      [RATE]: (1_000 * records) / (performance.now() - startMs),
      'CPU, µs a record': (user + system + nodeUs) / records,
      "the node's part": nodeUs / records,
    };
  };
}

const WORKS = { timed, pipeline: timed, empty, memory, replay: reading, projection: reading };

serveJob<HandlersJob>(async (job) => {
  const { client } =
    job.client === 'varve' ? await import('./varve-client.ts') : await import('./kafka-clients.ts');
  return { figures: await (job.step === 'fill' ? client.fill(job) : WORKS[job.work](job, client)) };
});
