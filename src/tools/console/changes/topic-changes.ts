import * as v from 'valibot';
import { partitionName } from '../../../base/model/ids.ts';
import { counted, sizeText } from '../../../base/model/quantities.ts';
import { measureLogs } from '../../../client/admin/measure-logs.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { DeletedTopicListing, Dependants } from '../../../client/api/admin-topics.ts';
import {
  deletionImpacts,
  isNeverKept,
  protectedOf,
  whyNoneIsKept,
} from '../../operations/assess-impact.ts';
import { withUnit } from '../../operations/setting-text.ts';
import { planTopicSteps, type TopicPlan, type TopicStep } from '../../operations/topic-plan.ts';
import type { TopicChange } from '../api.ts';
import { list, partition, partitionsOf, text, topic, whole } from '../inputs.ts';
import { isDenial, Refusal } from '../refusal.ts';
import { totalOf, usageOf } from '../views/usage.ts';
import { type Change, change, type Means, succeeded, warningsOf } from './change.ts';
import { planOfMoves } from './cluster-changes.ts';

const pairs = v.optional(
  list(v.strictTuple([text(1, 256), text(0, 4096)], 'must be NAME=VALUE'), 100),
  [],
);
const replicationFactor = whole(1, 32_767);
const topicId = text(22, 22);
const DELIVERY_MS = 15_000;

async function findDeleted(admin: Admin, name: string, id: string): Promise<DeletedTopicListing> {
  const deleted = await admin.listDeletedTopics();
  const found = deleted.find((each) => each.name === name && each.topicId === id);
  if (found !== undefined) return found;
  // The list leaves out what the visitor may not describe. This call says which right is missing.
  succeeded((await admin.describeTopics([name])).filter(({ error }) => error && isDenial(error)));
  throw new Refusal(
    404,
    `there is no deleted topic ${name} with this id; it was purged or undeleted`,
  );
}

const plan = ({ asking, admin }: Means, step: TopicStep): Promise<TopicPlan> =>
  planTopicSteps(asking, [step], { admin, checkMoves: succeeded });

const doneText = (done: string, { snapshots, warning }: Dependants): string =>
  `${done}${snapshots ? `, with ${snapshots}` : ''}.${warning ? ` Warning: ${warning}.` : ''}`;

export const topicChanges: Readonly<Record<TopicChange, Change>> = {
  createTopic: change(
    {
      topic,
      partitions: v.optional(whole(1)),
      replicationFactor: v.optional(replicationFactor),
      settings: pairs,
    },
    async ({ topic, partitions: partitionCount, replicationFactor, settings }, session) => {
      const set = Object.fromEntries(settings);
      const { preview, impacts, run } = await plan(session, {
        action: 'create-topic',
        name: topic,
        partitionCount,
        replicationFactor,
        set,
      });
      const made = preview.created!;
      return {
        summary: `Creates ${topic} with ${counted(made.partitionCount, 'partition')} and ${counted(made.replicationFactor, 'replica')} of each.`,
        table: [
          ['Setting', 'Value'],
          ...Object.entries(set).map(([name, value]) => [name, withUnit(name, value)]),
        ],
        ...warningsOf(impacts, topic),
        async apply() {
          const { advice } = await run();
          return [`Created ${topic}.`, ...advice.map(({ text }) => `Note: ${text}.`)].join(' ');
        },
      };
    },
  ),

  deleteTopic: change({ topic }, async ({ topic }, { admin, polling, asking }) => {
    const described = await admin.describeTopic(topic);
    const { topicId, partitions } = described;
    if ((await protectedOf(asking, [described])).length > 0)
      throw new Refusal(
        409,
        `${topic} has deletion.protection=true; to delete anyway, first change that setting`,
      );
    const isFinal = isNeverKept(described) || (await whyNoneIsKept(asking));
    const undo = isFinal
      ? 'This cannot be undone.'
      : 'While the cluster keeps it, by default for a day, you can undelete it on the page of all topics.';
    const places = partitions.map((each) => ({ topic, ...each }));
    const logs = await measureLogs(polling, places);
    const { records, bytes, missing } = totalOf(
      places.map((each) => usageOf(logs.get(partitionName(each)), null)),
    );
    const held =
      records === null
        ? ''
        : ` (${missing > 0 ? 'at least ' : ''}${counted(records, 'message')}, ${sizeText(bytes!)})`;
    return {
      summary: `Deletes ${topic} and all messages in its ${counted(partitions.length, 'partition')}${held}. Its name is free at once. ${undo}`,
      ...warningsOf(await deletionImpacts(asking, [topic], false), topic),
      typed: topic,
      async apply() {
        if ((await admin.describeTopic(topic)).topicId !== topicId) {
          throw new Refusal(409, `${topic} was made anew since the preview; review it again`);
        }
        const [deleted] = succeeded(await admin.deleteTopics([topic], { force: true }));
        return doneText(`Deleted ${topic}`, deleted!);
      },
    };
  }),

  undeleteTopic: change(
    { topic, topicId, newName: topic },
    async ({ topic, topicId, newName }, { admin }) => {
      const deleted = await findDeleted(admin, topic, topicId);
      const { partitionCount } = deleted;
      const as = newName === topic ? '' : ` as ${newName}`;
      return {
        summary: `Brings ${topic} back${as}, with the messages in its ${counted(partitionCount, 'partition')} and the offsets of its groups.`,
        async apply(force = false) {
          const undeleted = await admin.undeleteTopic(topic, { topicId, newName, force });
          return doneText(`Undeleted ${topic}${as}`, undeleted);
        },
      };
    },
  ),

  purgeTopic: change({ topic, topicId }, async ({ topic, topicId }, { admin }) => {
    const { partitionCount, snapshots, purgeWarning } = await findDeleted(admin, topic, topicId);
    return {
      summary: `Removes the deleted topic ${topic} and all messages in its ${counted(partitionCount, 'partition')}${snapshots ? `, with ${snapshots}` : ''}. This cannot be undone.`,
      warnings: purgeWarning ? [`Warning: ${purgeWarning}.`] : [],
      typed: topic,
      async apply() {
        await admin.purgeTopic(topic, { topicId });
        return `Purged ${topic}.`;
      },
    };
  }),

  addPartitions: change(
    { topic, partitions: whole(1) },
    async ({ topic, partitions: to }, session) => {
      const { impacts, run } = await plan(session, { action: 'add-partitions', name: topic, to });
      return {
        summary: `Grows ${topic} to ${to} partitions. New messages of a key may go to another partition than its older ones. This cannot be undone.`,
        ...warningsOf(impacts, topic),
        apply: () => run().then(() => `${topic} has ${to} partitions.`),
      };
    },
  ),

  setReplicationFactor: change(
    { topic, replicationFactor },
    async ({ topic, replicationFactor: to }, session) => {
      const step = { action: 'change-replicas', name: topic, to } as const;
      const { preview, impacts, run } = await plan(session, step);
      const summary = `Gives each partition of ${topic} ${counted(to, 'replica')}.`;
      return planOfMoves(summary, preview.moves!, impacts, async () => (await run()).moves!);
    },
  ),

  setTopicSetting: change(
    { topic, name: text(1, 256), value: v.optional(text(0, 4096)) },
    async ({ topic, name, value }, session) => {
      const { impacts, run } = await plan(session, {
        action: 'configure-topic',
        name: topic,
        ...(value === undefined
          ? { set: {}, unset: [name] }
          : { set: { [name]: value }, unset: [] }),
      });
      const [configs] = succeeded(await session.admin.describeConfigs([topic]));
      const before = configs!.entries.find((entry) => entry.name === name)?.value ?? '';
      return {
        summary: `Changes ${name} of ${topic}.`,
        ...warningsOf(impacts, topic),
        table: [
          ['Now', 'After'],
          [withUnit(name, before), withUnit(name, value ?? 'the default')],
        ],
        apply: () => run().then(() => `Changed ${name} of ${topic}.`),
      };
    },
  ),

  produce: change(
    {
      topic,
      partition: v.optional(partition),
      key: v.optional(text(0, 4096)),
      value: v.nullable(text(0, 256 * 1024)),
      headers: pairs,
    },
    async ({ topic, partition, key = null, value, headers }, { admin, client }) => {
      partitionsOf(await admin.describeTopic(topic), partition);
      const record = {
        topic,
        key,
        value,
        headers: headers.map(([key, value]) => ({ key, value })),
        ...(partition === undefined ? {} : { partition }),
      };
      const what =
        value === null ? 'a tombstone' : `a value of ${counted(Buffer.byteLength(value), 'byte')}`;
      return {
        summary: `Sends ${what} ${key === null ? 'without' : 'with'} a key to ${topic}. Its consumers will receive it.`,
        async apply() {
          const producer = client.producer({ deliveryTimeoutMs: DELIVERY_MS });
          const stored = await producer.send(record).finally(() => producer.close());
          return `Stored at offset ${stored.offset} of partition ${stored.partition}.`;
        },
      };
    },
  ),
};
