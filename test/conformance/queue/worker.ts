import { openSync, readSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, json } from '../../../src/client/main.ts';
import { warningLogger } from '../../../src/client/warnings.ts';
import {
  alwaysFails,
  errorOf,
  type Flight,
  failsOnce,
  QUEUE,
  WORKERS_PER_PROCESS,
} from './flight-jobs.ts';
import { Journal, Step } from './journal.ts';

// A process with several workers: `worker.ts FOLDER BROKER…`. It runs until it is killed.

const [folder, ...brokers] = process.argv.slice(2);
const journal = new Journal(`${folder}/journal`);
/**
 * A byte for each flight. `attempt` would not do, as it also counts jobs that a killed worker has
 * never begun.
 */
const failures = openSync(`${folder}/failures`, 'r+');

function hasFailed(number: number): boolean {
  const mark = Uint8Array.of(0);
  readSync(failures, mark, 0, 1, number);
  return mark[0] === 1;
}

async function work(): Promise<void> {
  // Each kill makes it warn of lost jobs.
  const client = await connect({ brokers, logger: warningLogger(() => {}) });
  await client.queue(QUEUE, { value: json<Flight>() }).run(async (job) => {
    const { number } = job.value!;
    journal.write(number, Step.begun);
    await sleep(1);
    if (alwaysFails(number) || (failsOnce(number) && !hasFailed(number))) {
      journal.write(number, Step.failed);
      writeSync(failures, Uint8Array.of(1), 0, 1, number);
      throw new Error(errorOf(number));
    }
    journal.write(number, Step.accepted);
    job.accept().then(
      () => journal.write(number, Step.confirmed),
      () => {},
    );
  });
}

process.once('disconnect', () => process.exit(1));
process.send!('ready');
await Promise.all(Array.from({ length: WORKERS_PER_PROCESS }, work));
