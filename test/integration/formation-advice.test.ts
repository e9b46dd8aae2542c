import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { valuesOf } from '../support/every-feature.ts';
import { expectRefusal } from '../support/expect-refusal.ts';

// An operator makes the usual mistakes while setting up a cluster, and does what each message says.

test('the advice for each mistake leads to a healthy cluster', async () => {
  await using cluster = await ClusterProcesses.prepared([1, 2, 3], ...LONG_SESSIONS);
  const others = Promise.allSettled([1, 2].map((id) => cluster.node(id).start()));
  const { voters } = cluster;
  const folder = cluster.dataDir(3);

  mkdirSync(folder);
  writeFileSync(`${folder}/notes.txt`, '');
  await expectRefusal(cluster.node(3), /holds notes.txt.*give an empty folder/);
  expect(readdirSync(folder)).toContain('notes.txt');
  rmSync(folder, { recursive: true });

  await until('node 2 waits', () => /voters/.test(cluster.node(2).log));
  cpSync(`${cluster.dataDir(2)}/identity.json`, `${folder}/identity.json`);
  await expectRefusal(cluster.node(3), /belongs to node 2.*a new node needs an empty folder/);
  rmSync(folder, { recursive: true });

  cluster.voters = voters.replace(/2@[^,]*,/, '');
  await expectRefusal(await cluster.add(3), /was given the voters.*give all the same/);
  cluster.voters = voters;
  await cluster.add(3, ...LONG_SESSIONS);
  await cluster.start(3);
  expect(await others).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }]);

  await using client = await cluster.connect();
  await client.admin().createTopic({ name: 't', partitionCount: 1 });
  await client.producer({ value: 'string' }).send({ topic: 't', value: 'kept' });

  await expectRefusal(await cluster.add(4, '--node-id', '3'), /id of its own/);
  expect(await cluster.try(1, 'broker', 'replace', '3')).toMatchObject({ code: 4 });
  rmSync(cluster.dataDir(4), { recursive: true });
  await cluster.add(4, ...LONG_SESSIONS);
  await cluster.start(4);

  await expect.poll(async () => (await client.admin().checkHealth()).problems).toEqual([]);
  expect(await valuesOf(client, 't')).toEqual(['kept']);
});
