import { expect, test } from 'vitest';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import { deleteTopics } from '../../../../../src/core/controller/topics/change-topics.ts';
import type { KeptPeriod } from '../../../../../src/core/controller/topics/hide-topic.ts';
import {
  deletedTopics,
  emptyImage,
  imageRecords,
  replayAll,
} from '../../../../../src/core/metadata/image.ts';
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
} from '../../../../../src/core/metadata/metadata-record-codec.ts';
import { newTopic, started } from '../started-controller.ts';

const kept = { deletedAtMs: 1_000, purgeAtMs: 2_000 };

test('a deleted topic is kept, unless it is that of a coordinator', async () => {
  const { controller } = await started();
  await controller.createTopics([newTopic('orders'), newTopic('__scheduled')]);
  const recordOf = (name: string) => {
    const { image } = controller;
    const plan = new ChangePlan(image, image.position);
    deleteTopics(plan, [{ name }], kept);
    return plan.records.map(({ type }) => type).join();
  };
  expect(['orders', '__scheduled'].map(recordOf)).toEqual(['rename-topic', 'remove-topic']);
});

test('a snapshot has deleted and undeleted topics as they are, beside a new one of their name', async () => {
  const { controller } = await started();
  for (const newName of ['old', undefined]) {
    await controller.createTopics([newTopic('orders')]);
    await controller.deleteTopics([{ name: 'orders' }], kept);
    if (newName)
      await controller.undeleteTopic({ name: 'orders', topicId: '', newName, configs: {} });
  }
  await controller.createTopics([newTopic('orders')]);
  const { image } = controller;
  const records = [...imageRecords(image)].map((each) =>
    decodeMetadataRecord(encodeMetadataRecord(each)),
  );
  const restored = replayAll(emptyImage, records, image.position - 1);
  expect(image.topics.size).toBe(3);
  expect(new Map(restored.topics)).toEqual(new Map(image.topics));
  expect(new Map(restored.topicIds)).toEqual(new Map(image.topicIds));
});

test('a late purge does not hit a topic that was undeleted, or deleted again', async () => {
  const { controller } = await started();
  const [{ topicId }] = await controller.createTopics([newTopic('orders')]);
  const purge = async (deletedAtMs: number) =>
    (await controller.purgeTopics({ topics: [{ name: 'orders', topicId, deletedAtMs }] }))
      .topics[0]!.topicIds;
  await controller.deleteTopics([{ topicId }], kept);
  expect((await controller.deleteTopics([{ topicId }]))[0]!.error?.error.name).toBe(
    'UNKNOWN_TOPIC_ID',
  );
  await controller.undeleteTopic({ name: 'orders', topicId, newName: '', configs: {} });
  expect(await purge(1_000)).toEqual([]);
  await controller.deleteTopics([{ topicId }], { deletedAtMs: 1_500, purgeAtMs: 2_500 });
  expect([await purge(1_000), await purge(1_500)]).toEqual([[], [topicId]]);
});

test('a deletion takes snapshots along and stores who deletes, and a later controller knows both', async () => {
  const { controller } = await started();
  const made = await controller.createTopics([newTopic('s'), newTopic('s.snapshots')]);
  const kinds = ['events', 'table'].map(
    (value, at) =>
      ({ type: 'topic-config', topicId: made[at]!.topicId!, key: 'key.index', value }) as const,
  );
  const imageAfter = (period?: KeptPeriod) => {
    const { image } = controller;
    const plan = new ChangePlan(image, image.position);
    plan.add(kinds);
    deleteTopics(plan, [{ name: 's' }], period);
    const records = [...imageRecords(plan.image)]
      .map(encodeMetadataRecord)
      .map(decodeMetadataRecord);
    return replayAll(emptyImage, records, image.position);
  };
  const deleted = deletedTopics(imageAfter({ ...kept, deletedBy: 'User:a' }));
  expect(deleted.map(({ deletion }) => deletion.deletedBy)).toEqual(['User:a', 'User:a']);
  const purged = imageAfter();
  const [again] = deleteTopics(new ChangePlan(purged, purged.position), [{ name: 's.snapshots' }]);
  expect([purged.topics.size, again!.error]).toEqual([0, undefined]);
});
