import { cp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { Compression } from '../../../../src/base/codec/compression.ts';
import { nodeEnv } from '../../../../src/base/env/node-env.ts';
import { nodeId, producerId } from '../../../../src/base/model/ids.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { BatchBuilder } from '../../../../src/core/records/batch-builder.ts';
import { buildTransactionMarker } from '../../../../src/core/records/control-batch.ts';
import { adoptLogs } from '../../../../src/server/storage/adopt-logs.ts';
import { checkCopiedFolder } from '../../../../src/server/storage/copied-folder.ts';
import { startBroker, type TestBroker } from '../../../../src/testing/main.ts';
import { TemporaryFolder } from '../../../support/processes.ts';

const SEGMENT = '00000000000000000000.log';

const adopt = (dataDir: string, deleted?: 'drop' | 'keep') =>
  adoptLogs({ dataDir, nodeId: nodeId(1), deleted }, nodeEnv(), silentLogger);

/** Sends one record with a producer of its own; returns its offset. */
async function send(broker: TestBroker, value: string): Promise<number> {
  await using client = await broker.connect();
  const { offset } = await client
    .producer({ value: 'string' })
    .send({ topic: 't', partition: 0, value });
  return offset;
}

async function read(broker: TestBroker): Promise<string[]> {
  await using client = await broker.connect();
  const from = {
    topics: ['t'],
    from: 'earliest',
    until: 'end',
    value: 'string',
    isolation: 'read_committed',
  } as const;
  const values: string[] = [];
  for await (const { value } of client.consumer(from)) values.push(value!);
  return values;
}

async function makeTopic(dataDir: string, partitionCount = 1): Promise<void> {
  await using broker = await startBroker({ dataDir });
  await using client = await broker.connect();
  await client.admin().createTopic({ name: 't', partitionCount });
}

/** The data directory of a cluster that was started three times, and one where the topic is new. */
async function twoClusters(folder: TemporaryFolder, partitionCount = 1) {
  const [foreign, own] = [`${folder.path}/foreign`, `${folder.path}/own`];
  await makeTopic(foreign);
  for (const value of ['a', 'b', 'c']) {
    await using broker = await startBroker({ dataDir: foreign });
    await send(broker, value);
  }
  await makeTopic(own, partitionCount);
  return { foreign, own };
}

test('a log of another cluster is read, and written on under newer epochs by newer producers', async () => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder);
  await cp(`${foreign}/t-0`, `${own}/t-0`, { recursive: true });
  expect(await adopt(own)).toEqual([{ partition: 't-0', logStartOffset: 0, logEndOffset: 3 }]);
  // The first producer here would have the id of the first one there, and its record be a
  // repetition.
  for (const [at, value] of ['d', 'e'].entries()) {
    await using broker = await startBroker({ dataDir: own });
    expect(await send(broker, value)).toBe(3 + at);
  }
  await using broker = await startBroker({ dataDir: own });
  expect(await read(broker)).toEqual(['a', 'b', 'c', 'd', 'e']);
});

test('a copy without the file that names its topic is adopted, once', async () => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder);
  await cp(`${foreign}/t-0/${SEGMENT}`, `${own}/t-0/${SEGMENT}`);
  expect(await adopt(own)).toMatchObject([{ partition: 't-0', logEndOffset: 3 }]);
  expect(await adopt(own)).toEqual([]);
  await using broker = await startBroker({ dataDir: own });
  expect(await read(broker)).toEqual(['a', 'b', 'c']);
});

test('without it being adopted a node does not start on such a log, and says what to do', async () => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder);
  const broker = await startBroker({ dataDir: own });
  await send(broker, 'own');
  await broker.close();
  const metadata = await readFile(`${own}/t-0/partition.metadata`);
  await rm(`${own}/t-0`, { recursive: true });
  await rm(`${own}/durable-marks`);
  await cp(`${foreign}/t-0`, `${own}/t-0`, { recursive: true });
  await writeFile(`${own}/t-0/partition.metadata`, metadata);
  await expect(startBroker({ dataDir: own })).rejects.toThrow(
    /older than the log of t-0: .* if the log was copied in from another cluster, run varve log adopt/,
  );
  expect(await adopt(own)).toMatchObject([{ partition: 't-0', logEndOffset: 3 }]);
});

const BATCH_BYTES = 69;
const segmentAt = (base) => `${base.padStart(20, '0')}.log`;

/** Each turns the three batches of a log into files. */
test.each([
  ['between two segments', (all) => ({ 0: all, 5: all }), /offset 0 comes where 3 is next/],
  [
    'in the last segment',
    (all) => ({ 0: Buffer.concat([all.subarray(0, BATCH_BYTES), all.subarray(2 * BATCH_BYTES)]) }),
    /offset 2 comes where 1 is next/,
  ],
  ['at its start', (all) => ({ 0: all.subarray(BATCH_BYTES) }), /offset 1 comes where 0 is next/],
  ['before an empty segment', (all) => ({ 0: all, 5: '' }), /empty segment begins at offset 5/],
  [
    'in its names',
    (all) => ({ 0: all.subarray(0, BATCH_BYTES), 2: all.subarray(BATCH_BYTES) }),
    /names of the segments do not fit offset 1/,
  ],
])('a log with a gap %s is refused, and no folder is adopted', async (_, filesOf, problem) => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder, 2);
  for (const name of ['t-0', 't-1'])
    await cp(`${foreign}/t-0`, `${own}/${name}`, { recursive: true });
  for (const [base, bytes] of Object.entries(filesOf(await readFile(`${foreign}/t-0/${SEGMENT}`))))
    await writeFile(`${own}/t-1/${segmentAt(base)}`, bytes);
  const error = await adopt(own).catch(String);
  expect(error).toMatch(/nothing was adopted: .*t-1/);
  expect(error).toMatch(problem);
  for (const name of ['t-0', 't-1']) {
    const metadata = await readFile(`${own}/${name}/partition.metadata`, 'utf8');
    expect(metadata).toBe(await readFile(`${foreign}/t-0/partition.metadata`, 'utf8'));
    await rm(`${own}/${name}`, { recursive: true });
  }
  await using broker = await startBroker({ dataDir: own });
  expect(await send(broker, 'first')).toBe(0);
});

test('damage in another log is reported together with what was adopted', async () => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder, 2);
  {
    await using broker = await startBroker({ dataDir: own });
    await send(broker, 'own');
  }
  await truncate(`${own}/t-0/${SEGMENT}`, 10);
  await cp(`${foreign}/t-0`, `${own}/t-1`, { recursive: true });
  await expect(adopt(own)).rejects.toThrow(/t-0.*; adopted: t-1$/);
});

test.each([
  ['drop', ['c']],
  ['keep', ['a', 'b', 'c']],
] as const)('records that seem deleted in Kafka need a choice: %s', async (deleted, values) => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder);
  await cp(`${foreign}/t-0`, `${own}/t-0`, { recursive: true });
  await writeFile(`${own}/t-0/leader-epoch-checkpoint`, '0\n1\n4 2\n');
  await expect(adopt(own)).rejects.toThrow(/t-0: the records before offset 2 .*--deleted drop/);
  await adopt(own, deleted);
  await using broker = await startBroker({ dataDir: own });
  expect(await read(broker)).toEqual(values);
});

test('a folder without a topic is refused, before anything is written', async () => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder);
  await cp(`${foreign}/t-0`, `${own}/t-1`, { recursive: true });
  await expect(adopt(own)).rejects.toThrow(
    `${own}/t-1 is of no topic that is known; make topic t with at least 2 partitions first`,
  );
  const metadata = await readFile(`${own}/t-1/partition.metadata`, 'utf8');
  expect(metadata).toBe(await readFile(`${foreign}/t-0/partition.metadata`, 'utf8'));
});

test('only the data directory of a node that is stopped can adopt', async () => {
  using folder = new TemporaryFolder();
  await expect(adopt(folder.path)).rejects.toThrow(
    `${folder.path} is not a data directory of a node; give the one that varve start has`,
  );
  const dataDir = `${folder.path}/data`;
  await using _ = await startBroker({ dataDir });
  await expect(adopt(dataDir)).rejects.toThrow(/is in use by another broker/);
});

test.each([
  ['a batch of an old format', 16, 1],
  ['a batch that fails its checksum', 69 + 20, 0xff],
])('%s at the end of a log is refused, not cut off', async (_, at, value) => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder);
  await cp(`${foreign}/t-0`, `${own}/t-0`, { recursive: true });
  const bytes = await readFile(`${own}/t-0/${SEGMENT}`);
  bytes[at] = value === bytes[at] ? 0 : value;
  await writeFile(`${own}/t-0/${SEGMENT}`, bytes);
  await expect(adopt(own)).rejects.toThrow(/nothing was adopted: .*or cut the file there/);
  expect(await readFile(`${own}/t-0/${SEGMENT}`)).toEqual(bytes);
  const metadata = await readFile(`${own}/t-0/partition.metadata`, 'utf8');
  expect(metadata).toBe(await readFile(`${foreign}/t-0/partition.metadata`, 'utf8'));
  await truncate(`${own}/t-0/${SEGMENT}`, at < 61 ? 0 : 69);
  expect(await adopt(own)).toMatchObject([{ logEndOffset: at < 61 ? 0 : 1 }]);
});

test.each([
  ['was stopped', true],
  ['was killed, with records in its journal', false],
])('a log does not take the place of one with records, where its node %s', async (_, isStopped) => {
  using folder = new TemporaryFolder();
  const { foreign, own: live } = await twoClusters(folder);
  const own = `${folder.path}/copy`;
  {
    await using broker = await startBroker({
      dataDir: live,
      settings: { 'log.journal.commit.max.bytes': '128KiB' },
    });
    for (let i = 0; i < 5; i++) await send(broker, 'own');
    // As a crash would leave it.
    if (!isStopped) await cp(live, own, { recursive: true });
  }
  if (isStopped) await cp(live, own, { recursive: true });
  expect((await readdir(own)).some((name) => name.startsWith('commit-journal'))).toBe(!isStopped);
  await rm(`${own}/t-0`, { recursive: true });
  await cp(`${foreign}/t-0`, `${own}/t-0`, { recursive: true });
  await expect(adopt(own)).rejects.toThrow(
    /t-0 takes the place of a log that has had records here/,
  );
  const copied = await readFile(`${own}/t-0/${SEGMENT}`);
  expect(copied).toEqual(await readFile(`${foreign}/t-0/${SEGMENT}`));
});

test.each([
  ['aborted', 'abort', null],
  ['not finished', null, /a transaction of producer 5 is not finished/],
  ['committed', 'commit', null],
] as const)('records of a transaction that is %s', async (_, type, refusal) => {
  using folder = new TemporaryFolder();
  const { foreign, own } = await twoClusters(folder);
  await cp(`${foreign}/t-0`, `${own}/t-0`, { recursive: true });
  const producer = { id: producerId(5), epoch: 0 };
  const builder = new BatchBuilder({
    compression: Compression.none,
    producer: { ...producer, baseSequence: 0 },
    isTransactional: true,
  });
  builder.append({ key: null, value: null, timestampMs: 1 });
  const marker = { producerId: producer.id, producerEpoch: 0, coordinatorEpoch: 0, timestampMs: 1 };
  const batches = [
    builder.build(),
    ...(type === null ? [] : [buildTransactionMarker({ ...marker, type })]),
  ].map((bytes, at) => {
    const batch = Buffer.from(bytes);
    batch.writeBigInt64BE(BigInt(at));
    return batch;
  });
  await writeFile(`${own}/t-0/${SEGMENT}`, Buffer.concat(batches));
  if (refusal !== null) return await expect(adopt(own)).rejects.toThrow(refusal);
  expect(await adopt(own)).toMatchObject([{ logEndOffset: 2 }]);
  await expect(
    checkCopiedFolder(`${own}/t-0`, nodeEnv().files, false).then(() => 'commit', String),
  ).resolves.toContain(type);
  await using broker = await startBroker({ dataDir: own });
  await send(broker, 'own');
  expect(await read(broker)).toEqual(type === 'commit' ? [null, 'own'] : ['own']);
});
