import { deepStrictEqual, match, strictEqual } from 'node:assert/strict';
import { symlinkSync, writeFileSync } from 'node:fs';
import { type Client, headerText } from '../../../src/client/main.ts';
import { startCluster, type TestCluster } from '../../../src/testing/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { example, root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { owning } from '../deploy/tools.ts';
import { pythonEnvironment } from '../python-environment.ts';
import { BASH, pathWith, Terminal } from './terminal.ts';

interface Site extends AsyncDisposable {
  readonly folder: string;
  readonly env: Readonly<Record<string, string>>;
  readonly cluster: TestCluster;
  readonly client: Client;
}

const TOPIC = 'from-python';

async function prepare(folder: string): Promise<Site> {
  const python = await pythonEnvironment(
    'python',
    `${root}test/conformance/python/requirements.txt`,
  );
  const env = { PATH: pathWith(python), PIP_REQUIRE_VIRTUALENV: '1', GRPC_VERBOSITY: 'ERROR' };
  symlinkSync(`${root}proto`, `${folder}/proto`);
  await execute(
    'bash',
    [...BASH, example('src/manual/guides/grpc.md', 'Use gRPC from any language')],
    {
      cwd: folder,
      env,
    },
  );
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(
    await startCluster({ settings: { 'broker.session.timeout.ms': '20000' } }),
  );
  return owning(stack, { folder, env, cluster, client: stack.use(await cluster.connect()) });
}

/** Saves a program that first asks this node, and returns its name. */
function save({ folder, cluster }: Site, code: string, node: number): string {
  const name = `example_${node}.py`;
  writeFileSync(`${folder}/${name}`, code.replace('127.0.0.1:9095', cluster.addresses[node - 1]!));
  return name;
}

/** The examples in Python, against three nodes. Each check goes on where the last one ended. */
export const pythonExampleSuite: Suite<Site> = {
  name: 'examples in Python',
  prepare,
  checks: {
    'the first one produces and reads, whichever node it asks': async (site) => {
      for (const node of [1, 2, 3]) {
        const program = save(
          site,
          example('src/manual/guides/grpc.md', 'Use gRPC from any language', 2),
          node,
        );
        const printed = await execute('python', [program], { cwd: site.folder, env: site.env });
        const [stored, read] = printed.split('\n');
        strictEqual(stored, `stored at offset ${2 * (node - 1)}`);
        match(read!, /^\[\(0, b'en', b'hello'\), \(1, b'fr', b'bonjour'\)/);
      }
    },

    'the event store keeps one of two withdrawals, also in a second run': async (site) => {
      const code = example('src/manual/guides/python-events.md', 'An event store in Python');
      const run = (node: number): Promise<string> =>
        execute('python', [save(site, code, node)], { cwd: site.folder, env: site.env });
      const conflict = 'conflict: the version is 1\n';
      const events = "[(0, b'deposited 100'), (1, b'withdrew 80')]\n";
      strictEqual(await run(1), `${conflict}${events}`);
      strictEqual(await run(2), `${conflict.repeat(3)}${events}`);
    },

    'two members share a topic, print each record once, and outlive each other and a node': async (
      site,
    ) => {
      const { cluster, client, folder, env } = site;
      const program = save(
        site,
        example('src/manual/guides/python-group.md', 'A group in Python'),
        1,
      );
      const producer = client.producer({ value: 'string' });
      const send = async (value: string): Promise<void> => {
        await producer.sendBatch([0, 1].map((partition) => ({ topic: TOPIC, partition, value })));
        await cluster.caughtUp('printers', { timeoutMs: 60_000 });
      };
      await client.admin().createPartitions([{ name: TOPIC, totalCount: 2 }]);

      await using first = new Terminal(`exec python ${program}`, folder, env);
      await first.shows(/^0 5 b'bonjour'$/m);
      await using second = new Terminal(`exec python ${program}`, folder, env);
      await until('each member has a partition', async () => {
        const { members } = await client.admin().describeGroup('printers');
        return `${members.map(({ partitions }) => partitions.length)}` === '1,1';
      });
      await send('shared');
      for (const member of [first, second]) await member.shows(/b'shared'/);

      strictEqual(await first.interrupt(), 0, first.text);
      strictEqual((await client.admin().describeGroup('printers')).members.length, 1);
      await send('alone');
      for (const id of [2, 3]) await cluster.restart(id);
      await send('later');
      strictEqual(await second.interrupt(), 0, second.text);
      const printed = `${first.text}${second.text}`.match(/^\d \d+/gm)?.sort();
      const places = (partition: number, length: number) =>
        Array.from({ length }, (_, offset) => `${partition} ${offset}`);
      deepStrictEqual(printed, [...places(0, 9), ...places(1, 3)]);
    },

    'a worker accepts jobs, makes a dead letter, and outlives two nodes': async (site) => {
      const { cluster, client, folder, env } = site;
      const program = save(
        site,
        example('src/manual/guides/python-worker.md', 'A worker in Python'),
        1,
      );
      const admin = client.admin();
      const producer = client.producer({ value: 'string' });
      const send = async (...values: string[]): Promise<void> => {
        await producer.sendBatch(
          values.map((value, at) => ({ topic: 'numbers', partition: at % 3, value })),
        );
        await until(`the jobs ${values} are finished`, async () => {
          const { waiting, running, retrying, obstacles } = await admin.describeQueue('squarers');
          return waiting + running + retrying + obstacles.length === 0;
        });
      };

      await using worker = new Terminal(`exec python ${program}`, folder, env);
      await until('the queue exists', async () => (await admin.listQueues()).length > 0);
      await send('1', '2', '3', 'four');
      for (const id of [2, 3]) await cluster.restart(id);
      await admin.electLeaders();
      await send('5', '6', '7');
      strictEqual(await worker.interrupt(), 0, worker.text);
      // An accept that a restart has overtaken may be repeated.
      const squares = new Set(worker.text.match(/(?<=squared is )\d+/g)?.map(Number));
      deepStrictEqual(squares, new Set([1, 4, 9, 25, 36, 49]));
      const [letter] = await Array.fromAsync(
        client.consumer({ topics: ['squarers.dead-letters'], from: 'earliest', until: 'end' }),
      );
      match(headerText(letter!, '__dlq.errors.message')!, /^ValueError.*four/);
    },
  },
};
