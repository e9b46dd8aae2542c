import { expect, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';
import { command } from '../support/command.ts';
import { example } from '../support/examples.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { varve } from '../unit/cli/run-varve.ts';

test('the commands of the manual work as they stand there', async () => {
  using folder = new TemporaryFolder();
  /** Returns what the commands print. */
  const enter = async (block: string, address: string): Promise<string> => {
    let printed = '';
    for (const line of block.trim().split('\n')) {
      const args = line.replace(/ *#.*/, '').replace('DRILL:9095', address).split(' ').slice(1);
      const isOffline = /^varve backup (list|verify|prune)/.test(line);
      const brokers = isOffline || args.includes('--brokers') ? [] : ['--brokers', address];
      const placed = args.map((each) => each.replace('/mnt', folder.path));
      const { code, stdout, stderr } = await command([...placed, ...brokers]);
      expect(code, `${line}: ${stderr}`).toBe(0);
      printed += stdout;
    }
    return printed;
  };
  await using original = await startBroker({ topics: { orders: 1 } });
  await command(['produce', 'orders', '--brokers', original.address], 'first\nsecond\n');
  await enter(
    'varve consume orders --group billing --from earliest --max-records 1',
    original.address,
  );
  expect(
    await enter(example('src/manual/operating/backup.md', 'Back up a cluster'), original.address),
  ).toMatch(
    /^backup (\S+) is complete: 1 topic.*\nBACKUP.*\n\1 .*\nall is whole.*\nremoved 0 backups/,
  );
  await enter(
    example('src/manual/operating/restore-topic.md', 'Restore one topic'),
    original.address,
  );
  expect(await enter('varve consume orders-old --until-end', original.address)).toBe(
    'first\nsecond\n',
  );

  await using fresh = await startBroker();
  await enter(example('src/manual/operating/restore.md', 'Restore a cluster'), fresh.address);
  expect(await enter('varve consume orders --group billing --max-records 1', fresh.address)).toBe(
    'second\n',
  );

  await using drill = await startBroker();
  expect(
    await enter(example('src/manual/operating/drill.md', 'Practise a restore'), drill.address),
  ).toMatch(/billing.*first\nsecond\n$/s);
});

test.for([
  ['restore somewhere --as other', 2, '--as and --until need --topic'],
  ['restore somewhere --topic t --until yesterday', 2, 'a time with its zone'],
  ['restore somewhere --topic t --strict', 2, '--strict needs --until'],
  ['restore somewhere --keep-progress', 2, '--keep-progress needs --topic'],
  ['restore somewhere --topic t --no-strict', 2, '--no-strict needs --until'],
  ['restore somewhere --topic t --rewind --keep-progress', 2, 'cannot be used with'],
  ['restore somewhere --promote --follow', 2, 'cannot be used with'],
  ['restore somewhere --follow --topic t', 2, 'cannot be used with'],
  ['create somewhere --every 30', 2, 'from 1s to 1d'],
  ['create somewhere --every 30s --full', 2, 'cannot be used with'],
  ['create no-such-folder/backups', 1, 'no-such-folder does not exist'],
  ['prune somewhere', 2, 'say what stays'],
  ['create somewhere --rate 5MB', 2, 'such as 50MiB'],
  ['list gs://bucket', 2, 'must be a folder or s3://BUCKET/PREFIX'],
  ['list s3:/bucket', 2, 'must be a folder or s3://BUCKET/PREFIX'],
  ['prune somewhere --keep-for 30', 2, 'must have a unit'],
  ['restore somewhere --topic a --topic b', 2, 'give one topic'],
  ['list no-such-folder', 1, 'no-such-folder has no complete backup'],
  ['verify no-such-folder', 1, 'no-such-folder has no complete backup'],
] as const)('backup %s is refused', async ([line, code, text]) => {
  const args = line.split(' ');
  // Without a client, so that a missing check reaches no broker.
  const finished = await varve(['backup', ...args]);
  expect(finished).toMatchObject({ code, stderr: expect.stringContaining(text) });
});
