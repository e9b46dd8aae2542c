import { deepStrictEqual, doesNotMatch, notStrictEqual, strictEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../../support/cluster-processes.ts';
import { KafkaCaller } from '../../../support/kafka-caller.ts';
import { KafkaFetcher } from '../../../support/kafka-fetcher.ts';
import { logIn, PASSWORD } from '../../../support/kafka-rights.ts';
import { freePort } from '../../../support/ports.ts';
import { LineOutput, metric } from '../../../support/processes.ts';
import { installOnce, textOf } from '../../cache.ts';
import type { Suite } from '../../check.ts';
import { execute } from '../../command.ts';
import type { Program } from '../client.ts';
import { JVM_FLAGS, javaClassPath } from '../disk/java-programs.ts';
import { confluentKafka } from '../python-clients.ts';

const here = import.meta.dirname;
/** One reader fills the cache of a broker. */
const PARTITIONS = [0, 1, 2, 3];

/** Each takes a server and a topic, and prints `value …` and `error …` until it is killed. */
export const READERS: Record<string, () => Promise<Program>> = {
  async Java() {
    const classPath = javaClassPath(join(here, 'java/')).join(delimiter);
    return { file: 'java', args: [...JVM_FLAGS, '-cp', classPath, 'Tail'] };
  },
  async 'franz-go'() {
    const cwd = join(here, 'franz-go/tail');
    const sources = textOf(cwd, '.go') + textOf(join(cwd, '..'), '.mod');
    const built = await installOnce('franz-go-tail', sources, async (to) => {
      await execute('go', ['build', '-buildvcs=false', '-o', join(to, 'tail'), '.'], { cwd });
    });
    return { file: join(built, 'tail'), args: [] };
  },
  librdkafka: async () => ({ ...(await confluentKafka.prepare()), args: [join(here, 'tail.py')] }),
};

/** One for each reader, as a killed reader leaves its sessions in the cache. */
async function startCluster() {
  await using stack = new AsyncDisposableStack();
  const limit = `max.incremental.fetch.session.cache.partitions=${PARTITIONS.length}`;
  const cluster = stack.use(
    await ClusterProcesses.prepared([1, 2], '--set', limit, ...LONG_SESSIONS),
  );
  const sasl = new Map<number, string>();
  for (const [id, node] of cluster.nodes) {
    sasl.set(id, `127.0.0.1:${await freePort()}`);
    node.kafkaAddress = `PLAINTEXT://${node.kafkaAddress},SASL_PLAINTEXT://${sasl.get(id)}`;
  }
  await cluster.start(1, 2);
  await using anonymous = await cluster.connect();
  await anonymous.admin().createUser('rival', PASSWORD);
  await anonymous.admin().alterBrokerConfigs({ set: { 'access.mode': 'audit' } });
  await anonymous.admin().grant(['rival', 'ANONYMOUS'].map((user) => ({ user, admin: true })));
  const brokers = [cluster.node(1).address];
  const client = stack.use(
    await connect({ brokers, auth: { username: 'rival', password: PASSWORD } }),
  );
  await client.admin().alterBrokerConfigs({ set: { 'access.mode': 'enforce' } });
  const owned = stack.move();
  return { cluster, client, sasl, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** A smaller user opens a session in the full cache, and closes it. */
async function evict(server: string, topic: string): Promise<void> {
  const caller = new KafkaCaller(server);
  try {
    const rival = new KafkaFetcher(caller.ask.bind(caller));
    await logIn(rival.ask, 'rival');
    await rival.fetch([{ topic, partition: 0 }]);
    notStrictEqual(rival.sessionId, 0);
    await rival.fetch([], { sessionEpoch: -1 });
  } finally {
    caller.close();
  }
}

async function readThrough(topic: string): Promise<void> {
  const { file, args, env } = await READERS[topic]!();
  await using started = await startCluster();
  const { cluster, client, sasl } = started;
  const admin = client.admin();
  const producer = client.producer({ value: 'string' });
  const sent: string[] = [];
  const write = async (): Promise<void> => {
    for (const partition of PARTITIONS) {
      const value = `${partition}:${sent.length}`;
      await producer.send({ topic, partition, value });
      sent.push(value);
    }
  };
  const moveTo = async (id: number): Promise<void> => {
    await admin.reassignPartitions({
      partitions: PARTITIONS.map((partition) => ({ topic, partition, replicaIds: [id] })),
    });
    await until(`node ${id} leads`, async () => {
      await write();
      return (await admin.describeTopic(topic)).partitions.every(({ leaderId }) => leaderId === id);
    });
  };
  await admin.createTopic({ name: topic, partitionCount: PARTITIONS.length, replicationFactor: 1 });
  await moveTo(1);
  const child = spawn(file, [...args, cluster.node(1).kafkaAddress, topic], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  using _ = { [Symbol.dispose]: () => void child.kill('SIGKILL') };
  const output = new LineOutput(child.stdout);
  const values = (): string[] => output.text.match(/(?<=^value ).*(?=\n)/gm) ?? [];
  const byPartition = (all: string[]) => Object.groupBy(all, (value) => value[0]!);
  const readsAll = async (when: string): Promise<void> => {
    await write();
    await until(`all is read ${when}`, () => values().length >= sent.length);
    deepStrictEqual(byPartition(values()), byPartition(sent), when);
  };
  // librdkafka asks for no session.
  const cached = topic === 'librdkafka' ? 0 : PARTITIONS.length;
  const hasSession = () =>
    until(
      'the reader has its session',
      async () =>
        (await metric(cluster.node(1), 'varve_kafka_fetch_session_partitions')) === cached,
    );

  await readsAll('at first');
  for (const round of [1, 2]) {
    await hasSession();
    // If franz-go asked while the cache is full, it would never ask for a session again.
    child.kill('SIGSTOP');
    await evict(sasl.get(1)!, topic);
    child.kill('SIGCONT');
    await readsAll(`after eviction ${round}`);
  }
  await hasSession();
  doesNotMatch(output.text, /^error/m);

  const denial = { user: 'ANONYMOUS', operation: 'Read', topic, deny: true } as const;
  await admin.grant(denial);
  await until('the idle reader is refused', () => /^error.*authoriz/im.test(output.text));
  await write();
  await sleep(600);
  strictEqual(values().length, sent.length - PARTITIONS.length);
  await admin.revoke(denial);
  await readsAll('with the right again');

  for (const id of [2, 1]) {
    await moveTo(id);
    await readsAll(`from node ${id}`);
  }
}

export const fetchSessionSuite: Suite<AsyncDisposable> = {
  name: 'fetch sessions',
  prepare: async () => new AsyncDisposableStack(),
  checks: Object.fromEntries(
    Object.keys(READERS).map((reader) => [
      `${reader} reads exactly through evictions, moved leaders and a revoked right`,
      () => readThrough(reader),
    ]),
  ),
};
