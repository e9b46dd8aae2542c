import { once } from 'node:events';
import { createHistogram } from 'node:perf_hooks';
import { Worker } from 'node:worker_threads';
import type { CurveResult, ServiceResult } from '../service-scenario.ts';
import type { TimedPart } from './clock.ts';
import { nowUs, sleep, timedPart } from './clock.ts';
import type { LoadJob } from './job.ts';
import { summarize } from './latency-summary.ts';
import { OpenLoop } from './open-loop.ts';
import type { SteadyRun } from './saturation.ts';
import { Arrivals, orderEvent, type Sender, type ServiceClient } from './service-events.ts';
import type { MemberStart } from './service-member.ts';
import { untilNone } from './until-none.ts';

/** At the steady rate, the events of each millisecond share a call. */
const CALLS_PER_SECOND = 1_000;
/** Small batches take other paths than large ones do, and those need a warm-up of their own. */
const STEADY_WARMUP_SHARE = 1 / 3;
/** Nearer to saturation a queue only grows, and the latency tells the length of the run. */
const MAX_LOAD = 0.9;

/**
 * The work `service`, the same for every system. Half of the time is for the rate, and half for the
 * latency. It fails unless each event was handled once, in the order of its key, and committed.
 * `maxWaitMs` bounds each wait for that.
 *
 * @param module exports a `ServiceClient` as `client`
 */
export async function runService(
  module: URL,
  job: LoadJob,
  maxWaitMs = 30_000,
): Promise<ServiceResult | CurveResult> {
  const { client } = (await import(module.href)) as { readonly client: ServiceClient };
  const sender = await client.openSender(job);
  const events = new Events(sender, maxWaitMs);
  const latencies = createHistogram();
  const members = Array.from({ length: job.clients }, (_, index) => {
    const arrivals = events.arrivals.memory;
    const workerData: MemberStart = { module: module.href, job, index, arrivals, latencies };
    const member = new Worker(new URL('./service-member.ts', import.meta.url), { workerData });
    return member.on('error', events.failure.reject);
  });
  const atRate = async (rate: number, warmupSeconds: number) => {
    latencies.reset();
    const part = await atSteadyRate(events, rate, warmupSeconds, job.seconds / 2);
    return { ...part, rate, endToEnd: summarize(latencies) };
  };
  const run = async (): Promise<ServiceResult | CurveResult> => {
    await Promise.all(members.map((member) => once(member, 'message')));
    const full = await atFullSpeed(events, job);
    const fullRate = full.records / full.seconds;
    const steadyRate = Math.min(job.ratePerSecond, Math.ceil(fullRate / 2));
    const rates = job.curveRates?.filter((rate) => rate < MAX_LOAD * fullRate) ?? [steadyRate];
    const steps = [];
    // Downwards, as the lowest rate would take minutes to warm up the paths of small batches.
    for (const [at, rate] of rates.toReversed().entries())
      steps.push(await atRate(rate, at === 0 ? job.warmupSeconds * STEADY_WARMUP_SHARE : 1));
    await untilNone('events were not committed', () => sender.uncommitted(), maxWaitMs);
    return job.curveRates
      ? { ...full, steps }
      : { ...full, steadyRate, endToEnd: steps[0]!.endToEnd };
  };
  try {
    return await Promise.race([run(), events.failure.promise]);
  } finally {
    await Promise.all(members.map((member) => member.terminate()));
  }
}

/** Counts handled events, while the sender stays `outstandingRecords` ahead of the group. */
async function atFullSpeed(events: Events, job: LoadJob): Promise<SteadyRun> {
  const { outstandingRecords, batchRecords = 1 } = job;
  const sendFor = async (seconds: number): Promise<SteadyRun> => {
    const [before, end] = [events.arrivals.count, timedPart()];
    while (end().seconds < seconds) {
      const hasCapacity = events.unhandled + batchRecords <= outstandingRecords;
      if (hasCapacity) events.send(batchRecords, 0);
      await (hasCapacity ? new Promise(setImmediate) : sleep(2));
    }
    return { ...end(), records: events.arrivals.count - before };
  };
  await sendFor(job.warmupSeconds);
  const run = await sendFor(job.seconds / 2);
  await events.settled();
  // The steady rate would be 0, and time nothing.
  if (run.records === 0)
    throw new Error('the system stalled: it handled no event in the timed part');
  return run;
}

/** An open loop. The members time each event from when it was due to be sent. */
async function atSteadyRate(
  events: Events,
  perSecond: number,
  warmupSeconds: number,
  seconds: number,
): Promise<TimedPart> {
  const callsPerSecond = Math.min(CALLS_PER_SECOND, perSecond);
  const loop = new OpenLoop(callsPerSecond, warmupSeconds + seconds);
  let end: (() => TimedPart) | undefined;
  const dueBefore = (call: number): number => Math.floor((call * perSecond) / callsPerSecond);
  await loop.run((call) => {
    const count = dueBefore(call + 1) - dueBefore(call);
    const isTimed = call >= warmupSeconds * callsPerSecond;
    if (isTimed) end ??= timedPart();
    if (count > 0) events.send(count, isTimed ? Math.round(nowUs() - loop.age(call) * 1_000) : 0);
  });
  const part = (end ?? timedPart())();
  await events.settled();
  return part;
}

/** Numbers the events, and knows how many are on their way. */
class Events {
  readonly failure: PromiseWithResolvers<never> = Promise.withResolvers();
  readonly arrivals: Arrivals = new Arrivals();
  readonly #sender: Sender;
  readonly #maxWaitMs: number;
  #sent = 0;
  #unconfirmed = 0;

  constructor(sender: Sender, maxWaitMs: number) {
    this.#sender = sender;
    this.#maxWaitMs = maxWaitMs;
  }

  get unhandled(): number {
    return this.#sent - this.arrivals.count;
  }

  send(count: number, dueUs: number): void {
    const events = [];
    while (events.length < count) events.push(orderEvent(this.#sent++, dueUs));
    this.#unconfirmed += count;
    this.#sender.send(events).then(() => {
      this.#unconfirmed -= count;
    }, this.failure.reject);
  }

  async settled(): Promise<void> {
    await untilNone('events were not confirmed', () => this.#unconfirmed, this.#maxWaitMs);
    await untilNone('events were not handled', () => this.unhandled, this.#maxWaitMs);
  }
}
