import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { partitionForKey } from '../../src/base/codec/murmur2.ts';
import { COPY_INCOMPLETE } from '../../src/base/model/cutover.ts';
import { type Client, connect } from '../../src/client/main.ts';
import { copiedBatch } from '../../src/tools/operations/stores/copied-batch.ts';
import { createTarget } from '../../src/tools/operations/stores/filling.ts';
import { EVENTS_OF_A_KEY } from '../event-scenarios.ts';
import { timedPart } from '../load/clock.ts';
import { keyName } from '../load/keys.ts';
import { readCpuSeconds } from '../run/cpu-watch.ts';
import { residentBytes } from '../run/resident.ts';
import { type ClusterNodes, ENTRY } from './nodes.ts';

const VALUE = Buffer.from(JSON.stringify({ type: 'Paid', note: 'x'.repeat(75) }));
const OLD_PARTITIONS = 2;
const NEW_PARTITIONS = 4;
const AT_ONCE = 10_000;
/** It is no slower with a small index, so this favours the producer. */
const MAX_PRODUCED = 1_000_000;

/** Copies, exports and imports a store, beside a plain producer that writes the same events. */
export async function runStoreCopies(
  nodes: ClusterNodes,
  folder: string,
  sizes: readonly number[],
): Promise<number> {
  await using client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
  const file = join(folder, 'events.jsonl');
  const shape = `--partitions ${NEW_PARTITIONS}`;
  const purge = (name: string) => client.admin().deleteTopic(name, { purge: true });
  for (const count of sizes) {
    const [plain, old, copy, imported] = ['plain', 'old', 'copy', 'imported'].map(
      (name) => `${name}-${count}`,
    ) as [string, string, string, string];
    await fill(client, old, count);
    const usedCpu = (): number => readCpuSeconds(process.pid, nodes.pid(1));
    const before = usedCpu();
    const sent = Math.min(count, MAX_PRODUCED);
    const rate = sent / (await produce(client, plain, sent));
    const cpu = ((usedCpu() - before) * count) / sent;
    await purge(plain);
    console.log(
      `${count} events; a plain producer: ${rate.toFixed(0)}/s, ${((cpu / count) * 1e6).toFixed(1)} µs of CPU an event with the node`,
    );
    const measure = async (line: string, output?: string): Promise<void> => {
      const before = readCpuSeconds(nodes.pid(1));
      const { seconds, peakBytes, cpuSeconds } = await command(
        `${line} --brokers ${nodes.address(1)}`,
        output,
      );
      const used = cpuSeconds + readCpuSeconds(nodes.pid(1)) - before;
      console.log(
        `  ${line.split(' ')[0]}: ${(count / seconds).toFixed(0)}/s, ${(count / seconds / rate).toFixed(2)} of the producer (${(cpu / used).toFixed(2)} by CPU time), at most ${(peakBytes / 1e6).toFixed(0)} MB`,
      );
    };
    await measure(`copy ${old} ${copy} ${shape}`);
    await purge(copy);
    await measure(`export ${old}`, file);
    await purge(old);
    await measure(`import ${imported} ${shape} --count ${count} --file ${file}`);
    await purge(imported);
    rmSync(file);
  }
  return 0;
}

/** The seconds that the client's producer takes, with two groups of records under way. */
async function produce(client: Client, topic: string, count: number): Promise<number> {
  await client.admin().createEventStore(topic, {
    partitionCount: NEW_PARTITIONS,
    configs: { 'allowed.writes': 'all' },
  });
  await using producer = client.producer({ key: 'string' });
  const end = timedPart();
  let before: Promise<unknown> = Promise.resolve();
  for (let from = 0; from < count; from += AT_ONCE) {
    const send = (_: unknown, at: number) =>
      producer.send({
        topic,
        key: keyOf(from + at, count),
        value: VALUE,
        headers: { 'varve-id': randomUUID() },
      });
    const sent = Promise.all(Array.from({ length: AT_ONCE }, send));
    await before;
    before = sent;
  }
  await before;
  return end().seconds;
}

const keyOf = (index: number, count: number): string => keyName(index % (count / EVENTS_OF_A_KEY));

/** Each event gets an id and a batch of its own, as from `append`, which would take much longer. */
async function fill(client: Client, name: string, count: number): Promise<void> {
  const deps = { client, signal: new AbortController().signal, warn: console.error };
  const store = await createTarget(deps, { name, partitionCount: OLD_PARTITIONS }, 'bench');
  const ends = (await store.ends()).map(({ endOffset }) => endOffset);
  for (let from = 0; from < count; from += AT_ONCE) {
    const batches = ends.map((): Uint8Array[] => []);
    for (let offset = from; offset < from + AT_ONCE; offset++) {
      const key = Buffer.from(keyOf(offset, count));
      const headers = [{ key: 'varve-id', value: Buffer.from(randomUUID()) }];
      const event = { key, value: VALUE, headers, timestampMs: Date.now(), offset };
      batches[partitionForKey(key, OLD_PARTITIONS)]!.push(copiedBatch(0, [event]).bytes);
    }
    const write = async (some: Uint8Array[], at: number): Promise<void> => {
      const request = { source: 'bench', endOffset: ends[at]!, firstOffset: 0 };
      ends[at] = (await store.fill(at, { ...request, batches: Buffer.concat(some) })).endOffset;
    };
    await Promise.all(batches.map(write));
  }
  await store.alter({ unset: [COPY_INCOMPLETE] });
  await store.ends();
}

/** Runs `varve events …` as a process. The time includes its start. */
async function command(line: string, output?: string) {
  const stdout = output === undefined ? 'ignore' : openSync(output, 'w');
  const end = timedPart();
  const child = spawn(process.execPath, [ENTRY, 'events', ...line.split(' ')], {
    stdio: ['ignore', stdout, 'pipe'],
  });
  let errors = '';
  child.stderr!.on('data', (text) => {
    errors += text;
  });
  let peakBytes = 0;
  let cpuSeconds = 0;
  const watch = setInterval(() => {
    try {
      peakBytes = Math.max(peakBytes, residentBytes(child.pid!));
      cpuSeconds = readCpuSeconds(child.pid!);
    } catch {
      // It has just ended.
    }
  }, 50);
  const [code] = await once(child, 'close');
  clearInterval(watch);
  if (stdout !== 'ignore') closeSync(stdout);
  if (code !== 0) throw new Error(`varve events ${line} ended with ${code}: ${errors}`);
  return { seconds: end().seconds, peakBytes, cpuSeconds };
}
