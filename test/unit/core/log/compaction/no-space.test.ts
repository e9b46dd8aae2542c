import { expect, test } from 'vitest';
import { clientWorld } from '../../../../support/client-world.ts';
import { upTo } from '../../../../support/queue-world.ts';

const MIB = 1 << 20;

test('a compaction that cannot fit makes no disk refuse records, and costs no deleted topic', async () => {
  const world = await clientWorld({
    nodes: 1,
    settings: {
      'log.disk.free.min.bytes': `${4 * MIB}`,
      'log.cleaner.backoff.ms': '1s',
      'log.cleaner.io.max.bytes.per.second': `${MIB}`,
    },
  });
  const { run, pass, client } = world;
  const admin = client.admin();
  await run(admin.createTopics(['big', 'oops', 'probe'].map((name) => ({ name }))));
  const producer = client.producer({ deliveryTimeoutMs: 2000, compression: 'none' });
  await run(producer.send({ topic: 'oops', value: 'precious' }));
  for (const n of upTo(240))
    await run(producer.send({ topic: 'big', key: `${n}`, value: 'x'.repeat(50000) }));
  await run(admin.deleteTopic('oops'));
  world.cluster.servers.node(1).machine.disk.faults.spaceLeft = 10 * MIB;
  await pass(5000);
  expect(await run(admin.listDeletedTopics())).toHaveLength(1);
  await run(
    admin.alterConfigs([{ name: 'big', set: { 'cleanup.policy': 'compact' } }], { force: true }),
  );
  const failed = [];
  for (const n of upTo(200)) {
    await pass(1000);
    await run(
      producer.send({ topic: 'probe', value: 'x' }).catch((e) => failed.push(`${n}:${e.code}`)),
    );
  }
  expect(failed).toEqual([]);
  expect(await run(admin.listDeletedTopics())).toHaveLength(1);
});
