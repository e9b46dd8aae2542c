import { expect, test } from 'vitest';
import type { LoadJob } from '../../../../bench/load/job.ts';
import { type JobQueue, runWorkers } from '../../../../bench/load/queue-workers.ts';
import { valueNumber } from '../../../../bench/load/value-pool.ts';

const job = {
  clients: 3,
  recordBytes: 16,
  outstandingRecords: 20,
  batchRecords: 5,
  ratePerSecond: 1_000,
  warmupSeconds: 0.03,
  seconds: 0.1,
} as LoadJob;

/** Hands each job to a worker as often as `deliveries` says. */
class MemoryQueue implements JobQueue {
  readonly workers: ((value: Uint8Array) => void)[] = [];
  deliveries = (_: number): number => 1;
  unacknowledged = 0;
  sent = 0;
  held = 0;
  mostHeld = 0;

  async send(values: readonly Uint8Array[]): Promise<void> {
    this.sent += values.length;
    this.held += values.length;
    if (values.length > 1) this.mostHeld = Math.max(this.mostHeld, this.held);
    await new Promise(setImmediate);
    for (const value of values) {
      const number = valueNumber(value);
      this.held--;
      for (let left = this.deliveries(number); left > 0; left--)
        this.workers[number % this.workers.length]!(value);
    }
  }

  async startWorker(handle: (value: Uint8Array) => void): Promise<void> {
    this.workers.push(handle);
  }

  async unfinished(): Promise<number> {
    return this.unacknowledged;
  }
}

test('the sender stays a bounded way ahead, and no warm-up is counted', async () => {
  const queue = new MemoryQueue();
  const { records, toHandler } = await runWorkers(queue, job);
  expect([queue.workers.length, queue.mostHeld, queue.held]).toEqual([3, 20, 0]);
  expect(records).toBeLessThan(queue.sent - 60 - 1);
  expect(toHandler.count).toBe(50);
});

test.each([
  ['1 jobs were not handled', { deliveries: (number: number) => (number === 7 ? 0 : 1) }],
  ['job 7 was handled twice', { deliveries: (number: number) => (number === 7 ? 2 : 1) }],
  ['2 jobs were not acknowledged', { unacknowledged: 2 }],
  ['the disk is full', { send: () => Promise.reject(new Error('the disk is full')) }],
])('a run fails if %s', async (message, fault) => {
  const queue = Object.assign(new MemoryQueue(), fault);
  await expect(runWorkers(queue, job, 500)).rejects.toThrow(message);
});
