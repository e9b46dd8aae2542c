import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { startBroker, startCluster } from '../../../../src/testing/main.ts';
import { example } from '../../../support/examples.ts';
import { TemporaryFolder } from '../../../support/processes.ts';
import { varveAtBroker } from '../at-broker.ts';

const { run } = await varveAtBroker();
const apply = (input: string, ...flags: string[]) => run(['apply', '-', ...flags], { input });

test('the commands of the guide', async () => {
  using folder = new TemporaryFolder();
  const path = `${folder.path}/varve.yaml`;
  writeFileSync(path, example('src/manual/guides/apply.md', 'Write the file'));
  const commands = [
    example('src/manual/guides/apply.md', 'Apply it'),
    example('src/manual/guides/apply.md', 'Remove what the file no longer has'),
    example('src/manual/guides/apply.md', 'Start from an existing cluster'),
  ];
  await run(['topic', 'create', 'shop.old']);
  await run(['config', 'set', 'access.mode=audit']);
  const outputs: string[] = [];
  for (const line of commands.join('').trim().split('\n')) {
    const { stdout, ...rest } = await run(
      line
        .split(' ')
        .slice(1)
        .map((word) => (word === 'varve.yaml' ? path : word)),
    );
    expect(rest).toEqual({ code: 0, stderr: '' });
    outputs.push(stdout);
  }
  expect(outputs[0]).toContain(
    'create queue shop.billing: topics ["shop.orders"], order key, rate {"jobs":100,"perMs":1000}\n',
  );
  expect(outputs.slice(1, 3)).toEqual([
    'the cluster matches the file\n',
    'delete topic shop.old\napplied 1 of 1 change\n',
  ]);
  expect((await apply(outputs[3], '--prune', '--dry-run')).code).toBe(0);
});

test('a dry run shows drift, and a warning stops the whole plan without --yes', async () => {
  await apply('topics: { a: }');
  await run(['produce', 'a'], { input: 'kept\n' });
  const file = 'topics: { b: , a: { configs: { retention.ms: 1h } } }';
  const plan = {
    stdout: 'create topic b\nchange a: retention.ms default -> 3600000 (1 hour)\n',
    stderr: expect.stringContaining('warning: a will keep records for 1 hour instead of 7 days'),
  };
  expect(await apply(file, '--dry-run', '--yes')).toEqual({ ...plan, code: 7 });
  expect(await apply(file)).toEqual({ ...plan, code: 4 });
  expect(JSON.parse((await apply(file, '--yes', '--json')).stdout)).toMatchObject({ applied: 2 });
  expect((await apply(file, '--dry-run')).code).toBe(0);
  expect((await apply(file, '--prune')).code).toBe(2);
  expect((await run(['apply'])).code).toBe(2);
});

test.each([
  [1, startBroker],
  [3, startCluster],
])('the test kit fits a file for production to %i nodes', async (nodes, start) => {
  using folder = new TemporaryFolder();
  const path = `${folder.path}/varve.yaml`;
  writeFileSync(
    path,
    'topics: { a: { replicationFactor: 5, configs: { min.insync.replicas: 4, remote.storage.enable: true, local.retention.ms: 1d } } }',
  );
  await using cluster = await start({ apply: path });
  await using client = await cluster.connect();
  await client.producer().send({ topic: 'a', value: 'x' });
  expect((await client.admin().describeTopic('a')).partitions[0].replicaIds).toHaveLength(nodes);
});

test('renaming a store before its copy warns at each step, with the way out', async () => {
  const file = (store: string) =>
    `prefixes: pay\nstores: { ${store}: }\nqueues: { pay: { topics: ${store} } }`;
  await apply(file('o'));
  expect((await apply(file('o2'), '--prune', '--yes')).stderr).toMatch(
    /^warning: queue pay: o can still be written.*\n$/,
  );
  const copy = async () => (await run(['events', 'copy', 'o', 'o2', '--dry-run'])).stderr;
  const wayOut = 'queue alter pay --add-topic o';
  expect(await copy()).toContain(wayOut);
  await run(wayOut.split(' '));
  expect(await copy()).not.toContain(wayOut);
});
