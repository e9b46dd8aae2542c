import { createHistogram } from 'node:perf_hooks';
import type { CommitResult } from '../commit-scenarios.ts';
import { countsBetween } from '../run/counts.ts';
import { countsSoFar } from '../run/counts-probe.ts';
import { emit } from '../run/worker.ts';
import { msSince, now, timedPart } from './clock.ts';
import type { LoadJob } from './job.ts';
import { recordLatency, summarize } from './latency-summary.ts';
import { OpenLoop } from './open-loop.ts';

export interface TextRecord {
  readonly partition: number;
  readonly value: string;
}

/** Starts the readers, and returns the function that sends, in a transaction if the job says so. */
export type OpenCommits = (
  job: LoadJob,
  onRecord: (value: string) => void,
) => Promise<(records: readonly TextRecord[]) => Promise<unknown>>;

export const readerOf = (partition: number, { clients, partitions }: LoadJob): number =>
  Math.floor((partition * clients) / partitions);

/** The work `commits`, the same for Varve and for the limit. */
export async function runCommits(job: LoadJob, open: OpenCommits): Promise<CommitResult> {
  const { ratePerSecond, warmupSeconds, seconds } = job;
  const calls = new Calls(job);
  const send = await open(job, (value) => calls.arrived(value));
  const oneAfterTheOther = async (forSeconds: number): Promise<void> => {
    for (const end = timedPart(); end().seconds < forSeconds;) await calls.make(send, 0);
  };
  // V8 would not compile the code for a few calls a second.
  await oneAfterTheOther(warmupSeconds);
  if (ratePerSecond === 0) {
    await oneAfterTheOther(warmupSeconds);
    const end = calls.beginTiming();
    await oneAfterTheOther(seconds);
    return end();
  }
  const loop = new OpenLoop(ratePerSecond, warmupSeconds + seconds);
  const lastOfWarmup = Math.ceil(ratePerSecond * warmupSeconds) - 1;
  const made: Promise<void>[] = [];
  let end: (() => CommitResult) | undefined;
  const begin = (): void => {
    end ??= calls.beginTiming();
  };
  // The timing begins when the warm-up is done, or with the next call if the system lags behind.
  await loop.run((index) => {
    if (index > lastOfWarmup) begin();
    const call = calls.make(send, loop.age(index));
    made.push(index === lastOfWarmup ? call.then(begin) : call);
  });
  await Promise.all(made);
  return end!();
}

interface Unread {
  count: number;
  ageMs(): number;
  done(): void;
}

class Calls {
  readonly #job: LoadJob;
  readonly #text: string;
  readonly #ack = createHistogram();
  readonly #endToEnd = createHistogram();
  readonly #unread = new Map<number, Unread>();
  #count = 0;

  constructor(job: LoadJob) {
    this.#job = job;
    this.#text = 'x'.repeat(job.recordBytes - '{"call":10000,"text":""}'.length);
  }

  /** Resolves when the call is acknowledged, and the readers have its records. */
  async make(send: Awaited<ReturnType<OpenCommits>>, lateMs: number): Promise<void> {
    const { batchRecords: count = 1, partitions, clients } = this.#job;
    const [call, from] = [this.#count++, now()];
    const ageMs = (): number => lateMs + msSince(from);
    const records = Array.from({ length: count }, (_, at) => ({
      partition: (call * count + at) % partitions,
      value: JSON.stringify({ call, text: this.#text }),
    }));
    const read =
      clients > 0 && new Promise<void>((done) => this.#unread.set(call, { count, ageMs, done }));
    await send(records);
    recordLatency(this.#ack, ageMs());
    await read;
  }

  /** Throws for a record too many. */
  arrived(value: string): void {
    const { call } = JSON.parse(value) as { readonly call: number };
    const unread = this.#unread.get(call);
    if (unread === undefined) throw new Error(`too many records of call ${call} have arrived`);
    recordLatency(this.#endToEnd, unread.ageMs());
    if (--unread.count > 0) return;
    this.#unread.delete(call);
    unread.done();
  }

  /** Tells the bench, which then asks the servers for their counts. Returns what ends the timing. */
  beginTiming(): () => CommitResult {
    emit({ event: 'timed' });
    this.#ack.reset();
    this.#endToEnd.reset();
    const [before, end] = [countsSoFar(), timedPart()];
    return () => ({
      ...end(),
      counts: countsBetween(before, countsSoFar()),
      records: this.#ack.count,
      ack: summarize(this.#ack),
      ...(this.#job.clients > 0 ? { endToEnd: summarize(this.#endToEnd) } : {}),
    });
  }
}
