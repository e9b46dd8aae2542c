import { createHistogram } from 'node:perf_hooks';
import type { QueueResult } from '../queue-scenarios.ts';
import { sleep, timedPart } from './clock.ts';
import type { LoadJob } from './job.ts';
import { type LatencySummary, recordLatency, summarize } from './latency-summary.ts';
import { OpenLoop } from './open-loop.ts';
import type { SteadyRun } from './saturation.ts';
import { untilNone } from './until-none.ts';
import { ValuePool, valueNumber } from './value-pool.ts';

/** A queue, as the load uses each of them. */
export interface JobQueue {
  /** Resolves when the server has stored all. */
  send(values: readonly Uint8Array[]): Promise<unknown>;
  /** Opens a connection of its own, and acknowledges each job when `handle` has returned. */
  startWorker(handle: (value: Uint8Array) => void): Promise<unknown>;
  /** How many jobs the server holds without an acknowledgement. It may end the workers. */
  unfinished(): Promise<number>;
}

/** Single jobs take other paths than batches do, and those need a warm-up of their own. */
const SINGLE_WARMUP_SHARE = 1 / 3;

/**
 * The work `queue`, the same for every system. Half of the time is for the rate, and half for the
 * latency. It fails unless each job was handled once and acknowledged. `maxWaitMs` bounds each
 * wait for that.
 */
export async function runWorkers(
  queue: JobQueue,
  job: LoadJob,
  maxWaitMs = 30_000,
): Promise<QueueResult> {
  const jobs = new Jobs(queue, job.recordBytes, maxWaitMs);
  const run = async (): Promise<QueueResult> => {
    await Promise.all(Array.from({ length: job.clients }, () => queue.startWorker(jobs.handle)));
    jobs.send(1);
    await jobs.settled();
    const steady = await atFullSpeed(jobs, job);
    const toHandler = await oneByOne(jobs, job);
    await untilNone('jobs were not acknowledged', () => queue.unfinished(), maxWaitMs);
    return { ...steady, toHandler };
  };
  return await Promise.race([run(), jobs.failure.promise]);
}

/** Counts handled jobs, while the sender stays `outstandingRecords` ahead of the workers. */
async function atFullSpeed(jobs: Jobs, job: LoadJob): Promise<SteadyRun> {
  const { outstandingRecords, batchRecords = 1, warmupSeconds, seconds } = job;
  const hasCapacity = () => jobs.sent - jobs.handled + batchRecords <= outstandingRecords;
  let wake: (() => void) | undefined;
  jobs.onHandled = () => hasCapacity() && wake?.();
  // Not from within a handler, whose context a client may track.
  void (async () => {
    for (;;) {
      while (hasCapacity()) jobs.send(batchRecords);
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
  })();
  await sleep(warmupSeconds * 1_000);
  const [before, end] = [jobs.handled, timedPart()];
  await sleep((seconds / 2) * 1_000);
  const steady = { ...end(), records: jobs.handled - before };
  jobs.onHandled = () => {};
  await jobs.settled();
  return steady;
}

/** Times each job from when it was due to be sent until its handler begins. */
async function oneByOne(jobs: Jobs, job: LoadJob): Promise<LatencySummary> {
  const warmupSeconds = job.warmupSeconds * SINGLE_WARMUP_SHARE;
  const loop = new OpenLoop(job.ratePerSecond, warmupSeconds + job.seconds / 2);
  const [first, histogram] = [jobs.sent, createHistogram()];
  jobs.onHandled = (number) => {
    const index = number - first;
    if (index >= job.ratePerSecond * warmupSeconds) recordLatency(histogram, loop.age(index));
  };
  await loop.run(() => jobs.send(1));
  await jobs.settled();
  return summarize(histogram);
}

/** Numbers the jobs, and follows each from its send to its handler. */
class Jobs {
  readonly failure: PromiseWithResolvers<never> = Promise.withResolvers();
  sent = 0;
  handled = 0;
  onHandled: (number: number) => void = () => {};
  readonly #queue: JobQueue;
  readonly #values: ValuePool;
  readonly #maxWaitMs: number;
  readonly #unhandled = new Set<number>();
  #unconfirmed = 0;

  constructor(queue: JobQueue, valueBytes: number, maxWaitMs: number) {
    this.#queue = queue;
    this.#values = new ValuePool(valueBytes, 65_536);
    this.#maxWaitMs = maxWaitMs;
  }

  send(count: number): void {
    const values: Uint8Array[] = [];
    while (values.length < count) {
      values.push(this.#values.next());
      this.#unhandled.add(this.sent++);
    }
    this.#unconfirmed += count;
    this.#queue.send(values).then(() => {
      this.#unconfirmed -= count;
    }, this.failure.reject);
  }

  readonly handle = (value: Uint8Array): void => {
    const number = valueNumber(value);
    if (!this.#unhandled.delete(number))
      this.failure.reject(new Error(`job ${number} was handled twice, or never sent`));
    this.handled++;
    this.onHandled(number);
  };

  async settled(): Promise<void> {
    await untilNone(
      'jobs were not confirmed to their sender',
      () => this.#unconfirmed,
      this.#maxWaitMs,
    );
    await untilNone('jobs were not handled', () => this.#unhandled.size, this.#maxWaitMs);
  }
}
