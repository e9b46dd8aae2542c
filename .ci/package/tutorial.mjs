// Follows the tutorial from the packed package. Only the ports differ.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freeShift, LOCAL_LISTENERS } from '../../test/conformance/examples/commands.ts';
import { Terminal } from '../../test/conformance/examples/terminal.ts';
import { until } from '../../test/support/cluster-processes.ts';
import { example } from '../../test/support/examples.ts';
import { check, run, tarball, work } from './workshop.mjs';

export default async function tutorial() {
  tarball();
  run(work, 'sh', ['-ec', example('src/manual/start/tutorial.md', 'Install')]);
  const cafe = join(work, 'cafe');
  const shift = await freeShift();
  // Of the ports that are now known to be free, no node uses 9094.
  const moved = (text) =>
    text.replaceAll('3000', '9094').replace(/\b9\d{3}\b/g, (port) => Number(port) + shift);
  const save = (file, code) => writeFileSync(join(cafe, file), moved(code));
  const start = (command) => new Terminal(moved(`exec ${command}`), cafe);
  const type = (script) =>
    run(cafe, 'sh', [
      '-ec',
      moved(`export VARVE_BROKERS=127.0.0.1:9095 no_proxy=127.0.0.1\n${script}`),
    ]);

  const local = example('src/manual/start/tutorial.md', 'Start a cluster').trim();
  await using cluster = start(`${local} ${LOCAL_LISTENERS}`);
  await cluster.shows(/varve is ready/);

  await check("the tutorial's server counts orders, also after a restart", async () => {
    save('orders.ts', example('src/manual/start/tutorial.md', 'Take orders'));
    save('server.ts', example('src/manual/start/tutorial.md', 'Serve HTTP'));
    await using first = start('node server.ts');
    await first.shows(/is open/);
    const commands = example('src/manual/start/tutorial.md', 'Serve HTTP', 2);
    const lines = type(commands).trim().split('\n');
    assert.deepEqual(lines.slice(0, 3), commands.match(/(?<=# ).*/g));
    assert(lines.includes('{"customer":"bob","item":"cake"}'), lines.join('\n'));
    assert.equal(await first.interrupt(), 0);
    await using second = start('node server.ts');
    await second.shows(/is open/);
    assert.deepEqual(JSON.parse(type('curl 127.0.0.1:3000')), { tea: 2, cake: 1 });
  });

  await check("the tutorial's worker fails a job, and does it after the redrive", async () => {
    const worker = example('src/manual/start/tutorial.md', 'Work in the background');
    save('receipts.ts', worker);
    await using first = start('node receipts.ts');
    await first.shows(/(ann pays 3 for tea.*){2}/s);
    const look = example('src/manual/start/tutorial.md', 'Mend a failed job');
    await until('the job is dead', () =>
      /1 dead.*cake has no price.*receipts\.ts:\d/s.test(type(look)),
    );
    assert.equal(await first.interrupt(), 0);
    save('receipts.ts', worker.replace("['tea', 3]", "$&, ['cake', 4]"));
    await using second = start('node receipts.ts');
    type(example('src/manual/start/tutorial.md', 'Mend a failed job', 2));
    await second.shows(/bob pays 4 for cake/);
  });

  await check("the tutorial's test passes", () => {
    save('orders.test.ts', example('src/manual/start/tutorial.md', 'Test it'));
    assert.match(type('node --test'), /pass 1\n/);
  });
}
