import { deepStrictEqual, match, ok, rejects } from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { ClusterProcesses, LONG_SESSIONS } from '../../support/cluster-processes.ts';
import { command } from '../../support/command.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { kcat } from './kcat.ts';
import { nodeProgram } from './node-clients.ts';
import { readByKafkajs } from './read-by-kafkajs.ts';

const TIMES = [1_500_000_000_000, 1_400_000_000_000, 1_600_000_000_000];

async function prepare() {
  const packages = (await nodeProgram('kafkajs')).env!['CLIENT_PACKAGES']!;
  const { env = {} } = await kcat.prepare();
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await ClusterProcesses.started([1], ...LONG_SESSIONS));
  const { address, kafkaAddress } = cluster.node(1);
  const lines = TIMES.map((timestamp, value) => JSON.stringify({ key: 'k', value, timestamp }));
  const imported = await command(
    ['events', 'import', 'old', '--brokers', address],
    lines.join('\n'),
  );
  ok(imported.code === 0, imported.stderr);
  const shape = ['--partitions', '2', '--config', 'allowed.writes=appends'];
  await cluster.ask(1, 'events', 'copy', 'old', 'new', ...shape);
  const runKcat = (args: readonly string[], input = '') =>
    execute(env['KCAT']!, ['-b', kafkaAddress, '-t', 'new', ...args], { env, input });
  const member = ['-b', kafkaAddress, '-e', '-q', '-X', 'auto.offset.reset=earliest', '-G'];
  const readAsGroup = (group: string, ...topics: string[]) =>
    execute(env['KCAT']!, [...member, group, ...topics], { env });
  const owned = stack.move();
  return {
    cluster,
    packages,
    runKcat,
    readAsGroup,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** The offsets of a copied store begin high, and one of these partitions has nothing but that gap. */
export const copiedStoreSuite: Suite<Awaited<ReturnType<typeof prepare>>> = {
  name: 'copied event store',
  prepare,
  checks: {
    'kafkajs reads it from the beginning': async (prepared) => {
      const records = await readByKafkajs<number>(prepared, 'new', TIMES.length);
      deepStrictEqual(
        records.map(({ offset, value }) => [offset, value]),
        TIMES.map((_, at) => [2e9 + at, at]),
      );
    },
    'librdkafka reads each time, and finds the end of each partition': async ({ runKcat }) => {
      const printed = await runKcat(['-C', '-e', '-q', '-o', 'beginning', '-f', '%o %T\n']);
      deepStrictEqual(printed, TIMES.map((time, at) => `${2e9 + at} ${time}\n`).join(''));
    },
    'a librdkafka group continues after the copied events, or is refused': async (prepared) => {
      const { cluster, readAsGroup } = prepared;
      const append = (store: string, event: string) =>
        cluster.ask(1, 'events', 'append', store, 'k', event, '--expected', 'any');
      await cluster.ask(1, 'events', 'create', 'a');
      await append('a', '1');
      deepStrictEqual(await readAsGroup('behind', 'a'), '1\n');
      await append('a', '2');
      deepStrictEqual(await readAsGroup('finished', 'a'), '1\n2\n');
      await cluster.ask(1, 'events', 'copy', 'a', 'b', '--partitions', '2');
      await append('b', '3');
      deepStrictEqual(await readAsGroup('finished', 'b'), '3\n');
      await rejects(readAsGroup('behind', 'b'), /Policy violation/);
      deepStrictEqual((await readAsGroup('behind', 'a', 'b')).split('\n').sort(), ['', '2', '3']);
    },
    'a librdkafka group on both stores waits for the end of the copy': async (prepared) => {
      const { cluster, readAsGroup } = prepared;
      await cluster.ask(1, 'events', 'create', 'c');
      await cluster.ask(1, 'events', 'append', 'c', 'k', '1', '--expected', 'any');
      deepStrictEqual(await readAsGroup('early', 'c'), '1\n');
      await cluster.ask(1, 'events', 'append', 'c', 'k', '2', '--expected', 'any');
      await cluster.ask(1, 'events', 'copy', 'c', 'd', '--keep-open');
      const read = readAsGroup('early', 'c', 'd');
      await Promise.race([read, setTimeout(8_000)]);
      await cluster.ask(1, 'events', 'copy', 'c', 'd');
      deepStrictEqual(await read, '2\n');
    },
    'a Kafka producer is refused with allowed.writes=appends': async ({ runKcat }) => {
      const produce = ['-P', '-k', 'k', '-X', 'partitioner=murmur2_random'];
      await rejects(runKcat(produce, '1\n'), (error) => {
        match(`${error}`, /Policy violation/);
        return true;
      });
    },
  },
};
