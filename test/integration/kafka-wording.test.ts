import { expect, test } from 'vitest';
import { startCluster } from '../../src/testing/main.ts';
import { KafkaCaller } from '../support/kafka-caller.ts';

test("each node refuses in Kafka's words, also those that forward to the controller", async () => {
  await using cluster = await startCluster({ topics: { t: 2 } });
  const topic = (name, replicationFactor, configs = []) => ({
    name,
    numPartitions: 1,
    replicationFactor,
    assignments: [],
    configs,
  });
  const limits = { timeoutMs: 10_000, validateOnly: false };
  for (const address of cluster.kafkaAddresses) {
    const caller = new KafkaCaller(address);
    const wrong = [{ name: 'retention.ms', value: 'x' }];
    const topics = [topic('t', 1), topic('u', 5), topic('v', 1, wrong), topic('a/b', 1)];
    const created = await caller.ask('CreateTopics', 5, { topics, ...limits });
    const grown = await caller.ask('CreatePartitions', 2, {
      topics: ['t', 'none'].map((name) => ({ name, count: 2, assignments: null })),
      ...limits,
    });
    const altered = await caller.ask('IncrementalAlterConfigs', 1, {
      resources: [
        [2, 't'],
        [4, ''],
        [32, 'g'],
      ].map(([resourceType, resourceName]) => ({
        resourceType,
        resourceName,
        configs: [{ name: 'colour', configOperation: 0, value: 'red' }],
      })),
      validateOnly: false,
    });
    caller.close();
    const results = [...created.topics, ...grown.results, ...altered.responses];
    expect(results.map(({ errorMessage }) => errorMessage)).toEqual(
      [
        "Topic 't' already exists.",
        'only 3 broker(s) are registered',
        'Invalid value x for configuration retention.ms',
        'Topic name is invalid',
        'Topic already has 2 partition(s).',
        "The topic 'none' does not exist.",
        'Unknown topic config name: colour',
        'Cannot update these configs dynamically: [colour]',
        'Unknown group config name: colour',
      ].map((text) => expect.stringContaining(text)),
    );
  }
});
