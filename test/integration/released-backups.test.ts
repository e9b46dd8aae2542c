import { globSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ClusterProcesses } from '../support/cluster-processes.ts';
import { command } from '../support/command.ts';
import { FEW_SHARDS, valuesOf } from '../support/every-feature.ts';
import { finished, varveWith } from '../support/processes.ts';
import { releasedProgram } from '../support/released-program.ts';

test.each(['ef47f196', 'd656a34e'] as const)(
  'a destination of release %s gets pages only after the upgrade, and then stops that release',
  async (release) => {
    await using cluster = ClusterProcesses.alone(...FEW_SHARDS);
    const node = cluster.node(1);
    const place = `${cluster.folder.path}/backups`;
    const released = releasedProgram(cluster.folder.path, release);
    const start = (program: string | undefined, verb: string, ...more: string[]) =>
      varveWith({}, ['backup', verb, place, ...more], program);
    const brokers = () => ['--brokers', node.address];
    const files = () => globSync(`${place}/{data,backups}/**/*.*`).sort();
    const pages = () => files().filter((name) => name.endsWith('.page'));
    const backUpContinuously = async (program?: string) => {
      const child = start(program, 'create', '--every', '1h', '--json', ...brokers());
      child.stdout!.once('data', () => child.kill());
      return JSON.parse((await finished(child)).stdout);
    };
    const values = Array.from({ length: 12 }, (_, n) => `${n}`.padEnd(300_000));
    const send = async (value: string) => {
      await using client = await cluster.connect();
      await client.producer().send({ topic: 't', value });
    };
    node.program = released;
    await cluster.start(1);
    await cluster.ask(1, 'topic', 'create', 't', '--partitions', '1');
    const hasEvery = release === 'd656a34e';
    await send('first');
    if (hasEvery) await backUpContinuously(released);
    else expect(await finished(start(released, 'create', ...brokers()))).toMatchObject({ code: 0 });

    await node.stop();
    node.program = undefined;
    await cluster.start(1);
    await cluster.ask(1, 'topic', 'create', 'unwanted');
    for (const value of values) {
      await send(value);
      expect(
        await cluster.try(1, 'backup', 'create', place, '--exclude', 'unwanted'),
      ).toMatchObject({ code: 0, stdout: expect.stringContaining('(without unwanted)') });
    }
    expect(pages()).toEqual([]);
    expect(await finished(start(released, 'verify'))).toMatchObject({ code: 0 });

    await cluster.ask(1, 'cluster', 'upgrade');
    expect(await backUpContinuously()).toMatchObject({ copiedBytes: 0 });
    expect(pages()).toHaveLength(2);
    const before = files();
    const commands = [
      ['prune', '--keep', '1'],
      ['create', ...brokers()],
    ];
    if (hasEvery) commands.push(['create', '--every', '1s', ...brokers()]);
    for (const [verb, ...more] of commands)
      expect(await finished(start(released, verb!, ...more))).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('has format 3, which takes a newer version'),
      });
    expect(files()).toEqual(before);

    expect(await command(['backup', 'prune', place, '--keep', '1'])).toMatchObject({ code: 0 });
    await cluster.ask(1, 'backup', 'restore', place, '--topic', 't', '--as', 'copy');
    await using client = await cluster.connect();
    expect(await valuesOf(client, 'copy')).toEqual(['first', ...values]);
  },
);

test('0.3.0 refuses to restore the waiting jobs without a key that it would skip', async () => {
  await using source = ClusterProcesses.alone(...FEW_SHARDS);
  await using target = ClusterProcesses.alone(...FEW_SHARDS);
  const place = `${source.folder.path}/backups`;
  const released = releasedProgram(source.folder.path, 'd656a34e');
  const backup = (verb: string, at: ClusterProcesses) =>
    finished(varveWith({}, ['backup', verb, place, '--brokers', at.node(1).address], released));
  const done: string[] = [];
  const workUntil = async (at: ClusterProcesses, values: string[]) => {
    await using client = await at.connect();
    await using worker = client.queue('q', { value: 'string' });
    void worker.run(({ value }) => void done.push(value));
    await expect.poll(() => done.toSorted(), { timeout: 15_000 }).toEqual(values);
  };
  target.node(1).program = released;
  await Promise.all([source.start(1), target.start(1)]);
  await using client = await source.connect();
  await client.admin().createTopic({ name: 't', partitionCount: 1 });
  const rate = { jobs: 1, perMs: 3_600_000 };
  await client.admin().createQueue('q', { topics: ['t'], rate, perKey: {} });
  const values = ['a', 'b', 'c', 'd'];
  await client.producer().sendBatch(values.map((value) => ({ topic: 't', value })));
  await workUntil(source, ['a']);

  expect(await backup('create', source)).toMatchObject({ code: 0 });
  expect(await backup('restore', target)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('format 3, which a newer version has written'),
  });

  await target.node(1).stop();
  target.node(1).program = undefined;
  await target.start(1);
  await target.ask(1, 'backup', 'restore', place);
  await target.ask(1, 'queue', 'alter', 'q', '--unset', 'rate');
  await workUntil(target, values);
});
