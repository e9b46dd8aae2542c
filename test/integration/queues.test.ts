import { execFile } from 'node:child_process';
import { test } from 'vitest';
import { headerText } from '../../src/client/main.ts';
import { startBroker } from '../../src/testing/main.ts';

const WORKER = `
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '${new URL('../../src/client/main.ts', import.meta.url)}';
const client = await connect({ brokers: [process.argv[1]] });
await client.queue('q').run(async ({ attempt }) => {
  console.log(attempt);
  await sleep(50);
  eval(process.argv[2]);
});
`;

// The kernel closes the socket of a dead process in order, unless it has unread bytes.
test.concurrent.for(['process.exit(1)', "process.kill(process.pid, 'SIGKILL')"])(
  'a job that ends each of its workers by %s becomes a dead letter',
  async (death, { expect }) => {
    await using broker = await startBroker();
    await using client = await broker.connect();
    await client.admin().createTopic({ name: 't' });
    await client.admin().createQueue('q', { topics: ['t'], attempts: 2 });
    await client.producer().send({ topic: 't', value: null });
    const args = ['--input-type=module', '-e', WORKER, broker.address, death];
    for (const attempt of [1, 2, 3]) {
      const printed = new Promise((resolve) =>
        execFile(process.execPath, args, (_, out) => resolve(out)),
      );
      expect(await printed).toBe(`${attempt}\n`);
    }
    for await (const letter of client.consumer({ topics: ['q.dead-letters'], from: 'earliest' })) {
      expect(headerText(letter, '__dlq.errors.message')).toContain('connection to the worker');
      break;
    }
  },
);
