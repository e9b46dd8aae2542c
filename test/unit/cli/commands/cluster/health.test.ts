import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/base/model/features.ts';
import { varveAtBroker } from '../../at-broker.ts';

const { run } = await varveAtBroker();

test('a cluster that lacks nothing is told so', async () => {
  await run(['topic', 'create', 't', '--partitions', '2']);
  expect(await run(['cluster', 'health'])).toEqual({
    code: 0,
    stdout: 'all is well with 2 partitions\n',
    stderr: '',
  });
  expect(JSON.parse((await run(['cluster', 'health', '--json'])).stdout)).toEqual({
    healthy: true,
    problems: [],
    controllerId: 1,
    partitionCount: 2,
    offlineCount: 0,
    belowMinimumCount: 0,
    underReplicatedCount: 0,
    partitions: [],
    queues: [],
    oldestTransaction: null,
    warnings: [],
    metadataVersion: NEWEST_LEVEL,
    nodes: [{ nodeId: 1, version: expect.any(String), maxLevel: NEWEST_LEVEL }],
    stale: false,
    silentBrokers: [],
    blockedCount: 0,
    fewCopies: [],
  });
});

test('a queue with an obstacle is named, and fails nothing', async () => {
  for (const name of ['sound', 'stuck']) {
    await run(['queue', 'create', name, '--topic', 't']);
    await run(['queue', 'describe', name]);
  }
  await run(['topic', 'delete', 'stuck.dead-letters']);
  const { code, stdout, stderr } = await run(['cluster', 'health', '--json']);
  expect(code).toBe(0);
  expect((await run(['cluster', 'health'])).stdout).toMatch(
    /^\d+ partitions in sync, with 1 warning\n$/,
  );
  expect(stderr).toMatch(/^warning: queue stuck is held up: .*stuck\.dead-letters.*\n$/);
  expect(JSON.parse(stdout).queues).toEqual([
    { name: 'stuck', heldTopics: [], obstacles: [expect.any(String)] },
  ]);
});
