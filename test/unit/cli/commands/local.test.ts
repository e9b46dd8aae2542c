import { expect, test } from 'vitest';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import type { CommandContext } from '../../../../src/cli/command-context.ts';
import { ExitCode, Interrupted } from '../../../../src/cli/exit-code.ts';
import { VarveError } from '../../../../src/client/errors.ts';
import { varve } from '../run-varve.ts';

/** Processes that do what a test says. */
function processes() {
  const started: string[][] = [];
  const ends: ((how: number | string) => void)[] = [];
  const readies: ((isReady: boolean) => void)[] = [];
  const stopped: number[] = [];
  const logs: string[] = [];
  const spawnNode: CommandContext['spawnNode'] = async (args, logFile) => {
    logs.push(logFile);
    const at = started.push([...args]) - 1;
    const ready = Promise.withResolvers<boolean>();
    const ended = Promise.withResolvers<number | string>();
    readies.push(ready.resolve);
    ends.push((how) => {
      ready.resolve(false);
      ended.resolve(how);
    });
    const stop = (): void => {
      stopped.push(at + 1);
      ready.resolve(false);
      ended.resolve(0);
    };
    const lastLine = async () => `varve: the port of ${at + 1} is taken`;
    return {
      ready: ready.promise,
      ended: ended.promise,
      lastLine,
      stop,
      consoleUrl: 'http://localhost:1/',
      httpApiUrl: 'http://localhost:2',
    };
  };
  return { started, logs, ends, readies, stopped, spawnNode };
}

const optionOf = (args: readonly string[], name: string) => args[args.indexOf(name) + 1];

/** A cluster whose metadata are as old as `version`. */
const clusterOf = (version: number, mode = 'off') => {
  const asked: unknown[] = [];
  const upgradeCluster = async () => ({ previousVersion: version, metadataVersion: 3 });
  const client = {
    admin: () => ({ upgradeCluster, describeCaller: async () => ({ mode }) }),
    close: async () => {},
  };
  const connect = async (options: { readonly brokers: unknown }) => {
    asked.push(options.brokers);
    return client as never;
  };
  return { asked, connect };
};

test('a cluster from before is upgraded, and one that cannot be asked runs all the same', async () => {
  const told = async (connect: CommandContext['connect']) => {
    const { started, readies, ends, spawnNode } = processes();
    const finished = varve(['local', '--data-dir', '/d'], { spawnNode, connect });
    await expect.poll(() => started.length).toBe(3);
    for (const ready of readies) ready(true);
    for (const end of ends) end(0);
    const { code, stdout, stderr } = await finished;
    expect([code, stdout.split('\n')[0]]).toEqual([0, 'varve is ready: 3 nodes']);
    expect(stdout).toContain('Open the console in a browser: http://localhost:1/\n');
    expect(stdout).toContain('  npx varve topic create greetings\n');
    return stderr;
  };
  const old = clusterOf(2);
  expect(await told(old.connect)).toContain('upgraded from metadata version 2 to 3\n');
  expect(old.asked).toEqual([['127.0.0.1:9095', '127.0.0.1:9105', '127.0.0.1:9115']]);
  expect(await told(clusterOf(3).connect)).not.toContain('upgrade');
  const refuse = () => Promise.reject(new Error('it wants a certificate'));
  expect(await told(refuse)).toContain('"varve cluster upgrade": it wants a certificate\n');
});

test('three nodes are told of each other, and of ports and folders of their own', async () => {
  const { started, logs, readies, ends, spawnNode } = processes();
  const finished = varve(['local', '--data-dir', '/d', '--set', 'a.b=c'], { spawnNode });
  await expect.poll(() => started.length).toBe(3);
  for (const ready of readies) ready(true);
  for (const end of ends) end(0);
  const { code, stdout, stderr } = await finished;
  expect([code, stdout.split('\n')[0]]).toEqual([0, 'varve is ready: 3 nodes']);
  const voters = '1@127.0.0.1:9093,2@127.0.0.1:9103,3@127.0.0.1:9113';
  expect(started.map((args) => optionOf(args, '--voters'))).toEqual([voters, voters, voters]);
  expect(started.map((args) => optionOf(args, '--data-dir'))).toEqual([
    '/d/node-1',
    '/d/node-2',
    '/d/node-3',
  ]);
  expect(started[1]).toEqual(expect.arrayContaining(['--node-id', '2', '127.0.0.1:9103']));
  expect(started[2]).toEqual(expect.arrayContaining(['127.0.0.1:9112', '127.0.0.1:9115', 'a.b=c']));
  expect(logs).toEqual(['/d/node-1.log', '/d/node-2.log', '/d/node-3.log']);
  expect(stderr).toContain('node 3 has ended with 0; its log is /d/node-3.log\n');
});

test('--port moves every port of every node, except those that are set', async () => {
  const { started, readies, ends, spawnNode } = processes();
  const { asked, connect } = clusterOf(3);
  const options = ['--port', '19095', '--set', 'kafka.listeners=127.0.0.1:7000'];
  const finished = varve(['local', '--data-dir', '/d', ...options], { spawnNode, connect });
  await expect.poll(() => started.length).toBe(3);
  for (const ready of readies) ready(true);
  for (const end of ends) end(0);
  expect((await finished).stdout).toContain('create greetings --brokers 127.0.0.1:19095\n');
  expect(asked).toEqual([['127.0.0.1:19095', '127.0.0.1:19105', '127.0.0.1:19115']]);
  expect(started[2]!.join(' ').match(/(?<=127\.0\.0\.1:)\d+/g)).toEqual(
    // The voters, then peer, gRPC, Kafka, HTTP and the HTTP API.
    ['19093', '19103', '19113', '19113', '19115', '7020', '19664', '19116'],
  );
});

test('a --port that leaves no room for the others starts nothing', async () => {
  const { started, spawnNode } = processes();
  const { code, stderr } = await varve(['local', '--port', '64980'], { spawnNode });
  expect(stderr).toContain('node 2 would need port 65539 for http.listener');
  expect([code, started]).toEqual([ExitCode.badConfig, []]);
});

test('listeners can be moved: those given are of the first node', async () => {
  const { started, readies, ends, spawnNode } = processes();
  const moved = ['kafka.listeners=A://127.0.0.1:19092,B://127.0.0.1:19192', 'http.listener='];
  const options = moved.flatMap((item) => ['--set', item]);
  const finished = varve(['local', '--nodes', '2', '--data-dir', '/d', ...options], { spawnNode });
  await expect.poll(() => started.length).toBe(2);
  for (const ready of readies) ready(true);
  for (const end of ends) end(0);
  await finished;
  expect(started.map((args) => optionOf(args, '--kafka'))).toEqual([
    'A://127.0.0.1:19092,B://127.0.0.1:19192',
    'A://127.0.0.1:19102,B://127.0.0.1:19202',
  ]);
  expect(started.map((args) => optionOf(args, '--http'))).toEqual(['', '']);
  expect(started[0]!.filter((word) => word === '--set')).toHaveLength(2);
});

test.each([
  [[], '127.0.0.1:9106'],
  [['grpc.listener=127.0.0.1:19095'], '127.0.0.1:0'],
  [['grpc.listener=127.0.0.1:19095', 'http.api.listener=127.0.0.1:19096'], '127.0.0.1:19106'],
  [['http.api.listener='], ''],
])('with %j the second node has its HTTP API at "%s"', async (set, address) => {
  const { started, readies, ends, spawnNode } = processes();
  const options = set.flatMap((item) => ['--set', item]);
  const { connect } = clusterOf(3);
  const finished = varve(['local', '--data-dir', '/d', ...options], { spawnNode, connect });
  await expect.poll(() => started.length).toBe(3);
  for (const ready of readies) ready(true);
  for (const end of ends) end(0);
  expect((await finished).stdout).toContain('curl http://localhost:2/varve.records.v1.');
  expect(started[1]!.at(-1)).toBe(`http.api.listener=${address}`);
});

test('one node has the folder for itself, and no peers', async () => {
  const { started, readies, ends, spawnNode } = processes();
  const finished = varve(['local', '--nodes', '1', '--data-dir', '/d'], {
    spawnNode,
    connect: clusterOf(3).connect,
  });
  await expect.poll(() => started.length).toBe(1);
  readies[0]!(true);
  ends[0]!('SIGKILL');
  const { stdout, stderr } = await finished;
  expect(started[0]).not.toContain('--voters');
  expect(optionOf(started[0]!, '--data-dir')).toBe('/d');
  expect(stdout).toContain('one node');
  expect(stderr).toContain('node 1 has ended with SIGKILL; its log is /d/node-1.log\n');
});

test('a node that does not start ends the others', async () => {
  const { started, readies, ends, stopped, spawnNode } = processes();
  const finished = varve(['local', '--data-dir', '/d'], { spawnNode });
  await expect.poll(() => started.length).toBe(3);
  readies[0]!(true);
  // The third waits for the second.
  ends[1]!(1);
  const { code, stderr } = await finished;
  expect([code, stopped]).toEqual([1, [1, 3]]);
  expect(stderr).toContain('varve: node 2 did not start: the port of 2 is taken');
});

test('a node that is killed while it starts has not said why', async () => {
  const { started, ends, spawnNode } = processes();
  const finished = varve(['local', '--nodes', '1', '--data-dir', '/d'], { spawnNode });
  await expect.poll(() => started.length).toBe(1);
  ends[0]!('SIGKILL');
  expect((await finished).stderr).toContain('varve: node 1 did not start: killed by SIGKILL\n');
});

test('a node that cannot be run ends those before it', async () => {
  const { stopped, spawnNode } = processes();
  const { code, stderr } = await varve(['local', '--data-dir', '/d'], {
    spawnNode: (args, logFile) =>
      logFile === '/d/node-3.log'
        ? Promise.reject(new Error('its log cannot be written'))
        : spawnNode(args, logFile),
  });
  expect([code, stopped]).toEqual([1, [1, 2]]);
  expect(stderr).toContain('varve: its log cannot be written\n');
});

test('a signal stops all, also while they start', async () => {
  const { started, stopped, spawnNode } = processes();
  const controller = new AbortController();
  const finished = varve(['local', '--data-dir', '/d'], {
    spawnNode,
    signal: controller.signal,
  });
  await expect.poll(() => started.length).toBe(3);
  controller.abort(new Interrupted('SIGINT'));
  expect(stopped).toEqual([1, 2, 3]);
  expect((await finished).code).toBe(0);
});

test('topics are made when Kafka clients ask for them, unless a file of settings says what counts', async () => {
  const { started, ends, spawnNode } = processes();
  const finished = [
    varve(['local', '--nodes', '1', '--data-dir', '/d'], { spawnNode }),
    varve(['local', '--nodes', '1', '--data-dir', '/e', '--config', 'f.yaml'], { spawnNode }),
  ];
  await expect.poll(() => started.length).toBe(2);
  for (const end of ends) end(0);
  await Promise.all(finished);
  expect(started.map((args) => args.includes('auto.create.topics.enable=true')).sort()).toEqual([
    false,
    true,
  ]);
});

test('the folder of several nodes is not taken for that of one', async () => {
  const env = memoryEnv();
  await env.files.makeDirectory('/d');
  await env.files.makeDirectory('/d/node-1');
  await (await env.files.open('/d/node-1/identity.json', 'create')).close();
  const { started, spawnNode } = processes();
  const one = ['local', '--nodes', '1', '--data-dir', '/d'];
  const { code, stderr } = await varve(one, { env, spawnNode });
  expect([code, started]).toEqual([78, []]);
  expect(stderr).toContain('/d holds the data of several nodes: omit --nodes to reuse it');
});

test('the folder of a single node is not taken for one of a cluster', async () => {
  const env = memoryEnv();
  await env.files.makeDirectory('/d');
  await (await env.files.open('/d/identity.json', 'create')).close();
  const { started, spawnNode } = processes();
  const { code, stderr } = await varve(['local', '--data-dir', '/d'], { env, spawnNode });
  expect([code, started]).toEqual([78, []]);
  expect(stderr).toContain('/d holds the data of a single node: pass --nodes 1 to reuse it');
});

test.for([
  ['is open', clusterOf(3).connect, false],
  ['enforces rights', clusterOf(3, 'enforce').connect, true],
  [
    'asks for a login',
    () => Promise.reject(new VarveError('SASL_AUTHENTICATION_FAILED', 'no')),
    true,
  ],
])('the examples fit a cluster that %s', async ([, connect, hasLogin]) => {
  const { started, readies, ends, spawnNode } = processes();
  const finished = varve(['local', '--data-dir', '/d'], { spawnNode, connect });
  await expect.poll(() => started.length).toBe(3);
  for (const ready of readies) ready(true);
  for (const end of ends) end(0);
  const { stdout } = await finished;
  expect(stdout).toContain('Try it');
  expect([/VARVE_USERNAME/.test(stdout), /auth: /.test(stdout)]).toEqual([hasLogin, hasLogin]);
});
