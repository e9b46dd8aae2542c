import { expect, test } from 'vitest';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';

test('a move is shown while its new replica copies records at the rate that is set', async () => {
  const rate = ['--set', 'leader.replication.throttled.rate=100KiB'];
  await using cluster = await ClusterProcesses.started([1, 2, 3], ...rate);
  await using client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopic({ name: 't', partitionCount: 1, replicationFactor: 2 });
  const producer = client.producer({ value: 'bytes', lingerMs: 0 });
  const value = new Uint8Array(50_000);
  for (let count = 0; count < 20; count++) await producer.send({ topic: 't', value });

  const { leaderId, replicaIds } = (await admin.describeTopic('t')).partitions[0];
  const added = [1, 2, 3].find((id) => !replicaIds.includes(id));
  const target = `${leaderId},${added}`;
  const moved = cluster.try(1, 'partition', 'reassign', 't', '0', target, '--wait');
  const shown = async (...more) => await cluster.ask(1, 'partition', 'describe', 't', ...more);
  let text = '';
  let json = '';
  await until('a part is copied', async () => {
    [text, json] = await Promise.all([shown(), shown('--json')]);
    // They are asked at the same time, and one of them may see the move before the other.
    return /records, [1-9]\d? %/.test(text) && JSON.parse(json)[0].copying.length > 0;
  });
  expect(text).toMatch(new RegExp(`\\+${added} -\\d +${added}: \\d+ of 20 records, \\d+ % +yes\n`));
  expect(JSON.parse(json)[0].copying).toMatchObject([{ nodeId: added, totalRecords: 20 }]);

  expect(await moved).toMatchObject({
    code: 0,
    stdout: `t-0 has moved to ${leaderId}, ${added}\n`,
    stderr: expect.stringMatching(/^t-0 still moves, \d+ records to copy, about \d+ s$/m),
  });
  expect((await shown()).split('\n')[1]).not.toContain('records');
});
