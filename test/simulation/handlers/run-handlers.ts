import { groupWorld } from '../../unit/client/group/group-world.ts';
import type { HandlersPlan } from './handlers-plan.ts';

const HANG_MS = 4_000;
const SAMPLE_MS = 20;
/** A record may take so many samples to be fetched and decoded. */
const IDLE_SAMPLES = 4;

/** What the handlers have seen. It knows nothing of the client's queues. */
class Ledger {
  readonly problems = new Set<string>();
  readonly #plan: HandlersPlan;
  readonly #attempts: number[];
  readonly #running = new Set<number>();
  /** The unfinished records that must run in order, by their indexes. */
  readonly #chains: Map<unknown, number[]>;
  #idleSamples = 0;

  constructor(plan: HandlersPlan) {
    this.#plan = plan;
    this.#attempts = plan.records.map(() => 0);
    this.#chains = Map.groupBy(plan.records.keys(), (at) => this.#chainOf(at));
  }

  get isDone(): boolean {
    return this.#chains.size === 0;
  }

  /** Returns the number of the attempt. */
  begin(at: number): number {
    const first = this.#chains.get(this.#chainOf(at))?.[0] ?? Number.POSITIVE_INFINITY;
    if (first < at) this.problems.add(`record ${at} began before ${first} was finished`);
    if (first > at && !this.#plan.isPipeline) this.problems.add(`record ${at} was repeated`);
    if (this.#running.has(at)) this.problems.add(`record ${at} runs twice`);
    this.#running.add(at);
    return ++this.#attempts[at]!;
  }

  end(at: number, isFinished: boolean): void {
    const chain = this.#chains.get(this.#chainOf(at));
    this.#running.delete(at);
    if (isFinished && chain?.[0] === at) chain.shift();
    if (chain?.length === 0) this.#chains.delete(this.#chainOf(at));
  }

  /** For a time with one member. The backlog is below its limits, so any record could run. */
  sample(): void {
    const { concurrency, prefetchBytes } = this.#plan;
    if (this.#running.size > concurrency) this.problems.add('too many handlers run');
    const hasRunnable = this.#chains.values().some(([first]) => this.#attempts[first!] === 0);
    const isIdle = hasRunnable && this.#running.size < concurrency && prefetchBytes === undefined;
    this.#idleSamples = isIdle ? this.#idleSamples + 1 : 0;
    if (this.#idleSamples > IDLE_SAMPLES)
      this.problems.add('a handler is idle while a record could run');
  }

  #chainOf(at: number): unknown {
    const { order, records } = this.#plan;
    return order === 'none' ? at : records[at]![order];
  }
}

/** Works off a backlog: with one member, and then through a broken stream, a join and a leave. */
export async function runHandlers(plan: HandlersPlan): Promise<string[]> {
  const { records, concurrency, order, prefetchBytes } = plan;
  const world = await groupWorld(plan.partitionCount, { seed: plan.seed });
  const { client, cluster, wire, run, pass, sleep } = world;
  await cluster.addTopic('out');
  const producer = client.producer({ key: 'string', value: 'json', compression: plan.compression });
  const unsent = records.map(({ partition, key }, value) => ({
    topic: 't',
    partition,
    key,
    value,
  }));
  while (unsent.length > 0) await run(producer.sendBatch(unsent.splice(0, plan.batchRecords)));

  const ledger = new Ledger(plan);
  const began = Promise.withResolvers<void>();
  const handle = async ({ value: at }, out): Promise<void> => {
    const attempt = ledger.begin(at);
    const isFinished = attempt > records[at]!.failures;
    began.resolve();
    out.send?.({ topic: 'out', value: at });
    await sleep(at === plan.hanging && attempt === 1 ? HANG_MS : records[at]!.ms);
    ledger.end(at, isFinished);
    if (!isFinished) throw new Error('try again');
  };
  const deserialize = async (bytes: Uint8Array): Promise<number> => {
    const at = Number(`${Buffer.from(bytes)}`);
    if (at % 97 === 0) await sleep(3);
    return at;
  };
  const value = plan.hasAsyncDeserializer
    ? { serialize: (at) => Buffer.from(`${at}`), deserialize }
    : 'json';
  const member = { group: 'g', topics: ['t'], value, prefetchBytes };
  const retries = records.some(({ failures }) => failures > 0);
  const options = { concurrency, order, ...(retries && { onError: () => 'retry' }) };
  const start = () => {
    const started = plan.isPipeline
      ? client.pipeline({ ...member, ...options }, handle)
      : client.consumer(member);
    const done = plan.isPipeline ? started : started.run(options, handle);
    done.catch((error) => ledger.problems.add(`${error}`));
    return () => run(started.close());
  };

  const closeFirst = start();
  await run(began.promise);
  for (let ms = 0; ms < plan.calmMs; ms += SAMPLE_MS) {
    await pass(SAMPLE_MS);
    ledger.sample();
  }
  wire.dropStreams(1);
  const closeSecond = start();
  await pass(plan.secondMemberMs);
  await closeSecond();
  const isCommitted = async (): Promise<boolean> =>
    (await world.offsets()).reduce((sum, offset) => sum + Math.max(0, offset), 0) ===
    records.length;
  for (let seconds = 0; seconds < 200 && !(await isCommitted()); seconds++) await pass(1_000);
  await closeFirst();
  if (!ledger.isDone) ledger.problems.add('records were never finished');
  const results = (await cluster.values('out')).map(Number).sort((a, b) => a - b);
  if (plan.isPipeline && `${results}` !== `${[...records.keys()]}`)
    ledger.problems.add('the pipeline has not written each result once');
  return [...ledger.problems, ...cluster.errors.map(String)];
}
