import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';
import { effort } from '../support/effort.ts';

const FLIGHTS = new URL('../../node_modules/vega-datasets/data/flights-200k.json', import.meta.url);
const FLIGHT_COUNT = effort(200_000, 60_000);
/** Each line of the file is the number of a flight. */
const LINE_BYTES = 8;
/** A worker gets its signal when all workers together have done so many more flights. */
const FLIGHTS_A_LIFE = FLIGHT_COUNT * 0.225;

/** All workers append to one file, so its lines are in the order in which the flights were done. */
const WORKER = `
import { openSync, writeSync } from 'node:fs';
import { setImmediate as turn } from 'node:timers/promises';
import { connect } from '${new URL('../../src/client/main.ts', import.meta.url)}';
const [broker, path] = process.argv.slice(1);
const file = openSync(path, 'a');
const client = await connect({ brokers: [broker] });
process.once('SIGTERM', () => client.close());
console.log('ready');
await client.consumer({ group: 'g', topics: ['flights'], value: 'json' }).run(async ({ value }) => {
  for (let turns = value % 3; turns > 0; turns--) await turn();
  writeSync(file, String(value).padStart(${LINE_BYTES - 1}) + '\\n');
});
`;

test('workers that get SIGTERM again and again do each flight once, and each key in order', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'varve-workers-'));
  const path = join(folder, 'done');
  writeFileSync(path, '');
  await using broker = await startBroker();
  await using client = await broker.connect();
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const keys = JSON.parse(readFileSync(FLIGHTS, 'utf8'))
    .slice(0, FLIGHT_COUNT)
    .map(({ distance }) => `${distance}`);
  await client.admin().createTopic({ name: 'flights', partitionCount: 6 });
  const records = keys.map((key, value) => ({ topic: 'flights', key, value }));
  await client.producer({ value: 'json' }).sendBatch(records);

  const doneCount = (): number => statSync(path).size / LINE_BYTES;
  const exitCodes: number[] = [];
  const keepWorker = async (place: number): Promise<void> => {
    for (let due = (place * FLIGHTS_A_LIFE) / 3; doneCount() < keys.length; due += FLIGHTS_A_LIFE) {
      const args = ['--input-type=module', '--eval', WORKER, broker.address, path];
      const worker = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
      onTestFinished(() => void worker.kill('SIGKILL'));
      const exit = once(worker, 'exit');
      await once(worker.stdout, 'data');
      due = Math.max(due, doneCount() + 2_000);
      while (doneCount() < Math.min(due, keys.length)) await sleep(10);
      worker.kill('SIGTERM');
      exitCodes.push((await exit)[0]);
    }
  };
  await Promise.all([1, 2, 3].map(keepWorker));

  const done = readFileSync(path, 'utf8').trimEnd().split('\n').map(Number);
  expect([done.length, new Set(done).size]).toEqual([FLIGHT_COUNT, FLIGHT_COUNT]);
  const ofKeys = [...Map.groupBy(done, (flight) => keys[flight]).values()];
  expect(ofKeys.filter((all) => all.some((flight, at) => flight < all[at - 1]))).toEqual([]);
  expect([exitCodes.length > 6, new Set(exitCodes)]).toEqual([true, new Set([0])]);
});
