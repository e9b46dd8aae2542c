import { deepStrictEqual, doesNotMatch, match, strictEqual } from 'node:assert/strict';
import { until } from '../../../support/cluster-processes.ts';
import type { Suite } from '../../check.ts';
import type { Client } from '../client.ts';
import { CLIENTS } from '../clients.ts';
import { coordinatorOf } from '../coordinators.ts';
import type { GroupProgram } from '../groups/group-program.ts';
import { GroupScene, type Membership, PARTITIONS } from '../groups/group-scene.ts';
import { javaClients, javaTools } from '../java-clients.ts';
import { kafkajs } from '../node-clients.ts';
import { confluentKafka } from '../python-clients.ts';
import type { Prepared } from './cluster-suite.ts';

/** A group whose members are clients of a kind, at all nodes; its topic has the same name. */
export async function sceneOf(
  { cluster, client }: Pick<Prepared, 'cluster' | 'client'>,
  { prepare }: Client,
  groupId: string,
): Promise<GroupScene> {
  const program = await prepare();
  await client.admin().createTopic({
    name: groupId,
    partitionCount: PARTITIONS.length,
    replicationFactor: cluster.nodes.size,
  });
  const server = [...cluster.nodes.values()].map(({ kafkaAddress }) => kafkaAddress).join(',');
  const job = { server, groupId, topic: groupId, sessionTimeoutMs: 10_000 };
  const producer = client.producer({ value: 'string' });
  const scene = new GroupScene(program, job, async (topic, partitionCount, from, count) => {
    const records = Array.from({ length: partitionCount * count }, (_, at) => ({
      topic,
      partition: at % partitionCount,
      value: `record ${from + Math.floor(at / partitionCount)}`,
    }));
    await producer.sendBatch(records);
  });
  await scene.produce();
  return scene;
}

/** The offsets that the coordinator has for a group. Some clients cannot ask for them. */
async function offsetsOf({ client }: Prepared, groupId: string): Promise<number[]> {
  const { partitions } = await client.admin().describeGroup(groupId);
  return partitions.map(({ offset }) => offset);
}

/**
 * Lets members commit until the coordinator has their offsets. Some clients only commit by a timer.
 * KafkaJS drops a commit without an error while it restarts its consumer.
 */
const hasCommitted = (
  prepared: Prepared,
  { groupId, end }: GroupScene,
  ...members: GroupProgram[]
): Promise<void> =>
  until(`offset ${end} is committed`, async () => {
    // A commit may fail in the rebalance that follows a failover.
    await Promise.all(
      members.map((member) => member.ask('commit').catch(({ message }) => console.warn(message))),
    );
    // The group may not exist yet.
    const offsets = await offsetsOf(prepared, groupId).catch(() => []);
    return PARTITIONS.every((partition) => offsets[partition] === end);
  });

/**
 * Kills the coordinator of a group, and runs `body` when another broker has taken over the offsets.
 */
async function afterFailover(
  prepared: Prepared,
  { groupId }: GroupScene,
  body: () => Promise<void>,
): Promise<void> {
  const { cluster } = prepared;
  const offsets = await offsetsOf(prepared, groupId);
  const killed = (await coordinatorOf(cluster.node(1).kafkaAddress, groupId))!;
  const other = cluster.node(killed === 1 ? 2 : 1).kafkaAddress;
  await cluster.node(killed).kill();
  try {
    await until('another coordinator', async () => {
      const found = await coordinatorOf(other, groupId);
      return found !== undefined && found !== killed;
    });
    deepStrictEqual(await offsetsOf(prepared, groupId), offsets);
    await body();
  } finally {
    await cluster.bringBack(killed, prepared.client);
  }
}

const goesOn =
  (kind: Client) =>
  async (prepared: Prepared): Promise<void> => {
    using scene = await sceneOf(prepared, kind, `${kind.id}-goes-on`);
    const commit = (...members: GroupProgram[]) => hasCommitted(prepared, scene, ...members);
    const first = await scene.join();
    await scene.shared(first);
    await scene.hasRead();
    await commit(first);
    const second = await scene.join();
    await scene.shared(first, second);
    await scene.produce();
    await scene.hasRead();
    await commit(first, second);
    await afterFailover(prepared, scene, async () => {
      await scene.produce();
      await scene.hasReachedEnd();
      await scene.shared(first, second);
      await commit(first, second);
      // The new coordinator has to carry out a rebalance, too.
      await second.ask('leave');
      await scene.shared(first);
      await scene.produce();
      await scene.hasReachedEnd();
      await commit(first);
    });
  };

async function consoleConsumerGoesOn(prepared: Prepared): Promise<void> {
  const groupId = 'tools-goes-on';
  using scene = await sceneOf(prepared, javaTools, groupId);
  const count = 2 * scene.end * PARTITIONS.length;
  const printed = prepared.tools.run(
    'kafka-console-consumer',
    ...['--topic', groupId, '--group', groupId, '--from-beginning'],
    ...['--max-messages', `${count}`, '--timeout-ms', '45000'],
    ...['--command-property', 'auto.commit.interval.ms=100'],
  );
  printed.catch(() => {});
  await hasCommitted(prepared, scene);
  await afterFailover(prepared, scene, async () => {
    await scene.produce();
    strictEqual((await printed).match(/^record \d+$/gm)?.length, count);
    await hasCommitted(prepared, scene);
  });
}

/** Members of both protocols come and go in one group, and no record is skipped or read twice. */
const changesProtocol =
  (kind: Client, classic: Membership) =>
  async (prepared: Prepared): Promise<void> => {
    const groupId = `${kind.id}-changes-protocol`;
    using scene = await sceneOf(prepared, kind, groupId);
    const works = async (type: string, ...members: GroupProgram[]): Promise<void> => {
      await until(`a stable group of type ${type}`, async () => {
        await scene.shared(...members);
        const group = await prepared.client.admin().describeGroup(groupId);
        return group.type === type && group.state === 'Stable';
      });
      await scene.produce();
      await scene.hasRead();
      for (const member of members) await member.ask('commit');
    };
    const first = await scene.join(classic);
    await works('classic', first);
    const modern = await scene.join({ isModern: true }, await javaClients.prepare());
    await works('consumer', first, modern);
    await first.ask('leave');
    await works('consumer', modern);
    const last = await scene.join(classic);
    await works('consumer', modern, last);
    await modern.ask('leave');
    await works('classic', last);
  };

const TOOL = 'kafka-consumer-groups';

/** Groups at three nodes: with Kafka's tool, and when their coordinator dies. */
export const groupChecks: Suite<Prepared>['checks'] = {
  ...Object.fromEntries(
    CLIENTS.map((kind) => [
      `a group of ${kind.name} goes on when its coordinator is killed`,
      kind === javaTools ? consoleConsumerGoesOn : goesOn(kind),
    ]),
  ),

  'a live group of cooperative Java consumers moves to the newer protocol and back':
    changesProtocol(javaClients, { isCooperative: true }),
  'a live group of KafkaJS moves to the newer protocol and back': changesProtocol(kafkajs, {}),
  'a live group of librdkafka moves to the newer protocol and back': changesProtocol(
    confluentKafka,
    {},
  ),

  'kafka-consumer-groups describes a group, resets its offsets, and deletes it': async (
    prepared,
  ) => {
    const { tools } = prepared;
    const groupId = 'tool-group';
    using scene = await sceneOf(prepared, kafkajs, groupId);
    const of = (...args: readonly string[]): Promise<string> =>
      tools.run(TOOL, '--group', groupId, ...args);
    const member = await scene.join();
    await scene.shared(member);
    await scene.hasRead();
    await member.ask('commit');

    match(await tools.run(TOOL, '--list', '--state'), /^tool-group\s+Stable\s*$/m);
    match(await of('--describe'), /tool-group\s+tool-group\s+3\s+10\s+10\s+0\s+conformance-\S+/);
    match(
      await of('--describe', '--state'),
      /tool-group\s.*\(\d\)\s+RoundRobinAssigner\s+Stable\s+1/,
    );
    match(
      await of('--describe', '--members', '--verbose'),
      /tool-group\s+conformance-.*\s4\s.*tool-group.*0,1,2,3/,
    );
    match(await of('--delete'), /GroupNotEmptyException/);
    await member.ask('leave');

    const reset = async (...how: readonly string[]): Promise<string[]> => {
      const told = await of('--reset-offsets', '--topic', groupId, ...how);
      return [...told.matchAll(/^tool-group\s+tool-group\s+(\d+)\s+(\d+)\s*$/gm)]
        .map(([, partition, offset]) => `${partition}:${offset}`)
        .sort();
    };
    const all = (offset: number): string[] => PARTITIONS.map((each) => `${each}:${offset}`);
    const committed = () => of('--describe');
    deepStrictEqual(await reset('--to-earliest', '--dry-run'), all(0));
    match(await committed(), /tool-group\s+0\s+10\s+10\s+0\s/);
    deepStrictEqual(await reset('--to-earliest', '--execute'), all(0));
    match(await committed(), /tool-group\s+0\s+0\s+10\s+10\s/);
    deepStrictEqual(await reset('--shift-by', '3', '--execute'), all(3));
    deepStrictEqual(await reset('--to-offset', '7', '--execute'), all(7));
    deepStrictEqual(await reset('--by-duration', 'PT1H', '--execute'), all(0));
    deepStrictEqual(await reset('--to-datetime', '2100-01-01T00:00:00.000', '--execute'), all(10));
    deepStrictEqual(await reset('--to-latest', '--execute'), all(10));

    await of('--delete-offsets', '--topic', `${groupId}:2`);
    doesNotMatch(await committed(), /tool-group\s+2\s+10\s/);
    match(
      await of('--delete'),
      /Deletion of requested consumer groups \('tool-group'\) was successful/,
    );
    await until(
      'the group is gone',
      async () => !(await tools.run(TOOL, '--list')).includes(groupId),
    );
    match(await committed(), /group tool-group does not exist/);
  },
};
