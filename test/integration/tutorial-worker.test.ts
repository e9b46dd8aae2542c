import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';
import { Terminal } from '../conformance/examples/terminal.ts';
import { example } from '../support/examples.ts';
import { TemporaryFolder } from '../support/processes.ts';

test("the tutorial's worker finishes its job at each save under node --watch, and at Ctrl-C", async () => {
  await using broker = await startBroker({ topics: { orders: 1 } });
  await using client = await broker.connect();
  using folder = new TemporaryFolder();
  // The job lasts until after a signal, and tells whether the worker handles that.
  const slow = `async (job) => {
    console.log('began', job.offset, job.attempt);
    await stopped.promise;
    await new Promise((resolve) => setTimeout(resolve, 300));`;
  const code = example('src/manual/start/jobs.md', 'Work in the background')
    .replace('varve/client', import.meta.resolve('../../src/client/main.ts'))
    .replace('127.0.0.1:9095', broker.address)
    .replace('const prices', 'const stopped = Promise.withResolvers();\n$&')
    .replace('queue.stop()', 'stopped.resolve($&)')
    .replace('(job) => {', slow);
  const save = () => writeFileSync(join(folder.path, 'receipts.mts'), code);
  save();
  await using worker = new Terminal(`exec "${process.execPath}" --watch receipts.mts`, folder.path);
  const producer = client.producer({ key: 'string', value: 'string' });
  for (const n of [0, 1, 2, 3]) {
    await producer.send({ topic: 'orders', key: `c${n}`, value: 'tea' });
    await worker.shows(new RegExp(`began ${n} 1`));
    if (n < 3) save();
    else await worker.interrupt();
    await worker.shows(new RegExp(`c${n} pays 3`));
  }
  expect(await client.admin().describeQueue('receipts')).toMatchObject({
    waiting: 0,
    running: 0,
    retrying: 0,
    dead: 0,
  });
});
