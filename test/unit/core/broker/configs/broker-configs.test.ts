import { expect, test } from 'vitest';
import { setting } from '../../../../../src/base/config/setting.ts';
import { settingValues } from '../../../../../src/base/config/setting-values.ts';
import { describeBrokerConfigs } from '../../../../../src/core/broker/configs/broker-configs.ts';
import { emptyImage } from '../../../../../src/core/metadata/image.ts';
import { BrokerWorld } from '../broker-world.ts';

test('every setting of the node is told with its value in force and where that comes from', async () => {
  const world = await BrokerWorld.open({ 'log.segment.bytes': '1MiB' });
  const entries = new Map(
    world.useCases.describeBrokerConfigs().map((entry) => [entry.name, entry]),
  );
  expect(entries.get('log.segment.bytes')).toMatchObject({
    value: '1048576',
    type: 'INT',
    source: 'broker',
    synonyms: [
      { name: 'log.segment.bytes', value: '1048576', source: 'broker' },
      { name: 'log.segment.bytes', value: '1073741824', source: 'default' },
    ],
    isReadOnly: false,
    isSensitive: false,
  });
  expect(entries.get('node.id')).toMatchObject({ value: '1', source: 'default', isReadOnly: true });
  expect(entries.get('delete.topic.enable')).toMatchObject({ value: 'true', type: 'BOOLEAN' });
  expect(entries.get('queued.max.request.bytes')).toMatchObject({ type: 'LONG' });
  const names = [...entries.keys()];
  expect(names).toEqual([...names].sort());
});

test('a secret is there, and its value is not', () => {
  const secret = setting.text({ key: 'a.password', default: 'x', doc: '', isSecret: true });
  const settings = settingValues([{ secret }], new Map([['a.password', 'hunter2']]));
  const [entry] = describeBrokerConfigs(settings, emptyImage, 1);
  expect(entry).toMatchObject({ value: null, type: 'PASSWORD', isSensitive: true });
  expect(entry!.synonyms.map(({ value }) => value)).toEqual([null, null]);
});
