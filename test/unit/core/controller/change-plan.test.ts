import { expect, test } from 'vitest';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { Errors } from '../../../../src/base/model/errors.ts';
import { topicId } from '../../../../src/base/model/ids.ts';
import { ChangePlan } from '../../../../src/core/controller/change-plan.ts';
import { controllerSettings } from '../../../../src/core/controller/controller-config.ts';
import { createTopics } from '../../../../src/core/controller/topics/create-topics.ts';
import { TopicConfigRules } from '../../../../src/core/controller/topics/topic-configs.ts';
import { topicLogSettings } from '../../../../src/core/log/topic-config.ts';
import { emptyImage } from '../../../../src/core/metadata/image.ts';
import type { MetadataRecord } from '../../../../src/core/metadata/metadata-records.ts';
import { newTopic, started, told } from './started-controller.ts';

test('a request that changes too much does what fits', async () => {
  const { controller } = await started();
  const results = await controller.createTopics([
    newTopic('large', { partitionCount: 9000 }),
    newTopic('larger', { partitionCount: 9000 }),
    newTopic('too-much', { partitionCount: 2000 }),
    newTopic('small'),
  ]);
  expect(told(results)).toEqual([
    'large ok',
    'larger ok',
    expect.stringContaining('too-much POLICY_VIOLATION: the request changes too much at once'),
    'small ok',
  ]);
});

test('nothing is drawn and placed for topics that do not fit: there can be many', async () => {
  const { controller } = await started();
  let draws = 0;
  const random = {
    uint32: () => ++draws,
    bytes: (count: number) => new Uint8Array(count).fill(++draws),
  };
  const config = parseSettings(controllerSettings, new Map());
  const configRules = new TopicConfigRules(topicLogSettings);
  const plan = new ChangePlan(controller.image, 5);
  const make = (name: string) =>
    createTopics(plan, [newTopic(name, { partitionCount: 10_000 })], {
      config,
      random,
      configRules,
      voters: [],
    });
  expect(told(make('large'))).toEqual(['large ok']);
  const drawn = draws;
  for (const name of ['b', 'c']) {
    expect(told(make(name))).toEqual([expect.stringContaining('POLICY_VIOLATION')]);
  }
  expect(draws).toBe(drawn);
});

test('an item that does not fit leaves nothing behind', () => {
  const plan = new ChangePlan(emptyImage, 5);
  const topic = (n: number): MetadataRecord => ({
    type: 'topic',
    topicId: topicId(String(n).padStart(22, 'x')),
    name: `t${n}`,
  });
  const first = Array.from({ length: 19_999 }, (_, n) => topic(n));
  expect(plan.add(first)).toBeNull();
  const { image } = plan;
  expect(plan.add([topic(19_999), topic(20_000)])).toMatchObject({
    error: Errors.POLICY_VIOLATION,
  });
  expect(plan.image).toBe(image);
  expect([plan.checkCapacity(1), plan.checkCapacity(2)?.error]).toEqual([
    null,
    Errors.POLICY_VIOLATION,
  ]);
  expect(plan.add([topic(20_001)])).toBeNull();
  expect(plan.records).toHaveLength(20_000);
  expect(plan.image.topics.size).toBe(20_000);
  expect(plan.image.position).toBe(6);
});
