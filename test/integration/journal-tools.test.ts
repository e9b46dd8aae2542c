import {
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { expect, test } from 'vitest';
import { NodeFiles } from '../../src/base/env/node-files.ts';
import { connect } from '../../src/client/main.ts';
import { readCheckpoints } from '../../src/core/log/write/checkpoint-file.ts';
import { until } from '../support/cluster-processes.ts';
import { command } from '../support/command.ts';
import { BrokerProcess, TemporaryFolder } from '../support/processes.ts';

test('the log tools read what only the journal of a killed node has, and verify finds damage in it', async () => {
  using folder = new TemporaryFolder();
  const data = `${folder.path}/data`;
  await using node = new BrokerProcess(data);
  await node.start();
  await using client = await connect({ brokers: [node.address] });
  await client.admin().createTopic({ name: 't', partitionCount: 1 });
  const producer = client.producer({ value: 'string' });
  let sent = 0;
  // Damage counts as such only below a checkpoint.
  await until('a checkpoint covers the journal', async () => {
    await producer.send({ topic: 't', value: `v${sent++}` });
    return (await readCheckpoints(new NodeFiles(), data)).journal.position > 200;
  });
  await node.kill();

  // As after a power cut: the segment ends inside its second batch, which was not fsynced.
  const segment = `${data}/t-0/${'0'.repeat(20)}.log`;
  truncateSync(segment, 12 + readFileSync(segment).readInt32BE(8) + 20);
  const dump = await command(['log', 'dump', '--records', `${data}/t-0`]);
  expect(dump).toMatchObject({ code: 0, stderr: '' });
  expect(dump.stdout.match(/(?<="value":")v\d+/g)).toEqual(
    Array.from({ length: sent }, (_, n) => `v${n}`),
  );
  // A link to the folder, and a link in its place.
  const valuesIn = async (path: string) =>
    (await command(['log', 'dump', '--records', path])).stdout.match(/"value":"v/g);
  symlinkSync(`${data}/t-0`, `${folder.path}/link`, 'junction');
  expect(await valuesIn(`${folder.path}/link`)).toHaveLength(sent);
  renameSync(`${data}/t-0`, `${folder.path}/moved`);
  symlinkSync(`${folder.path}/moved`, `${data}/t-0`, 'junction');
  expect(await valuesIn(`${data}/t-0`)).toHaveLength(sent);
  expect(await command(['log', 'verify', data])).toMatchObject({ code: 0, stderr: '' });
  const journal = `${data}/${readdirSync(data).find((name) => name.startsWith('commit-journal'))}`;
  const bytes = readFileSync(journal);
  writeFileSync(journal, Buffer.concat([bytes, Buffer.from('torn')]));
  expect(await command(['log', 'verify', data])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`torn or damaged in ${journal} at byte`),
  });
  bytes[100] ^= 1;
  writeFileSync(journal, bytes);
  const { code, stdout } = await command(['log', 'verify', data]);
  expect(code).toBe(1);
  expect(stdout).toMatch(
    /commit-journal.\d+ is damaged: .* write commit-journal.\d+ into a file cut-tails/,
  );
  const { stderr } = await command(['log', 'dump', `${data}/t-0`]);
  expect(stderr).toContain('warning: the newest records may be missing');
  rmSync(journal);
  expect(await command(['log', 'verify', data])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`${journal} is missing`),
  });
});
