import { expect, test } from 'vitest';
import { RunningWrites } from '../../../../src/api/gateway/running-writes.ts';
import { memoryOf } from '../../../support/listen-options.ts';
import { gatewayWorld } from './gateway-world.ts';

test('a client id, a user and all callers each have their share, which they get back', async () => {
  const writes = new RunningWrites(memoryOf(6_400 / 3));
  const stored = Promise.withResolvers<void>();
  const running: Promise<unknown>[] = [];
  /** How many writes of this size begin. */
  const fill = (principal, clientId, bytes) => {
    let count = 0;
    for (let i = 0; i < 20; i++) {
      const write = () => {
        count++;
        return stored.promise;
      };
      running.push(writes.run({ principal, clientId }, bytes, write).catch(() => {}));
    }
    return count;
  };
  expect(['a', 'b', 'c', 'd'].map((id) => fill('ann', id, 20))).toEqual([10, 5, 0, 0]);
  expect(['a', 'b', 'c', 'd'].map((id) => fill('User:ANONYMOUS', id, 20))).toEqual([3, 1, 1, 0]);
  stored.reject(new Error('the leader is away'));
  await Promise.all(running);
  expect([fill('eve', 'a', 1_067), fill('eve', 'a', 1_066)]).toEqual([0, 1]);
});

test('programs that have hung up on writes leave a quarter to the others', async () => {
  const writes = new RunningWrites(memoryOf(64_000 / 3));
  const write = (clientId, bytes) =>
    writes.run({ principal: 'User:ANONYMOUS', clientId }, bytes, async () => {});
  const pods = Array.from({ length: 40 }, (_, at) => `pod-${at}`);
  const hangUp = (clientId) => writes.abandoned({ principal: 'User:ANONYMOUS', clientId })(10);
  for (let round = 0; round < 10; round++)
    for (const pod of pods)
      await write(pod, 30).then(
        () => hangUp(pod),
        () => {},
      );
  await expect(write('pod-0', 30)).rejects.toThrow('take their share');
  await write('billing', 1_000);
});

test('writes that wait through a change of leader do not keep out their own appends', async () => {
  const { admin, cluster, begin, run, pass } = await gatewayWorld();
  await run(admin.createEventStore('s'));
  await pass(500);
  const { leaderId, replicaIds } = (await run(admin.describeTopic('s'))).partitions[0];
  const node = replicaIds.find((id) => id !== leaderId);
  await cluster.killNode(leaderId);
  const values = [Buffer.alloc(900_000)];
  const append = (key) =>
    begin('append', {
      node,
      topic: 's',
      expectedVersion: -2,
      id: key,
      key: Buffer.from(key),
      values,
    }).then(
      () => 'stored',
      ({ message }) => message.match(/take their share/)?.[0] ?? message,
    );
  const outcomes = await run(Promise.all(Array.from({ length: 60 }, (_, at) => append(`${at}`))));
  expect(new Set(outcomes)).toEqual(new Set(['stored', 'take their share']));
  expect((await run(admin.describeTopic('s'))).partitions[0].leaderId).toBe(node);
});
