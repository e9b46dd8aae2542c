// What the backup commands cost with a long history. Each step runs in a process of its own.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { connect } from '../../src/client/main.ts';
import { Archive } from '../../src/features/backup/archive.ts';
import { Cluster } from '../../src/features/backup/cluster.ts';
import { backUpContinuously } from '../../src/features/backup/continuous.ts';
import { type BackupDeps, createBackup, leaseDeps } from '../../src/features/backup/create.ts';
import { CHUNK_BYTES, folderOf } from '../../src/features/backup/manifest.ts';
import { Pager } from '../../src/features/backup/pager.ts';
import { pruneBackups } from '../../src/features/backup/prune.ts';
import { keeping } from '../../src/features/backup/prune-rules.ts';
import { restoreBackup } from '../../src/features/backup/restore.ts';
import { Transfer } from '../../src/features/backup/transfer.ts';
import { listBackups } from '../../src/features/backup/upkeep.ts';
import { BrokerProcess, TemporaryFolder } from '../../test/support/processes.ts';
import { chunkAt, SMALL_CHUNKS, SyntheticStore } from './synthetic-store.ts';

const TOPIC = 'long';
const EVERY_MS = 30_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    tb: { type: 'string', default: '100' },
    partitions: { type: 'string', default: '500' },
  },
});
const partitions = Number(values.partitions);
const shape = {
  partitions,
  chunks: Math.ceil((Number(values.tb) * 1e12) / CHUNK_BYTES / partitions),
};
const env = nodeEnv();
const stopper = new AbortController();

async function prepare(deps: BackupDeps): Promise<void> {
  const {
    archive,
    cluster: { client },
  } = deps;
  await client
    .admin()
    .createTopic({ name: TOPIC, partitionCount: partitions, configs: { 'retention.ms': -1 } });
  const empty = await createBackup({
    ...deps,
    archive: new Archive(new SyntheticStore(archive.store.location, { ...shape, chunks: 0 })),
  });
  const topic = empty.topics[0]!;
  const producer = client.producer({ value: 'string' });
  const filled = [];
  for (const [partition, own] of topic.partitions.entries()) {
    const all = Array.from({ length: shape.chunks }, (_, at) => chunkAt(shape, partition, at));
    await producer.sendBatch(all.map(() => ({ topic: TOPIC, partition, value: '' })));
    const paged = all.slice(0, -(SMALL_CHUNKS + archive.paging.minMoved - 1));
    const chunks = await new Pager(archive, folderOf(topic.topicId, partition), env.random).append(
      all,
      paged,
    );
    filled.push({ ...own, chunks, stable: shape.chunks, end: shape.chunks });
  }
  await archive.complete({ ...empty, topics: [{ ...topic, partitions: filled }] });
}

/** Backs up until the check and the thinning that begin after the first backup have ended. */
async function continuous(deps: BackupDeps): Promise<void> {
  const store = deps.archive.store as SyntheticStore;
  const remove = store.remove.bind(store);
  store.remove = (name) => {
    if (name.startsWith('leases/prune')) stopper.abort();
    return remove(name);
  };
  let before = 0;
  await backUpContinuously(deps, EVERY_MS, async ({ timeMs }) => {
    const { writtenBytes } = store.counts;
    console.log(
      `  an idle backup: ${Date.now() - timeMs} ms, ${writtenBytes - before} bytes written, ${peak()}`,
    );
    before = writtenBytes;
  });
}

const STEPS: Record<string, (deps: BackupDeps) => Promise<unknown>> = {
  prepare,
  continuous,
  create: (deps) => createBackup(deps),
  list: async ({ archive }) => {
    const { backups } = await listBackups(archive);
    console.log(
      `  ${backups.length} backups, the last of ${(backups.at(-1)!.bytes / 1e12).toFixed(1)} TB`,
    );
  },
  plan: (deps) => restoreBackup(deps, { topic: TOPIC, as: 'copy', isDryRun: true }),
  prune: (deps) => pruneBackups(leaseDeps(deps), { stays: keeping(1, Date.now()) }),
};

const peak = (): string => `most memory ${Math.round(process.resourceUsage().maxRSS * 1024e-6)} MB`;

async function runStep(step: string, address: string, folder: string): Promise<void> {
  await using client = await connect({ brokers: [address] });
  const store = new SyntheticStore(folder, shape);
  const { warn } = console;
  const cluster = new Cluster(client, env, stopper.signal, warn);
  const beganMs = performance.now();
  await STEPS[step]!({ archive: new Archive(store), cluster, transfer: new Transfer(env), warn });
  const { user, system } = process.cpuUsage();
  const { writtenBytes, reads, listed } = store.counts;
  console.log(
    `${step}: ${((performance.now() - beganMs) / 1e3).toFixed(1)} s, ${((user + system) / 1e6).toFixed(1)} s of CPU, ${peak()}, ${writtenBytes} bytes written, ${reads} files read, ${listed} listed`,
  );
}

async function runAll(): Promise<void> {
  using folder = new TemporaryFolder();
  await using node = new BrokerProcess(`${folder.path}/node`);
  await node.start();
  for (const step of Object.keys(STEPS)) {
    const args = [...process.argv.slice(1), step, node.address, `${folder.path}/backups`];
    const [code] = await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit');
    if (code !== 0) throw new Error(`the step ${step} has failed`);
  }
}

await (positionals.length === 0 ? runAll() : runStep(...(positionals as [string, string, string])));
