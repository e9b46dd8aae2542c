// Follows the tutorials from the packed package. Only the ports differ.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freeShift } from '../../test/conformance/examples/commands.ts';
import { Terminal } from '../../test/conformance/examples/terminal.ts';
import { until } from '../../test/support/cluster-processes.ts';
import { example } from '../../test/support/examples.ts';
import { check, run, tarball, work } from './workshop.mjs';

export default async function tutorial() {
  tarball();
  run(work, 'sh', ['-ec', example('src/manual/start/tutorial.md', 'Install')]);
  const cafe = join(work, 'cafe');
  const shift = await freeShift();
  const moved = (text) => text.replace(/\b9\d{3}\b/g, (port) => Number(port) + shift);
  const save = (file, code) => writeFileSync(join(cafe, file), moved(code));
  const start = (command) => new Terminal(moved(`exec ${command}`), cafe);
  const type = (script) =>
    run(cafe, 'sh', [
      '-ec',
      moved(`export VARVE_BROKERS=127.0.0.1:9095 no_proxy=127.0.0.1\n${script}`),
    ]);

  const local = example('src/manual/start/tutorial.md', 'Start a cluster').trim();
  await using cluster = start(`${local} --port 9095`);
  await cluster.shows(/varve is ready/);

  await check("the tutorial's orders get the positions that it shows", () => {
    save('order.ts', example('src/manual/start/tutorial.md', 'Send records'));
    const commands = example('src/manual/start/tutorial.md', 'Send records', 2);
    assert.deepEqual(type(commands).trim().split('\n'), commands.match(/(?<=# ).*/g));
  });

  await check("the tutorial's kitchens share the partitions, and resume", async () => {
    save('kitchen.ts', example('src/manual/start/tutorial.md', 'Read in a group'));
    await using first = start('node kitchen.ts');
    await first.shows(/(?=.*cake for bob).*tea for ann.*soup for ann/s);
    await using second = start('node kitchen.ts');
    const describe = example('src/manual/start/tutorial.md', 'Read in a group', 2).trim();
    await until(
      'both are members',
      () => JSON.parse(type(`${describe} --json`)).members.length > 1,
    );
    assert.deepEqual([await first.interrupt(), await second.interrupt()], [0, 0]);
    type('node order.ts cem tea');
    await using third = start('node kitchen.ts');
    await third.shows(/tea for cem/);
    assert.equal(third.text, 'tea for cem\n');
  });

  await check("the tutorial's read model is wrong, until a replay repairs it", () => {
    save('cards.ts', example('src/manual/start/tutorial.md', 'Store events'));
    save('till.ts', example('src/manual/start/tutorial.md', 'Store events', 2));
    assert.equal(type('node till.ts'), 'ann has only 3\n');
    const salesOf = (code) => {
      save('sales.ts', code);
      return type('node sales.ts 2>&1');
    };
    const wrong = example('src/manual/start/tutorial.md', 'Build a read model');
    assert.equal(salesOf(wrong), 'sales: 17\n');
    const look = example('src/manual/start/tutorial.md', 'Repair it with a replay');
    assert.match(type(look), /loaded.*paid.*paid/s);
    const mended = wrong.replace('(value ?', "(value?.type === 'paid' ?");
    assert.equal(salesOf(mended), 'sales: 17\n');
    assert.match(salesOf(mended.replace('version: 1', 'version: 2')), /^sales: 7$/m);
  });

  await check("the tutorial's worker fails a job, and does it after the redrive", async () => {
    const worker = example('src/manual/start/jobs.md', 'Work in the background');
    save('receipts.ts', worker);
    await using first = start('node receipts.ts');
    await first.shows(/(ann pays.*){2}/s);
    const look = example('src/manual/start/jobs.md', 'Mend a failed job');
    await until('the job is dead', () =>
      /1 dead.*cake has no price.*receipts\.ts:\d/s.test(type(look)),
    );
    assert.equal(await first.interrupt(), 0);
    save('receipts.ts', worker.replace("['tea', 3]", "$&, ['cake', 4]"));
    await using second = start('node receipts.ts');
    type(example('src/manual/start/jobs.md', 'Mend a failed job', 2));
    await second.shows(/bob pays 4 for cake/);
  });

  await check("the tutorial's test passes", () => {
    save('cards.test.ts', example('src/manual/start/tutorial.md', 'Test it'));
    assert.match(type('node --test'), /pass 1\n/);
  });
}
