import { expect, test } from 'vitest';
import { checkUnknown, parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { SettingError } from '../../../../src/base/config/setting.ts';
import { withoutUnitKeys } from '../../../../src/base/config/unit-keys.ts';
import { topicLogDefaultSettings } from '../../../../src/core/log/topic-config.ts';

const groups = [topicLogDefaultSettings];

/** What a broker makes of lines of Kafka's server.properties. */
const configOf = (given: { [key: string]: string }) => {
  const settings = withoutUnitKeys(new Map(Object.entries(given)), groups);
  checkUnknown(settings, groups);
  return parseSettings(topicLogDefaultSettings, settings);
};

const HOUR_MS = 3_600_000;

test('hours and minutes are what they say, and the smaller unit counts, as in Kafka', () => {
  const hours = { 'log.retention.hours': '168', 'log.roll.hours': '24' };
  expect(configOf(hours)).toMatchObject({ retentionMs: 168 * HOUR_MS, segmentMs: 24 * HOUR_MS });
  const both = { ...hours, 'log.retention.minutes': '10' };
  expect(configOf(both).retentionMs).toBe(600_000);
  expect(configOf({ ...both, 'log.retention.ms': '7' }).retentionMs).toBe(7);
});

test('a negative number of hours is no limit', () => {
  expect(configOf({ 'log.retention.hours': '-1' }).retentionMs).toBe(-1);
});

test('what is no whole number is refused under the name that was given, with its place', () => {
  const given = new Map([['log.retention.hours', { text: '7d', origin: 'v.yaml:1:1' }]]);
  expect(() => withoutUnitKeys(given, groups)).toThrow(
    new SettingError('log.retention.hours', '"7d" is not valid, give a whole number', 'v.yaml:1:1'),
  );
});
