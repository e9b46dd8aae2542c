import { readdirSync, readFileSync, statSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';
import { command } from '../support/command.ts';
import { example } from '../support/examples.ts';
import {
  BrokerProcess,
  finished,
  LineOutput,
  TemporaryFolder,
  varve,
  varveWith,
} from '../support/processes.ts';
import { releasedProgram } from '../support/released-program.ts';

async function succeed(args: readonly string[], input?: string): Promise<string> {
  const { code, stdout, stderr } = await command(args, input);
  expect(code, stderr).toBe(0);
  return stdout;
}

/** Ends a continuous run after its first backup. */
async function runUntil(signal: NodeJS.Signals, args: readonly string[]) {
  const child = varve(...args);
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = finished(child);
  await new LineOutput(child.stdout!).reached(1);
  child.kill(signal);
  return await ended;
}

async function restored(...args: readonly string[]): Promise<string> {
  await using broker = await startBroker();
  await succeed(['backup', 'restore', ...args, '--brokers', broker.address]);
  return await succeed(['consume', 't', '--until-end', '--brokers', broker.address]);
}

const contentOf = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => name + readFileSync(`${parentPath}/${name}`, 'latin1'));

test("the manual's encrypted, continuous backup goes on after a kill, and ends at a signal", async () => {
  using folder = new TemporaryFolder();
  await using broker = await startBroker({ topics: { t: 1 } });
  const brokers = ['--brokers', broker.address];
  const [keygen, create] = example(
    'src/manual/operating/continuous-backup.md',
    'Back up continuously',
  )
    .trim()
    .split('\n')
    .map((line) =>
      line
        .split(' ')
        .slice(1)
        .map((word) => word.replace(/^\/(mnt|etc\/varve)/, folder.path)),
    );
  const [place, key] = [`${folder.path}/backups`, `${folder.path}/backup.key`];
  await succeed(keygen!);
  expect((await command(keygen!)).stderr).toContain('exists, and backups may need it');
  await succeed(['produce', 't', ...brokers], 'first\n');
  await runUntil('SIGKILL', [...create!, ...brokers]);
  await succeed(['produce', 't', ...brokers], 'second\n');
  const ended = await runUntil('SIGTERM', [...create!, ...brokers]);
  expect(contentOf(place).join()).not.toMatch(/second|clusterId/);
  expect((await command([...create!.slice(0, -2), ...brokers])).stderr).toContain('is encrypted');
  await succeed(['backup', 'prune', place, '--keep', '1', '--key-file', key]);
  await succeed(['backup', 'verify', place, '--key-file', key]);
  expect(await restored(place, '--key-file', key)).toBe('first\nsecond\n');
  if (process.platform === 'win32') return;
  expect(ended).toMatchObject({ code: 0, stderr: '' });
  expect(statSync(key).mode & 0o077).toBe(0);
});

test('backups of the last release are continued, and that release harms no new ones', async () => {
  using folder = new TemporaryFolder();
  await using node = new BrokerProcess(`${folder.path}/data`);
  node.program = releasedProgram(folder.path, 'ef47f196');
  await node.start();
  const brokers = ['--brokers', node.address];
  const released = (...args: string[]) =>
    finished(varveWith({}, ['backup', ...args], node.program));
  const [place, secret, key] = [`${folder.path}/a`, `${folder.path}/b`, `${folder.path}/key`];
  await succeed(['topic', 'create', 't', '--partitions', '1', ...brokers]);
  await succeed(['produce', 't', ...brokers], 'old\n');
  const { id } = JSON.parse((await released('create', place, '--json', ...brokers)).stdout);
  expect(await succeed(['backup', 'create', place, ...brokers])).toContain('copied 0 bytes');
  expect((await released('verify', place)).stdout).toContain('all is whole: 2 backups');
  await succeed(['produce', 't', ...brokers], 'new\n');
  await runUntil('SIGTERM', ['backup', 'create', place, '--every', '30s', ...brokers]);
  await succeed(['backup', 'keygen', key]);
  await succeed(['backup', 'create', secret, '--key-file', key, ...brokers]);
  for (const each of [place, secret]) {
    const before = contentOf(each);
    expect((await released('prune', each, '--keep', '1')).stderr).toContain('a newer version');
    expect((await released('create', each, ...brokers)).stderr).toContain('a newer version');
    expect(contentOf(each)).toEqual(before);
  }
  expect(await succeed(['backup', 'verify', place])).toContain('all is whole: 3 backups');
  await using empty = await startBroker();
  const plan = ['backup', 'restore', place, '--backup', id, '--dry-run'];
  expect((await command([...plan, '--brokers', empty.address])).stderr).toContain('one moment');
  expect([await restored(place, '--backup', id), await restored(place)]).toEqual([
    'old\n',
    'old\nnew\n',
  ]);
});
