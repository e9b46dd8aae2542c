import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { crc32c } from '../../src/base/codec/crc32c.ts';
import { Errors } from '../../src/base/model/errors.ts';
import { BatchField } from '../../src/core/records/batch-view.ts';
import { splitBatches } from '../../src/core/records/validate-batch.ts';
import { command } from '../support/command.ts';
import { eventually, fetched, importWorld, recordsOf } from '../support/import-world.ts';
import { TemporaryFolder } from '../support/processes.ts';

// What Apache Kafka does, and Varve's own listener does not. The proxy plays it.

const COMPACT = { t: { partitionCount: 1, configs: { 'cleanup.policy': 'compact' } } };
const keysOf = async (client) => (await recordsOf(client)).map(({ key }) => key);

/** Leaves out the batches from an offset on. */
const cutAt = (offset) => (response) => {
  for (const each of fetched(response)) {
    const kept = splitBatches(each.records[0] ?? new Uint8Array(0)).filter(
      ({ baseOffset }) => baseOffset < offset,
    );
    each.records = [Buffer.concat(kept.map(({ bytes }) => bytes))];
  }
};

function playTiered({ proxy }) {
  proxy.edits.DescribeConfigs = ({ results }) => {
    results[0].configs.find(({ name }) => name === 'remote.storage.enable').value = 'true';
  };
  proxy.edits.DescribeLogDirs = ({ results }) => {
    results[0].topics[0].partitions[0].partitionSize = 0;
  };
}

test('a fetch lets the remote store take minutes, and a failed or late read is repeated', async () => {
  const world = await importWorld();
  playTiered(world);
  await world.send('a=1', 'b=2');
  const waits = [];
  world.proxy.edits.Fetch = (response, { maxWaitMs }) => {
    const fault = waits.push(maxWaitMs) % 3;
    if (fault > 0) cutAt(0)(response);
    if (fault === 1) fetched(response)[0].errorCode = Errors.UNKNOWN_SERVER_ERROR.code;
  };
  await world.finish();
  expect(await world.expectEqual()).toHaveLength(2);
  expect(Math.min(...waits)).toBeGreaterThan(60_000);
});

test('the plan estimates the size of a tiered topic', async () => {
  const world = await importWorld();
  await world.send(...Array(20).fill(`k=${crypto.getRandomValues(Buffer.alloc(900)).toHex()}`));
  const plan = async () => JSON.parse((await world.run('t --dry-run --json')).stdout).plan;
  const [{ bytes }] = (await plan()).topics;
  playTiered(world);
  world.proxy.edits.Fetch = cutAt(2);
  expect(await plan()).toMatchObject({
    topics: [{ bytes, isTiered: true }],
    disks: { neededBytes: bytes },
  });
});

test('a compacted log that ends in a gap is copied up to its end', async () => {
  const world = await importWorld(COMPACT);
  await world.send('a=1', 'b=2', 'c', 'd');
  world.proxy.edits.Fetch = cutAt(2);
  expect((await world.finish()).stdout).toContain('its partitions end at 4');
  expect(await keysOf(world.client)).toEqual(['a', 'b']);
});

test.each([
  ['a topic that is not compacted', undefined, () => {}],
  [
    'a throttled response',
    COMPACT,
    (response, { minBytes }) => (response.throttleTimeMs = minBytes),
  ],
  ['a leader that lags', COMPACT, (response) => (fetched(response)[0].lastStableOffset = 1)],
])('no gap is assumed for %s', async (_, topics, change) => {
  const world = await importWorld(topics);
  await world.send('a=1', 'b=2');
  let count = 0;
  world.proxy.edits.Fetch = (response, request) => {
    cutAt(1)(response);
    change(response, request);
    count++;
  };
  const finished = world.finish();
  await eventually(() => count).toBeGreaterThan(5);
  delete world.proxy.edits.Fetch;
  await finished;
  expect(await keysOf(world.client)).toEqual(['a', 'b']);
});

test.each(['baseTimestamp', 'maxTimestamp'])(
  'a %s in nanoseconds is named with its place, and the remedy works',
  async (field) => {
    const world = await importWorld();
    await world.send('a=1', 'b=2', 'c=3');
    world.proxy.edits.Fetch = (response) => {
      for (const { bytes, baseOffset } of splitBatches(fetched(response)[0].records[0])) {
        if (baseOffset !== 1) continue;
        const view = new DataView(bytes.buffer, bytes.byteOffset);
        view.setBigInt64(BatchField[field], BigInt(Date.now()) * 1_000_000n);
        view.setUint32(BatchField.crc, crc32c(bytes.subarray(BatchField.attributes)));
      }
    };
    expect(await world.run('t')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/offset 1 of t-0 .*nanoseconds.*before offset 2 /),
    });
    await world.kafka.admin().deleteRecords([{ topic: 't', partition: 0, beforeOffset: 2 }]);
    await world.finish();
    expect(await keysOf(world.client)).toEqual(['c']);
  },
);

test('nanoseconds that the append time hides are no obstacle', async () => {
  const world = await importWorld();
  await world.send('a=1', 'b=2');
  world.proxy.edits.Fetch = (response) => {
    for (const batch of splitBatches(fetched(response)[0].records[0])) {
      const view = new DataView(batch.bytes.buffer, batch.bytes.byteOffset);
      view.setBigInt64(BatchField.baseTimestamp, BigInt(Date.now()) * 1_000_000n);
      batch.setLogAppendTime(batch.maxTimestamp);
    }
  };
  await world.finish();
  expect(await keysOf(world.client)).toEqual(['a', 'b']);
});

test('ACLs that Varve would refuse are named in words, and the others can be applied', async () => {
  using folder = new TemporaryFolder();
  const world = await importWorld({});
  await world.client.admin().alterBrokerConfigs({ set: { 'access.mode': 'audit' } });
  const allow = (resourceType, operation, host = '*') => ({
    resourceType,
    resourceName: 'x',
    patternType: 3,
    acls: [{ principal: 'User:a', host, operation, permissionType: 3 }],
  });
  world.proxy.edits.DescribeAcls = (response) => {
    const resources = [allow(2, 3), allow(2, 4, 'app.example.com'), allow(7, 13), allow(5, 15)];
    Object.assign(response, { errorCode: 0, resources });
  };
  const { stdout, stderr } = await command([
    'kafka',
    'acls',
    '--bootstrap-server',
    world.proxy.address,
  ]);
  expect(stderr.trim().split('\n')).toEqual([
    expect.stringMatching(/Write on topic "x" from app.example.com: .*must be an IP address/),
    expect.stringContaining('CreateTokens on user "x"'),
    expect.stringContaining('TwoPhaseCommit on transactional id "x"'),
  ]);
  writeFileSync(`${folder.path}/acls.yaml`, stdout);
  await command(['apply', `${folder.path}/acls.yaml`, '--brokers', world.target.address]);
  expect(await world.client.admin().listAcls()).toMatchObject([{ operation: 'Read' }]);
});
