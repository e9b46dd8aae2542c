import { readdirSync, readFileSync, statSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';
import { command } from '../support/command.ts';
import { example } from '../support/examples.ts';
import { finished, LineOutput, TemporaryFolder, varve } from '../support/processes.ts';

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
