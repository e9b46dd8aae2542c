import { deepStrictEqual, doesNotMatch, match, ok, rejects, strictEqual } from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { until } from '../../../support/cluster-processes.ts';
import { execute } from '../../command.ts';
import { transcript } from '../cluster/kafka-tool.ts';
import { JVM_FLAGS } from '../disk/java-programs.ts';
import { GroupProgram } from '../groups/group-program.ts';
import { confluentKafka } from '../python-clients.ts';
import { CommittedReader, kafkaClassPath, numbers, TransactionScene } from './scene.ts';

/** A producer whose topic and transactional id have one name. */
async function producerAt(server: string, name: string): Promise<GroupProgram> {
  return new GroupProgram(await confluentKafka.prepare(), {
    server,
    groupId: name,
    topic: name,
    sessionTimeoutMs: 0,
  });
}

async function openTransaction(scene: TransactionScene, name: string): Promise<GroupProgram> {
  await scene.createTopics(name);
  const producer = await producerAt(scene.servers, name);
  await producer.ask('begin');
  await producer.ask('send', { partition: 0, value: 'open' });
  return producer;
}

/** Nothing of the transaction is read, and it holds back nothing behind it. */
async function isAborted(scene: TransactionScene, topic: string): Promise<void> {
  await scene.send(topic, ['behind']);
  await using reader = new CommittedReader(scene.servers, topic);
  await reader.hasReadOnce(['behind']);
}

/** What each command of kafka-transactions prints. All must succeed. */
async function tool({ servers }: TransactionScene, ...commands: string[]): Promise<string[]> {
  const finished = await transcript(
    servers,
    commands.map((each) => `kafka-transactions ${each}`),
  );
  for (const { code, output, complaints } of finished) strictEqual(code, 0, output + complaints);
  return finished.map(({ output }) => output);
}

export async function toolShowsAndEnds(scene: TransactionScene): Promise<void> {
  using producer = await openTransaction(scene, 'shown');
  const [listed, described, producers, hanging] = await tool(
    scene,
    'list --transactional-id-pattern sh.*',
    'describe --transactional-id shown',
    'describe-producers --topic shown --partition 0',
    'find-hanging --max-transaction-timeout 0 --topic shown',
    'forceTerminateTransaction --transactionalId shown',
  );
  match(listed!, /^.*\nshown\s+\d\s+\d+\s+Ongoing\s*$/);
  match(described!, /Ongoing\s+60000\s.*shown-0/);
  match(producers!, /\n\d+\s+0\s+-1\s+0\s+\d+\s+0\s*$/);
  // Its coordinator knows it.
  doesNotMatch(hanging!, /shown/);
  await rejects(producer.ask('end', { commits: true }), /fenced/i);
  await isAborted(scene, 'shown');
}

/** The coordinator's log loses its files, as it could lose its end in an unclean election. */
export async function toolAbortsHanging(): Promise<void> {
  await using scene = await TransactionScene.start([1]);
  (await openTransaction(scene, 'hangs')).kill();
  await scene.cluster.stop();
  for (const file of coordinatorFiles(scene)) rmSync(file);
  await scene.cluster.start(1);
  // While a coordinator is offline, nobody can tell whether it will end the transaction.
  await scene.client.admin().deleteTopic('__transaction_state', { force: true });
  const [hanging] = await tool(
    scene,
    'find-hanging --max-transaction-timeout 0 --topic hangs',
    'abort --start-offset 0 --topic hangs --partition 0',
  );
  match(hanging!, /\nhangs\s+0\s/);
  await isAborted(scene, 'hangs');
}

const coordinatorFiles = ({ cluster }: TransactionScene): string[] =>
  readdirSync(cluster.dataDir(1), { recursive: true, withFileTypes: true })
    .filter((each) => each.isFile() && each.parentPath.includes('__transaction_state'))
    .map(({ parentPath, name }) => join(parentPath, name));

/** Each broker gets many markers in one call. */
export async function wideCommits(scene: TransactionScene): Promise<void> {
  const [name, values] = ['wide', numbers(60)];
  await scene.client.admin().createTopic({ name, partitionCount: values.length });
  await using reader = new CommittedReader(scene.servers, name);
  using producer = await producerAt(scene.servers, name);
  await producer.ask('begin');
  for (const value of values) await producer.ask('send', { partition: Number(value), value });
  await producer.ask('end', { commits: true });
  await reader.hasReadOnce(values);
}

export async function decoderReads(scene: TransactionScene): Promise<void> {
  using producer = await openTransaction(scene, 'decoded');
  await producer.ask('end', { commits: true });
  const main = ['-cp', kafkaClassPath().join(delimiter), 'org.apache.kafka.tools.DumpLogSegments'];
  let lines: string[] = [];
  await until('the transaction is complete', async () => {
    const files = coordinatorFiles(scene)
      .filter((name) => name.endsWith('.log'))
      .join();
    const told = await execute('java', [
      ...JVM_FLAGS,
      ...main,
      '--transaction-log-decoder',
      '--files',
      files,
    ]);
    doesNotMatch(told, /Error|Unknown/);
    lines = told.split('\n').filter((line) => line.includes('"transactionalId":"decoded"'));
    return lines.length >= 4;
  });
  const states = lines.map((line) => /"transactionStatus":"(\w+)"/.exec(line)?.[1]);
  deepStrictEqual(states, ['Empty', 'Ongoing', 'PrepareCommit', 'CompleteCommit']);
  ok(lines[1]!.includes('"topic":"decoded","partitionIds":[0]'), lines[1]);
}
