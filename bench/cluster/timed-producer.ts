import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import type { Client } from '../../src/client/main.ts';
import { type LatencySummary, recordLatency, summarize } from '../load/latency-summary.ts';

/** A record of 1 KiB each time. */
const EVERY_MS = 5;

/** Sends records in an open loop and times each from when it was due. */
export class TimedProducer {
  readonly #send: (count: number) => Promise<unknown>;

  constructor(client: Client, topic: string, partitions: number) {
    const producer = client.producer({ lingerMs: 0 });
    const value = new Uint8Array(1024);
    this.#send = (count) => producer.send({ topic, partition: count % partitions, value });
  }

  async during(work: Promise<unknown>): Promise<LatencySummary> {
    const histogram: RecordableHistogram = createHistogram();
    const sent: Promise<void>[] = [];
    const startMs = performance.now();
    const sendDue = () => {
      for (;;) {
        const dueMs = startMs + sent.length * EVERY_MS;
        if (dueMs > performance.now()) return;
        const sending = this.#send(sent.length);
        sent.push(sending.then(() => recordLatency(histogram, performance.now() - dueMs)));
      }
    };
    const timer = setInterval(sendDue, 1);
    await work.finally(() => clearInterval(timer));
    await Promise.all(sent);
    return summarize(histogram);
  }
}
