import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { connect } from '../../src/client/main.ts';
import { NodeFiles } from '../../src/env/node-files.ts';
import { readCheckpoints } from '../../src/log/write/checkpoint-file.ts';
import { until } from '../support/cluster-processes.ts';
import { command } from '../support/command.ts';
import { BrokerProcess, TemporaryFolder } from '../support/processes.ts';

test('the log tools warn of the journal of a killed node, and verify finds damage in it', async () => {
  using folder = new TemporaryFolder();
  const data = `${folder.path}/data`;
  await using node = new BrokerProcess(data);
  await node.start();
  await using client = await connect({ brokers: [node.address] });
  await client.admin().createTopic({ name: 't', partitionCount: 1 });
  const producer = client.producer({ value: 'string' });
  // Damage counts as such only below a checkpoint.
  await until('a checkpoint covers the journal', async () => {
    await producer.send({ topic: 't', value: 'v' });
    return (await readCheckpoints(new NodeFiles(), data)).journal.position > 200;
  });
  await node.kill();

  const warning = expect.stringContaining(`warning: ${data} has a commit journal`);
  expect(await command(['log', 'dump', `${data}/t-0`])).toMatchObject({ code: 0, stderr: warning });
  expect(await command(['log', 'verify', data])).toMatchObject({ code: 0, stderr: warning });
  const journal = `${data}/${readdirSync(data).find((name) => name.startsWith('commit-journal'))}`;
  const bytes = readFileSync(journal);
  bytes[100] ^= 1;
  writeFileSync(journal, bytes);
  const { code, stdout } = await command(['log', 'verify', data]);
  expect(code).toBe(1);
  expect(stdout).toMatch(
    /commit-journal.\d+ is damaged: .* write commit-journal.\d+ into a file cut-tails/,
  );
  rmSync(journal);
  expect(await command(['log', 'verify', data])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`${journal} is missing`),
  });
});
