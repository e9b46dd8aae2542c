import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { forEachLimited } from '../../src/base/env/concurrency.ts';
import { NodeRandom } from '../../src/base/env/node-random.ts';
import { NodeTimers } from '../../src/base/env/node-timers.ts';
import { storeAt } from '../../src/base/object-store/open-store.ts';
import { connect } from '../../src/client/main.ts';
import { timedPart } from '../load/clock.ts';

const DOWNLOADS_AT_A_TIME = 32;

interface Sources {
  readonly brokers: readonly string[];
  readonly location: string;
  readonly variables: Readonly<Record<string, string>>;
}

export interface Reading {
  readonly bytes: number;
  readonly seconds: number;
}

/** Reads in a thread of its own, so that it does not delay the producer that is timed. */
export class TierReaders implements AsyncDisposable {
  readonly #worker: Worker;

  constructor(sources: Sources) {
    this.#worker = new Worker(new URL(import.meta.url), { workerData: sources });
  }

  replay(topic: string, maxBytes = Number.POSITIVE_INFINITY): Promise<Reading> {
    return this.#ask({ topic, maxBytes });
  }

  /** All objects of the bucket, each as a whole. */
  download(): Promise<Reading> {
    return this.#ask({});
  }

  async #ask(job: { topic?: string; maxBytes?: number }): Promise<Reading> {
    this.#worker.postMessage(job);
    return (await once(this.#worker, 'message'))[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}

async function replay({ brokers }: Sources, topic: string, maxBytes: number): Promise<Reading> {
  await using client = await connect({ brokers });
  const end = timedPart();
  let bytes = 0;
  await using consumer = client.consumer({ topics: [topic], from: 'earliest', until: 'end' });
  for await (const { records } of consumer.batches()) {
    for (const { value } of records) bytes += value!.length;
    if (bytes >= maxBytes) break;
  }
  return { bytes, seconds: end().seconds };
}

async function download({ location, variables }: Sources): Promise<Reading> {
  const timers = new NodeTimers({ keepProcess: true });
  const store = storeAt(location, { timers, random: new NodeRandom(), variables })!;
  const objects = await Array.fromAsync(store.list(''));
  const end = timedPart();
  let bytes = 0;
  await forEachLimited(objects, DOWNLOADS_AT_A_TIME, async ({ name }) => {
    const object = await store.get(name);
    bytes += object?.length ?? 0;
  });
  return { bytes, seconds: end().seconds };
}

if (!isMainThread) {
  await import('./slow-requests.ts');
  parentPort!.on('message', async ({ topic, maxBytes }) =>
    parentPort!.postMessage(
      await (topic ? replay(workerData, topic, maxBytes) : download(workerData)),
    ),
  );
}
