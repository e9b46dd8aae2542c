import { expect, test } from 'vitest';
import { settingsOf } from '../../../../../src/features/kafka-import/plan/settings.ts';

const own = (name, value) => ({ name, value, configSource: 1 });
const usual = (name, value) => ({ name, value, configSource: 5 });

test("Kafka's defaults move only where they decide which records a topic keeps", () => {
  const entries = [
    usual('cleanup.policy', 'compact,delete'),
    usual('delete.retention.ms', '5'),
    usual('max.compaction.lag.ms', '9223372036854775807'),
    usual('segment.ms', '1000'),
    own('segment.bytes', '2000000'),
    own('retention.ms', '1'),
  ];
  expect(settingsOf('t', entries, { 'retention.ms': '1d', 'delete.retention.ms': '9' })).toEqual({
    configs: {
      'cleanup.policy': 'compact,delete',
      'delete.retention.ms': '9',
      'max.compaction.lag.ms': expect.any(String),
      'segment.bytes': '2000000',
      'retention.ms': '86400000',
    },
    leftOut: [],
    tombstoneMs: 5,
    isTiered: false,
  });
});

test('a setting that stays is named with its reason', () => {
  const entries = [
    own('confluent.placement.constraints', '{}'),
    own('remote.storage.enable', 'true'),
    own('segment.ms', 'x'),
  ];
  expect(settingsOf('t', entries, {})).toMatchObject({
    configs: {},
    leftOut: [
      { reason: 'Varve has no such setting' },
      { reason: expect.stringContaining('--config') },
      { key: 'segment.ms' },
    ],
  });
});

test('a retention that Varve cannot have is refused', () => {
  expect(() => settingsOf('t', [usual('cleanup.policy', 'shred')], {})).toThrow(
    /topic t: .*--config/,
  );
});

const [NONE, ANY] = ['9223372036854775807', Number.MAX_SAFE_INTEGER];
const [BEFORE, AFTER, BOTH] = ['before', 'after', 'difference'].map(
  (word) => `message.timestamp.${word}.max.ms`,
);

test.each([
  ['3.5 by default', [usual(BOTH, NONE)], [ANY, ANY]],
  ['3.5 with a limit', [own(BOTH, '7')], [7, 7]],
  ['3.6 with both kinds', [own(BOTH, '7'), usual(BEFORE, NONE), own(AFTER, '3')], [7, 3]],
  ['4.0', [usual(BEFORE, NONE), usual(AFTER, '3600000')], [ANY, 3_600_000]],
])('the copy has the limits on timestamps of Kafka %s', (_, entries, limits) => {
  const { configs, leftOut } = settingsOf('t', entries, {});
  const found = [BEFORE, AFTER].map((key) => Math.min(ANY, Number(configs[key])));
  expect([found, leftOut]).toEqual([limits, []]);
});
