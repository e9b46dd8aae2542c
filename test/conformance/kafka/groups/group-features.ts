import { deepStrictEqual, ok, rejects } from 'node:assert/strict';
import { Errors } from '../../../../src/base/model/errors.ts';
import { BatchBuilder } from '../../../../src/core/records/batch-builder.ts';
import { until } from '../../../support/cluster-processes.ts';
import { KafkaCaller, produceRequest } from '../../../support/kafka-caller.ts';
import type { Program } from '../client.ts';
import { type Feature, GROUP_FEATURES, type Outcome } from '../features.ts';
import { makeTopics } from '../make-topics.ts';
import { UnsupportedCommand } from './group-program.ts';
import { GroupScene, PARTITIONS, type Produce } from './group-scene.ts';
import { transactions } from './transaction-story.ts';

/** As short as an Apache Kafka allows by default. */
const SHORT_SESSION_MS = 6_000;
/** Longer than a program takes to start again. */
const LONG_SESSION_MS = 40_000;
const NOTE = 'ü: 7 of 9';

/** Notes what becomes of a feature. */
type Tell = (feature: Feature, body: () => Promise<void>) => Promise<void>;

type Story = (scene: GroupScene, tell: Tell) => Promise<void>;

/**
 * Puts a client through what it does in groups. Each of its programs is a member, or administers
 * groups.
 */
export async function runGroupFeatures(
  program: Program,
  server: string,
  prefix: string,
): Promise<Map<Feature, Outcome>> {
  const outcomes = new Map<Feature, Outcome>();
  const tell: Tell = async (feature, body) => {
    try {
      await body();
      outcomes.set(feature, { ok: true, detail: '' });
    } catch (error) {
      const isUnsupported = error instanceof UnsupportedCommand;
      const detail = isUnsupported ? error.message : String((error as Error).stack ?? error);
      outcomes.set(feature, { ok: isUnsupported ? 'unsupported' : false, detail });
    }
  };
  const stories = {
    membership,
    offsets,
    'static-members': staticMembers,
    cooperative,
    modern,
    transactions,
  };
  const run = async (name: string, story: Story): Promise<void> => {
    const topic = `${prefix}-${name}`;
    await makeTopics(server, new Map([[topic, PARTITIONS.length]]));
    const sessionTimeoutMs = story === staticMembers ? LONG_SESSION_MS : SHORT_SESSION_MS;
    const job = { server, topic, groupId: `${topic}-group`, sessionTimeoutMs };
    using scene = new GroupScene(program, job, produceAt(server));
    await scene.produce();
    await story(scene, tell);
  };
  for (const [name, story] of Object.entries(stories)) {
    await run(name, story).catch((error: Error) => {
      // What comes next in the story has not been tried.
      const detail = `between two features: ${error.stack}`;
      for (const feature of GROUP_FEATURES[name as keyof typeof stories]) {
        if (!outcomes.has(feature)) outcomes.set(feature, { ok: false, detail });
      }
    });
  }
  return outcomes;
}

async function membership(scene: GroupScene, tell: Tell): Promise<void> {
  const first = await scene.join();
  await tell('a group reads a topic', async () => {
    await scene.shared(first);
    await scene.hasRead();
  });
  await first.ask('commit');
  const second = await scene.join();
  await tell('a second member gets its share', async () => {
    await scene.shared(first, second);
    await scene.produce();
    await scene.hasRead();
  });
  for (const member of [first, second]) await member.ask('commit');
  await second.ask('leave');
  await tell('a member leaves', async () => {
    await scene.shared(first);
    await scene.produce();
    await scene.hasRead();
  });
  await first.ask('commit');
  const third = await scene.join();
  await tell('a member dies', async () => {
    await scene.shared(first, third);
    third.kill();
    await scene.shared(first);
    await scene.produce();
    await scene.hasRead();
  });
}

async function offsets(scene: GroupScene, tell: Tell): Promise<void> {
  const { groupId } = scene;
  const admin = scene.start();
  const member = await scene.join();
  await scene.shared(member);
  await scene.hasRead();
  await tell('list and describe groups', async () => {
    const groups = (await admin.ask('list')) as string[];
    ok(groups.includes(groupId), `${groupId} is not among ${groups}`);
    deepStrictEqual(await admin.ask('describe'), { state: 'Stable', members: [PARTITIONS] });
  });
  await tell('metadata of committed offsets', async () => {
    await member.ask('commit', { metadata: NOTE });
    const committed = PARTITIONS.map((partition) => [partition, scene.end, NOTE]);
    deepStrictEqual(await admin.ask('committed'), committed);
  });
  await member.ask('commit');
  await member.ask('leave');
  await scene.produce();
  await tell('commit and resume', async () => {
    const next = await scene.join();
    await scene.hasRead();
    await next.ask('leave');
  });
  await tell('reset the offsets of a group', async () => {
    await admin.ask('reset', { offsets: PARTITIONS.map((partition) => [partition, 5]) });
    scene.forget();
    const next = await scene.join();
    await scene.hasRead(5);
    await next.ask('leave');
  });
  await tell('delete a group', async () => {
    const member = await scene.join();
    await scene.shared(member);
    await rejects(admin.ask('delete'), (error: Error) => {
      if (error instanceof UnsupportedCommand) throw error;
      return /NON.?EMPTY|not empty/i.test(error.message);
    });
    await member.ask('leave');
    await admin.ask('delete');
    const groups = (await admin.ask('list')) as string[];
    ok(!groups.includes(groupId), `${groupId} is still there`);
  });
}

async function staticMembers(scene: GroupScene, tell: Tell): Promise<void> {
  await tell('a static member restarts', async () => {
    const first = await scene.join({ instanceId: 'first' });
    await scene.shared(first);
    await scene.hasRead();
    await first.ask('commit');
    const second = await scene.join({ instanceId: 'second' });
    await scene.shared(first, second);
    const rebalances = first.assignments.length;
    const { partitions } = second;
    second.kill();
    const again = await scene.join({ instanceId: 'second' });
    await scene.shared(first, again);
    deepStrictEqual(again.partitions, partitions, 'its partitions');
    await scene.produce();
    await scene.hasRead();
    deepStrictEqual(first.assignments.length, rebalances, 'the assignments of the other member');
  });
}

async function cooperative(scene: GroupScene, tell: Tell): Promise<void> {
  await tell('cooperative rebalance', async () => {
    const first = await scene.join({ isCooperative: true });
    await scene.shared(first);
    await scene.hasRead();
    await first.ask('commit');
    const before = first.assignments.length;
    const second = await scene.join({ isCooperative: true });
    await scene.shared(first, second);
    const kept = first.partitions;
    for (const assignment of first.assignments.slice(before)) {
      ok(
        kept.every((each) => assignment.includes(each)),
        `it kept ${kept}, but had ${assignment}`,
      );
    }
    await scene.produce();
    await scene.hasRead();
  });
}

async function modern(scene: GroupScene, tell: Tell): Promise<void> {
  await tell('a group by the newer protocol (KIP-848)', async () => {
    const first = await scene.join({ isModern: true });
    await scene.shared(first);
    await scene.hasRead();
    await first.ask('commit');
    const second = await scene.join({ isModern: true });
    await scene.shared(first, second);
    await scene.produce();
    await scene.hasRead();
    for (const member of [first, second]) await member.ask('commit');
    await second.ask('leave');
    await scene.shared(first);
    await scene.produce();
    await scene.hasRead();
  });
}

/** By a hand that is none of the clients'. */
const produceAt =
  (server: string): Produce =>
  async (topic, partitionCount, from, count) => {
    const caller = new KafkaCaller(server);
    try {
      for (let partition = 0; partition < partitionCount; partition++) {
        const builder = new BatchBuilder({ compression: 0 });
        for (let offset = from; offset < from + count; offset++) {
          const value = Buffer.from(`record ${offset}`);
          builder.append({ key: null, value, timestampMs: Date.now() });
        }
        const request = produceRequest(topic, partition, builder.build());
        await until('a new partition is led', async () => {
          const { responses } = (await caller.ask(
            'Produce',
            9,
            request,
          )) as unknown as ProduceResponse;
          const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!;
          if (errorCode === Errors.NOT_LEADER_OR_FOLLOWER.code) return false;
          deepStrictEqual([errorCode, baseOffset], [0, from], 'the outcome of a produce');
          return true;
        });
      }
    } finally {
      caller.close();
    }
  };

interface ProduceResponse {
  readonly responses: readonly {
    readonly partitionResponses: readonly { errorCode: number; baseOffset: number }[];
  }[];
}
