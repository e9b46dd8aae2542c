import { readdirSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { run } from '../support/processes.ts';

test('a cluster that has lost its majority becomes three again, with its records', async () => {
  await using cluster = await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS);
  await using client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopic({ name: 't', partitionCount: 3 });
  const inSync = () =>
    until('all replicas are in sync', async () =>
      (await admin.describeTopic('t')).partitions.every(({ isrIds }) => isrIds.length === 3),
    );
  // One producer lives through all of it, with the id and the leader epochs that it knows.
  const producer = client.producer({ value: 'string' });
  const send = (...values) =>
    Promise.all(values.map((value, partition) => producer.send({ topic: 't', partition, value })));
  await send('a', 'b', 'c');

  const recover = (...flags) => run(['quorum', 'recover', cluster.dataDir(1), ...flags]);
  expect(await recover('--yes')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/in use/),
  });
  await inSync();
  // The others go on without the survivor, so node 3 will return with another history.
  await cluster.node(1).kill();
  await cluster.ask(2, 'topic', 'alter', 't', '--partitions', '4');
  {
    await using late = await cluster.connect(2);
    const other = late.producer({ value: 'string' });
    for (const partition of [0, 3]) await other.send({ topic: 't', partition, value: 'lost' });
  }
  await Promise.all([2, 3].map((id) => cluster.node(id).kill()));
  rmSync(cluster.dataDir(2), { recursive: true });

  expect(await recover()).toMatchObject({
    code: 4,
    stdout: expect.stringMatching(/What may be missing.*partitions: t-0, t-1, t-2\n/s),
  });
  // Clients would follow a clone that was taken for a successor.
  expect(await recover('--yes')).toMatchObject({
    code: 4,
    stderr: expect.stringMatching(/nothing was changed.*--successor.*--clone/),
  });
  expect((await recover('--successor', '--clone', '--yes')).code).toBe(2);
  const [flag] = /--cluster-id=[\w-]+/.exec((await recover('--successor', '--yes')).stdout);
  await cluster.start(1);

  const rejoin = (...flags) => run(['quorum', 'rejoin', cluster.dataDir(3), flag, ...flags]);
  expect((await rejoin()).code).toBe(4);
  await expect(cluster.start(3)).rejects.toThrow('ended before it was ready');
  await cluster.node(3).kill();
  await until('its log says what helps', () => cluster.node(3).log.includes(flag));
  expect((await rejoin('--yes')).code).toBe(0);
  await admin.replaceBroker(2, { force: true });
  await cluster.start(2, 3);
  expect(readdirSync(cluster.dataDir(3))).toContainEqual(expect.stringMatching(/^t-3\..*-stray$/));
  for (const id of [2, 3]) await admin.addVoter(id);
  await send('d', 'e', 'f');
  await inSync();

  await cluster.node(1).kill();
  await send('g', 'h', 'i');
  const all = client.consumer({ topics: ['t'], from: 'earliest', until: 'end', value: 'string' });
  const values = await Array.fromAsync(all, ({ value }) => value);
  expect(values.toSorted().join('')).toBe('abcdefghi');
});
