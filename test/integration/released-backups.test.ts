import { globSync } from 'node:fs';
import { expect, test } from 'vitest';
import { command } from '../support/command.ts';
import { valuesOf } from '../support/every-feature.ts';
import { finished, varve } from '../support/processes.ts';
import { FrozenData, finishUpgrade } from './frozen-data.ts';

test.for([5, 6])('a destination of level %i is continued, and gets pages', async (level) => {
  using fixture = new FrozenData(`destination-v${level}`);
  await using cluster = await fixture.nodes('clean');
  await cluster.start(1);
  await using client = await cluster.connect();
  const place = `${fixture.path}/backups`;
  const [oldId] = globSync('*.json', { cwd: `${place}/backups` }).map((name) => name.slice(0, -5));
  const restore = ['backup', 'restore', place, '--topic', 't', '--as'];
  const restored = async (name: string, ...more: string[]) => {
    await cluster.ask(1, ...restore, name, ...more);
    return await valuesOf(client, name);
  };

  expect(await cluster.ask(1, 'backup', 'create', place)).toContain('copied 0 bytes');
  await client.admin().createTopic({ name: 'unwanted' });
  const values = Array.from({ length: 12 }, (_, n) => `${n}`.padEnd(300_000));
  for (const value of values) {
    await client.producer().send({ topic: 't', partition: 0, value });
    expect(await cluster.ask(1, 'backup', 'create', place, '--exclude', 'unwanted')).toContain(
      '(without unwanted)',
    );
  }
  expect(globSync('data/**/*.page', { cwd: place })).not.toEqual([]);

  await finishUpgrade(client);
  const brokers = ['--brokers', cluster.node(1).address];
  const continuous = varve('backup', 'create', place, '--every', '1h', '--json', ...brokers);
  continuous.stdout!.once('data', () => continuous.kill());
  expect(JSON.parse((await finished(continuous)).stdout)).toMatchObject({ copiedBytes: 0 });
  expect((await command(['backup', 'verify', place])).stdout).toContain('all is whole: 15 backups');

  // A cluster of level 5 could not fix one moment for its backup.
  const plan = await cluster.try(1, ...restore, 'planned', '--backup', oldId, '--dry-run');
  expect([plan.code, plan.stderr.includes('one moment')]).toEqual([0, level === 5]);
  expect(await restored('first', '--backup', oldId)).toEqual(['old']);
  expect(await command(['backup', 'prune', place, '--keep', '1'])).toMatchObject({ code: 0 });
  expect(await restored('last')).toEqual(['old', ...values]);
});
