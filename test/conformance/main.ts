import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import shareBuild from '../support/shared-build.ts';
import type { Result, Verdict } from './check.ts';
import { writeAdminMethods } from './kafka/admin/admin-methods.ts';
import { runKafkaClients } from './kafka/suite.ts';
import { LONG, SUITES } from './suites.ts';

/**
 * `npm run conformance [-- --suite ID … --client ID,… --server HOST:PORT|kafka --write-table
 * --long --results FILE | --admin-methods]`: what others wrote, against our broker: stubs made from
 * `proto/` with the tools of other languages, the clients written for Kafka, Kafka's own
 * definitions of its messages, and files that it and we exchange; and clusters whose networks or
 * power are cut, which takes root. What a machine has no tools for is skipped, and said so. With
 * `--suite` only those suites run; with `--client` or `--server` only clients of Kafka: those
 * named, against that server, which may be an Apache Kafka that is started for it (`kafka`).
 * `--admin-methods` writes what becomes of every method of two admin libraries.
 */
async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      results: { type: 'string' },
      suite: { type: 'string', multiple: true },
      long: { type: 'boolean', default: false },
      server: { type: 'string' },
      client: { type: 'string' },
      'write-table': { type: 'boolean', default: false },
      'admin-methods': { type: 'boolean', default: false },
    },
  });
  const unknown = values.suite?.find((id) => !ALL.includes(id));
  if (unknown !== undefined) throw new Error(`no suite ${unknown}; there are ${ALL.join(', ')}`);
  using stack = new DisposableStack();
  stack.defer(await shareBuild());
  if (values['admin-methods']) {
    process.exitCode = (await writeAdminMethods()) === 0 ? 0 : 1;
    return;
  }
  // Java reads its arguments and prints in the encoding of the locale, which may be ASCII.
  process.env['LC_ALL'] = 'C.UTF-8';
  const { server, client, 'write-table': writesTable } = values;
  const results =
    server !== undefined || client !== undefined || writesTable
      ? await runKafkaClients({ server, ids: client?.split(','), writesTable })
      : await runSuites(values.suite ?? ALL.filter((id) => LONG.includes(id) === values.long));
  report(results);
  const count = (verdict: Verdict): number =>
    results.filter((result) => result.verdict === verdict).length;
  const counts = { passed: count('passed'), failed: count('failed'), skipped: count('skipped') };
  const failures = results.flatMap(({ suite, check, verdict, reason }) =>
    verdict === 'failed' ? [`${suite}: ${check}\n${reason}`] : [],
  );
  if (values.results !== undefined)
    writeFileSync(values.results, JSON.stringify({ ...counts, failures }));
  const skipped = counts.skipped === 0 ? '' : `, ${counts.skipped} SKIPPED`;
  console.log(`conformance: ${counts.passed} passed, ${counts.failed} failed${skipped}`);
  process.exitCode = counts.failed === 0 && counts.passed > 0 ? 0 : 1;
}

const ALL = SUITES.flatMap(Object.keys);

async function runSuites(ids: readonly string[]): Promise<Result[]> {
  const results: Result[] = [];
  await Promise.all(
    SUITES.map(async (list, worker) => {
      for (const id of ids) if (id in list) results.push(...(await runInWorker(id, worker)));
    }),
  );
  return results;
}

async function runInWorker(id: string, worker: number): Promise<Result[]> {
  const folder = mkdtempSync(join(tmpdir(), 'varve-conformance-'));
  const beganMs = performance.now();
  const env = { ...process.env, CONFORMANCE_WORKER: `${worker}` };
  const child = fork(new URL('worker.ts', import.meta.url), [id, folder], { env });
  const results: Result[] = [];
  child.on('message', (told: Result[]) => results.push(...told));
  const [code, signal] = await once(child, 'close');
  rmSync(folder, { recursive: true, force: true });
  if (code !== 0 || results.length === 0) {
    const reason = `its process ended with ${code ?? signal}`;
    results.push({ suite: id, check: 'runs to its end', verdict: 'failed', reason });
  }
  const failed = results.filter(({ verdict }) => verdict === 'failed');
  const seconds = Math.round((performance.now() - beganMs) / 1000);
  console.log(`${id}: ${results.length} checks in ${seconds} s, ${failed.length} failed`);
  report(failed);
  return results;
}

function report(results: readonly Result[]): void {
  const width = Math.max(...results.map(({ suite }) => suite.length));
  let last: Result | undefined;
  for (const result of results) {
    const { suite, check, verdict, reason } = result;
    console.log(`${WORD[verdict].padEnd(7)}  ${suite.padEnd(width)}  ${check}`);
    // All checks of a suite are skipped for one reason, and neighbours often fail for one.
    const isNew = reason !== last?.reason || suite !== last.suite;
    if (reason !== '' && isNew) console.log(reason.replace(/^/gm, '         '));
    last = result;
  }
}

const WORD: Readonly<Record<Verdict, string>> = {
  passed: 'ok',
  failed: 'FAILED',
  skipped: 'SKIPPED',
  unsupported: '–',
};

main().catch((error: unknown) => {
  console.error(error);
  process.exitCode = 1;
});
