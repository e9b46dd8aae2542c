import { expect, test } from 'vitest';
import { isKeyOf } from '../../../../../src/features/backup/restore/schedule-entries.ts';
import { entryName, prefixOf } from '../../../../../src/features/schedules/rules/stored-records.ts';

const topic = { name: 'renamed', topicId: 'id' };
const old = { ...topic, nameAtUpgrade: 't' };

test('a topic from below metadata.version 6 keeps the keys that have its name', () => {
  expect([old, topic].map((each) => entryName(prefixOf(each), 'a'))).toEqual(['t/a', '~id/a']);
});

test('a restore finds the keys by name, also in a backup from below that level', () => {
  const keysOf = (backup) =>
    ['t/a', 'renamed/a', '~id/a', '~other/a'].filter((key) => isKeyOf(backup, Buffer.from(key)));
  expect(keysOf(old)).toEqual(['t/a', '~id/a']);
  expect(keysOf(topic)).toEqual(['renamed/a', '~id/a']);
});
