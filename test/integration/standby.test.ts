import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';
import { command } from '../support/command.ts';
import { example } from '../support/examples.ts';
import { finished, LineOutput, TemporaryFolder, varveWith } from '../support/processes.ts';

test.concurrent.for([
  [example('src/manual/operating/standby.md', 'After a disaster'), 'second\n'],
  [example('src/manual/operating/standby.md', 'If the backups are lost, too'), 'second\n'],
  [example('src/manual/operating/standby.md', 'Switch sites without loss'), 'second\nlate\n'],
] as const)(
  'a standby takes over by the commands of the manual, %$',
  async ([promotion, unread], { expect, onTestFinished }) => {
    using folder = new TemporaryFolder();
    await using active = await startBroker({ topics: { orders: 1 } });
    await using standby = await startBroker();
    const argumentsOf = (line: string): string[] =>
      line
        .trim()
        .split(' ')
        .slice(1)
        .map((word) =>
          word
            .replace('/mnt', folder.path)
            .replace('ACTIVE:9095', active.address)
            .replace('STANDBY:9095', standby.address),
        );
    const enter = async (block: string, input?: string): Promise<string> => {
      let printed = '';
      for (const line of block.trim().split('\n')) {
        const { code, stdout, stderr } = await command(argumentsOf(line), input);
        expect(code, `${line}: ${stderr}`).toBe(0);
        printed += stdout;
      }
      return printed;
    };
    const consume = 'varve consume orders --group billing --from earliest';
    await enter('varve produce orders --brokers ACTIVE:9095', 'first\nsecond\n');
    await enter(`${consume} --max-records 1 --brokers ACTIVE:9095`);
    await enter('varve backup create /mnt/backups --brokers ACTIVE:9095');
    await enter('varve produce orders --brokers ACTIVE:9095', 'late\n');

    const follower = varveWith(
      {},
      argumentsOf(example('src/manual/operating/standby.md', 'Set it up')),
    );
    onTestFinished(() => void follower.kill('SIGKILL'));
    const ended = finished(follower);
    expect(`${await once(follower.stdout, 'data')}`).toMatch(/has applied backup/);
    expect(await enter(example('src/manual/operating/standby.md', 'Watch it'))).toMatch(
      /all is well.*\nthis is a standby/,
    );
    const told = new LineOutput(follower.stderr);
    if (promotion.includes('--from-standby')) rmSync(`${folder.path}/backups`, { recursive: true });
    expect(await enter(promotion)).toMatch(/this promotes the standby.*the cluster is promoted/s);
    expect(
      await enter(
        `${consume} --max-records ${unread.split('\n').length - 1} --brokers STANDBY:9095`,
      ),
    ).toBe(unread);
    await expect.poll(() => told.text, { timeout: 30_000 }).toMatch(/follows no backups/);
    follower.kill('SIGTERM');
    expect((await ended).code).toBe(0);
  },
);
