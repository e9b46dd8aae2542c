import { mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { copyFile, open } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from '../../src/client/main.ts';
import { BrokerProcess, finished, varveWith } from '../../test/support/processes.ts';
import { Saturation } from '../load/saturation.ts';
import { ValuePool } from '../load/value-pool.ts';
import { evictFromPageCache } from '../run/page-cache.ts';
import { residentBytes } from '../run/resident.ts';
import { ENTRY } from './nodes.ts';

const TOPIC = 'old';
const PARTITIONS = 6;
const RECORD_BYTES = 1024;

/**
 * Backs up one node and restores it, beside a plain copy of its segments. Every source is read from
 * the disk.
 */
export async function runBackup(folder: string, gib: number): Promise<void> {
  const [data, backups] = [join(folder, 'original'), join(folder, 'backups')];
  await using original = await startNode(data);
  await fill(original.address, Math.ceil((gib * 1024 ** 3) / RECORD_BYTES));
  const copies = [await copy(data, join(folder, 'copy'))];
  evictFromPageCache(data);
  const first = await measure(original, 'create', backups);
  const second = await measure(original, 'create', backups);
  copies.push(await copy(data, join(folder, 'copy')));
  await original.stop();
  rmSync(data, { recursive: true });
  await using fresh = await startNode(data);
  evictFromPageCache(backups);
  const restore = await measure(fresh, 'restore', backups);
  copies.push(await copy(data, join(folder, 'copy')));

  const speeds = copies.toSorted((a, b) => a - b);
  console.log(
    `a copy of the segments with fsync: ${speeds.map((each) => (each / 1e6).toFixed(0)).join(', ')} MB/s`,
  );
  for (const [name, { bytes, seconds, peaks }] of Object.entries({ backup: first, restore })) {
    const [command, node] = peaks.map((each) => (each / 2 ** 20).toFixed(0));
    console.log(
      `${name}: ${(bytes / 1e9).toFixed(2)} GB in ${seconds.toFixed(1)} s, ${(bytes / seconds / 1e6).toFixed(0)} MB/s, ${(bytes / seconds / speeds[1]!).toFixed(2)} of the median copy (aim: 0.5); most memory: command ${command} MiB, node ${node} MiB`,
    );
  }
  console.log(
    `a second backup: ${second.bytes} bytes of records in ${second.seconds.toFixed(1)} s`,
  );
}

async function startNode(dataDir: string): Promise<BrokerProcess> {
  const node = new BrokerProcess(dataDir);
  node.program = ENTRY;
  await node.start();
  return node;
}

async function fill(address: string, records: number): Promise<void> {
  await using client = await connect({ brokers: [address] });
  await client.admin().createTopic({ name: TOPIC, partitionCount: PARTITIONS });
  const values = new ValuePool(RECORD_BYTES, 4_096);
  const producer = client.producer();
  let count = 0;
  const send = () =>
    producer.send({ topic: TOPIC, partition: count++ % PARTITIONS, value: values.next() });
  await new Saturation(send, 8_192).runThrough(records);
}

/** The time includes the start of the command. */
async function measure(node: BrokerProcess, verb: string, place: string) {
  const fromMs = performance.now();
  const child = varveWith({}, ['backup', verb, place, '--brokers', node.address, '--json'], ENTRY);
  const peaks = [0, 0];
  const timer = setInterval(() => {
    try {
      for (const [at, pid] of [child.pid!, node.pid].entries())
        peaks[at] = Math.max(peaks[at]!, residentBytes(pid));
    } catch {
      // The command has just ended.
    }
  }, 50);
  const { code, stdout, stderr } = await finished(child).finally(() => clearInterval(timer));
  if (code !== 0) throw new Error(stderr);
  return {
    bytes: JSON.parse(stdout).copiedBytes as number,
    seconds: (performance.now() - fromMs) / 1000,
    peaks,
  };
}

/** Returns bytes a second. */
async function copy(from: string, to: string): Promise<number> {
  const names = readdirSync(from, { recursive: true, encoding: 'utf8' });
  const files = names.filter((name) => name.startsWith(`${TOPIC}-`) && name.endsWith('.log'));
  evictFromPageCache(from);
  mkdirSync(to);
  const fromMs = performance.now();
  for (const [at, name] of files.entries()) {
    await copyFile(join(from, name), join(to, `${at}`));
    await using file = await open(join(to, `${at}`), 'r+');
    await file.datasync();
  }
  const seconds = (performance.now() - fromMs) / 1000;
  rmSync(to, { recursive: true });
  return files.reduce((sum, name) => sum + statSync(join(from, name)).size, 0) / seconds;
}
