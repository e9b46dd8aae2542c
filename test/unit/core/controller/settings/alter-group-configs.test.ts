import { expect, test } from 'vitest';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import { alterGroupConfigs } from '../../../../../src/core/controller/settings/alter-group-configs.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';
import { ConnectionWorld } from '../../../api/kafka/connection-world.ts';
import { told } from '../started-controller.ts';

const SESSION = 'consumer.session.timeout.ms';
const HEARTBEAT = 'consumer.heartbeat.interval.ms';

async function withTunedGroup() {
  const kafka = await ConnectionWorld.open({ 'offsets.topic.num.partitions': '1' });
  const resource = { resourceType: 32, resourceName: 'tuned' };
  const configs = [{ name: SESSION, configOperation: 0, value: '3s' }];
  await kafka.ask('IncrementalAlterConfigs', 1, {
    resources: [{ ...resource, configs }],
    validateOnly: false,
  });
  return { kafka, resource };
}

test('the settings of a group are described with their source, and the group is listed', async () => {
  const { kafka, resource } = await withTunedGroup();
  const resources = [{ ...resource, configurationKeys: [SESSION, HEARTBEAT] }];
  const { results } = await kafka.ask('DescribeConfigs', 4, {
    resources,
    includeSynonyms: true,
    includeDocumentation: false,
  });
  expect(results[0].configs).toMatchObject([
    { name: HEARTBEAT, value: '5000', configSource: 5 },
    {
      name: SESSION,
      value: '3000',
      configSource: 8,
      synonyms: [{}, { name: `group.${SESSION}`, value: '45000' }],
    },
  ]);
  const listed = await kafka.ask('ListConfigResources', 1, { resourceTypes: [32] });
  expect(listed.configResources).toEqual([resource]);
});

test('members of that group alone time out by its setting, and get a heartbeat interval that fits', async () => {
  const { kafka } = await withTunedGroup();
  const { world } = kafka;
  const { groups } = world.broker.services;
  await world.run(groups.find('tuned'));
  const intervals = [];
  for (const groupId of ['tuned', 'plain']) {
    const { heartbeatIntervalMs } = await kafka.ask('ConsumerGroupHeartbeat', 1, {
      groupId,
      memberId: 'm',
      memberEpoch: 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: 9000,
      subscribedTopicNames: ['t'],
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: [],
    });
    intervals.push(heartbeatIntervalMs);
  }
  expect(intervals).toEqual([1000, 5000]);
  await world.pass(4000);
  const described = await world.run(
    Promise.all(['tuned', 'plain'].map((id) => groups.describeModern(id))),
  );
  expect(described.map(({ members }) => members.length)).toEqual([0, 1]);
});

test('what cannot be is refused with the reason', () => {
  const { image } = ClusterMetadata.formed();
  const alter = (name, set) =>
    told(alterGroupConfigs(new ChangePlan(image, image.position), [{ name, set, unset: [] }]))[0];
  expect(alter('g', { 'streams.num.standby.replicas': 'x' })).toContain(
    'a group has no such setting',
  );
  expect(alter('g', { [SESSION]: '5' })).toContain('from 1 s to 30 m');
  expect(alter('g', { [SESSION]: '2s', [HEARTBEAT]: '2s' })).toContain('must be longer');
  expect(alter('', { [SESSION]: '2s' })).toContain('1 to 1024 characters');
});
