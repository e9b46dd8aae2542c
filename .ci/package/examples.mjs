// The example projects, copied from the package and used as their page says.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { startBroker } from '../../src/testing/main.ts';
import { example } from '../../test/support/examples.ts';
import { app, check, run, work } from './workshop.mjs';

/** The programs of each project, and what each prints before it is stopped. */
const PROJECTS = {
  shop: { 'main.ts': /curl/ },
  webhooks: { 'main.ts': /200 to "invoice 1 is open"/ },
  flights: { 'load.ts': /^$/, 'main.ts': /200000 flights/ },
  nestjs: { 'dist/main.js': /successfully started/ },
};

export default async function examples() {
  for (const [name, programs] of Object.entries(PROJECTS)) {
    await check(`the example ${name} passes its test, starts and stops`, async () => {
      const cwd = join(work, name);
      cpSync(join(app(), 'node_modules/varve/src/manual/examples', name), cwd, { recursive: true });
      assert.match(
        run(cwd, 'sh', ['-ec', example('src/manual/examples/README.md', 'Run one')]),
        /pass [1-9]/,
      );
      await using broker = await startBroker({ kafka: '127.0.0.1:0' });
      const env = { VARVE_BROKERS: broker.address, KAFKA_BROKERS: broker.kafkaAddress, PORT: '0' };
      for (const [file, wanted] of Object.entries(programs))
        await runUntil(file, wanted, { cwd, env });
    });
  }
}

async function runUntil(file, wanted, options) {
  const child = spawn(process.execPath, [file], {
    ...options,
    timeout: 120_000,
    killSignal: 'SIGKILL',
  });
  let printed = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      printed += text;
      if (wanted.test(printed) && !child.killed) child.kill('SIGTERM');
    });
  const [code, signal] = await once(child, 'close');
  assert.match(printed, wanted);
  // NestJS ends itself with the signal.
  assert.ok(code === 0 || signal === 'SIGTERM', printed);
}
