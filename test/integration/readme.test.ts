import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect } from '../../src/client/main.ts';
import { until } from '../support/cluster-processes.ts';
import { BrokerProcess, finished, LineOutput, TemporaryFolder } from '../support/processes.ts';

/** The examples of the manual, as they stand there, but for the address, the folder and the paths. */

const root = fileURLToPath(new URL('../..', import.meta.url));

/** The only code block of a section of a page in a language. */
function block(page: string, section: string, language: string): string {
  const sections = readFileSync(`${root}${page}`, 'utf8').split(/^#+ /m);
  const text = sections.find((each) => each.startsWith(`${section}\n`)) ?? '';
  const blocks = [...text.matchAll(/^```(\w+)\n([\s\S]*?)^```$/gm)].filter(
    ([, each]) => each === language,
  );
  expect(blocks).toHaveLength(1);
  return blocks[0]![2]!;
}

const folder = new TemporaryFolder();
const broker = new BrokerProcess(`${folder.path}/data`);
beforeAll(() => broker.start());
afterAll(async () => {
  await broker.kill();
  folder[Symbol.dispose]();
});

/** A program of the README as a file that imports from the sources. */
function program(name: string, text: string): string {
  const path = `${folder.path}/${name}.ts`;
  const moved = text
    .replaceAll(/'varve\/(\w+)'/g, `'${root}src/$1/main.ts'`)
    .replaceAll('127.0.0.1:9095', broker.address);
  writeFileSync(path, moved);
  return path;
}

test('the commands can be typed one after another', async () => {
  const commands = block('src/cli/README.md', 'The command line', 'sh').replaceAll(
    'varve-data/node-1',
    `${folder.path}/data`,
  );
  const script = `
    set -euo pipefail
    cd ${folder.path}
    varve() { ${process.execPath} ${root}src/cli/main.ts "$@"; }
    npx() { "$@"; }
    ${block('README.md', 'Try it', 'sh')}
    varve topic delete greetings
    printf 'en\thello\n' >lines.txt
    ${commands}`;
  const env = { ...process.env, VARVE_BROKERS: broker.address };
  const { code, stdout, stderr } = await finished(
    spawn('bash', ['-c', script], { env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  expect(stderr).toBe('');
  expect(code).toBe(0);
  expect(stdout.split('\n')).toEqual(expect.arrayContaining(['hello', 'bonjour']));
});

test('the TypeScript client sends, and reads that and what the commands sent', async () => {
  const path = program('client', block('README.md', 'From TypeScript', 'ts'));
  const child = spawn(process.execPath, [path], { stdio: ['ignore', 'pipe', 'pipe'] });
  const output = new LineOutput(child.stdout);
  const errors = new LineOutput(child.stderr);
  await output.reached(2);
  child.kill();
  await once(child, 'close');
  expect(errors.text).toBe('');
  expect(output.text).toMatch(/^\d \d hola$/m);
});

test('a worker that is killed is followed by one that goes on, and nothing is skipped', async () => {
  const client = await connect({ brokers: [broker.address] });
  const producer = client.producer({ value: 'string' });
  const send = (from: number, to: number) =>
    Promise.all(
      Array.from({ length: to - from }, (_, at) =>
        producer.send({ topic: 'greetings', value: `no. ${from + at}` }),
      ),
    );
  await client
    .admin()
    .createTopic({ name: 'greetings', partitionCount: 3 })
    .catch(() => {});
  const path = program('worker', block('README.md', 'Share the work', 'ts'));
  const worker = () => {
    const child = spawn(process.execPath, [path], { stdio: ['ignore', 'pipe', 'pipe'] });
    return { child, output: new LineOutput(child.stdout), errors: new LineOutput(child.stderr) };
  };
  await send(0, 100);
  const first = worker();
  await first.output.reached(50);
  first.child.kill('SIGKILL');
  await once(first.child, 'close');
  const second = worker();
  await send(100, 200);
  const greeted = () => new Set(`${first.output.text}${second.output.text}`.match(/no\. \d+/g));
  await until('all are greeted', async () => greeted().size === 200);
  second.child.kill('SIGTERM');
  const [code] = await once(second.child, 'close');
  expect({ code, errors: second.errors.text }).toEqual({ code: 0, errors: '' });
  await client.close();
});

test('a projection has the same state after a restart, a kill and a rebuild', async () => {
  const client = await connect({ brokers: [broker.address] });
  await client.admin().createTopic({ name: 'transfers', partitionCount: 3 });
  const producer = client.producer({ value: 'json' });
  const transfer = (from: string, to: string, amount: number) =>
    producer.send({ topic: 'transfers', value: { from, to, amount } });
  const path = program('balances', block('README.md', 'Rebuild a state', 'ts'));
  const balances = async () => {
    const child = spawn(process.execPath, [path], { cwd: folder.path });
    const { code, stdout, stderr } = await finished(child);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    return JSON.parse(stdout);
  };
  await Promise.all([transfer('ann', 'bob', 5), transfer('bob', 'cem', 2)]);
  expect(await balances()).toEqual({ ann: -5, bob: 3, cem: 2 });
  await transfer('cem', 'ann', 1);
  // This run applies the new transfer, and dies before it has saved its state.
  const dying = block('README.md', 'Rebuild a state', 'ts').replace(
    'await client.close()',
    "process.kill(process.pid, 'SIGKILL')",
  );
  const killed = spawn(process.execPath, [program('dying', dying)], { cwd: folder.path });
  expect(await once(killed, 'exit')).toEqual([null, 'SIGKILL']);
  expect(await balances()).toEqual({ ann: -4, bob: 3, cem: 1 });
  rmSync(`${folder.path}/balances.json`);
  expect(await balances()).toEqual({ ann: -4, bob: 3, cem: 1 });
  await client.close();
});

test('the embedded broker starts, is used and leaves nothing that keeps the process', async () => {
  const path = program('embedded', block('README.md', 'In a test', 'ts'));
  const { code, stderr } = await finished(spawn(process.execPath, [path]));
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
});

test('the Python example is the file that the conformance run tries', () => {
  const file = readFileSync(`${root}test/conformance/python/readme_example.py`, 'utf8');
  expect(block('src/grpc/README.md', 'The gRPC API', 'python')).toBe(file);
});
