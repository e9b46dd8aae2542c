import { expect, test } from 'vitest';
import {
  checkUnknown,
  hintFor,
  nearestKey,
  parseSettings,
  settingKeys,
} from '../../../../src/base/config/parse-settings.ts';
import { type SettingGroup, setting } from '../../../../src/base/config/setting.ts';

interface LogConfig {
  readonly segmentBytes: number;
  readonly policy: readonly ('delete' | 'compact')[];
}

const logSettings: SettingGroup<LogConfig> = {
  segmentBytes: setting.bytes({ key: 'segment.bytes', default: 1024, min: 14, doc: '' }),
  policy: setting.list({
    key: 'cleanup.policy',
    default: ['delete'],
    values: ['delete', 'compact'],
    doc: '',
  }),
};

test('what is given is parsed and the rest has its default', () => {
  expect(parseSettings(logSettings, new Map([['segment.bytes', '2KiB']]))).toEqual({
    segmentBytes: 2048,
    policy: ['delete'],
  });
});

test('the values are frozen', () => {
  expect(Object.isFrozen(parseSettings(logSettings, new Map()))).toBe(true);
});

test('keys of other groups do not matter to a group', () => {
  expect(parseSettings(logSettings, new Map([['node.id', 'x']])).segmentBytes).toBe(1024);
});

test('an error names where the value was given', () => {
  const given = new Map([['segment.bytes', { text: '1', origin: 'varve.yaml:3:1' }]]);
  expect(() => parseSettings(logSettings, given)).toThrow(
    'varve.yaml:3:1: segment.bytes: "1" is not valid',
  );
});

test('the keys of a group stand in the order of their declaration', () => {
  expect(settingKeys(logSettings)).toEqual(['segment.bytes', 'cleanup.policy']);
});

test('a key that no group declares is refused with the nearest one', () => {
  expect(() => checkUnknown(new Map([['segment.byte', '1']]), [logSettings])).toThrow(
    'segment.byte: there is no such setting, did you mean segment.bytes',
  );
  const given = new Map([['node.id', { text: '1', origin: 'VARVE_NODE_ID' }]]);
  expect(() => checkUnknown(given, [logSettings])).toThrow(
    /^VARVE_NODE_ID: node.id: there is no such setting$/,
  );
});

test('keys that some group declares pass', () => {
  const other = { id: setting.int({ key: 'node.id', default: 0, doc: '' }) };
  const given = new Map([
    ['segment.bytes', '64'],
    ['node.id', '1'],
  ]);
  expect(() => checkUnknown(given, [logSettings, other])).not.toThrow();
});

test('the nearest key is the one with the fewest edits, if they are few', () => {
  const known = ['retention.ms', 'retention.bytes', 'segment.ms'];
  expect(nearestKey('retentoin.ms', known)).toBe('retention.ms');
  expect(nearestKey('retention.byte', known)).toBe('retention.bytes');
  expect(nearestKey('compression.type', known)).toBeUndefined();
  expect(nearestKey('', known)).toBeUndefined();
});

test('a huge key from outside is near to none', () => {
  expect(nearestKey('x'.repeat(10_000_000), ['retention.ms'])).toBeUndefined();
});

test.each([
  ['retention.hours', 'retention.ms', 'which is in ms unless you give a unit: 168h, 7d'],
  ['retention', 'retention.ms', 'which is in ms unless you give a unit: 168h, 7d'],
  ['segment.kbytes', 'segment.bytes', 'which is in bytes unless you give a unit: 10GiB'],
])('whoever follows the hint for %s learns that %s has another unit', (key, known, note) => {
  expect(hintFor(key, [known])).toBe(`, did you mean ${known}, ${note}`);
});

test('a hint for a key of the same unit is only the key', () => {
  expect(hintFor('retentoin.ms', ['retention.ms'])).toBe(', did you mean retention.ms');
  expect(hintFor('segment.byte', ['segment.bytes'])).toBe(', did you mean segment.bytes');
});

test('a file or variable may have quotes around a value, and TRUE', () => {
  const group = {
    isOn: setting.boolean({ key: 'is.on', default: false, doc: '' }),
    bytes: setting.bytes({ key: 'some.bytes', default: 1, doc: '' }),
    name: setting.text({ key: 'name', default: '', doc: '' }),
  };
  const given = (text) => ({ text, origin: 'VARVE_X' });
  const values = [
    ['is.on', given("'TRUE'")],
    ['some.bytes', given('"64KiB" ')],
    ['name', given('"a"')],
  ];
  expect(parseSettings(group, new Map(values))).toEqual({
    isOn: true,
    bytes: 65_536,
    name: '"a"',
  });
});
