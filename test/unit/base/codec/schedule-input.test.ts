import { expect, test } from 'vitest';
import { nextCronTime } from '../../../../src/base/codec/cron.ts';
import { ruleMistake, secondsMistake } from '../../../../src/base/codec/schedule-input.ts';
import { repeatDelayMs } from '../../../../src/base/rpc/api/schedule-service.ts';
import { ruleOf } from '../../../../src/features/schedules/rules/stored-records.ts';
import { firstTick, nextTick } from '../../../../src/features/schedules/rules/ticks.ts';

const NOW = Date.parse('2027-01-01T00:00Z');

test('only a time of ten digits counts as seconds, and not under a clock in 1970', () => {
  expect(secondsMistake('at', NOW / 1000, NOW)).toContain(`give milliseconds: ${NOW}`);
  for (const at of [0, 1, NOW - 1]) expect(secondsMistake('at', at, NOW)).toBeUndefined();
  expect(secondsMistake('at', 2e9, 0)).toBeUndefined();
});

test.each([
  ['30 2 * * ? *', '', 'EventBridge'],
  ['0 12 ? * 2 *', '', 'EventBridge'],
  ['30 2 * * *', 'bst', 'Asia/Dhaka'],
  ['0 30 2 ? * 2', '', '1 is Monday'],
  ['@daily', 'EST', 'without daylight saving'],
  ['@daily', 'Etc/GMT+2', 'UTC-2'],
])('%s in %j is refused when new, and runs on when stored or restored', (cron, timeZone, cause) => {
  const repeat = { cron, timeZone, everyMs: 0 };
  const entry = {
    id: 'a',
    cancel: false,
    atMs: 0,
    delayMs: repeatDelayMs(repeat),
    headers: [],
    repeat,
  };
  expect(firstTick(entry, undefined, NOW)).toContain(cause);
  const tickMs = nextTick(repeat, NOW, NOW) as number;
  expect(tickMs).toBeGreaterThan(NOW);
  expect(firstTick(entry, { rule: ruleOf(repeat), tickMs }, NOW)).toBe(tickMs);
  expect(firstTick({ ...entry, atMs: tickMs }, undefined, NOW)).toBe(tickMs);
});

test.each([
  ['0 30 2 ? * FRI#2', 'CET'],
  ['0 30 2 * * ?', 'UTC'],
  ['30 2 * * 1', 'Europe/London'],
])('%s in %j is accepted', (cron, timeZone) => {
  expect(ruleMistake({ cron, timeZone })).toBeUndefined();
});

test('a tab from a client in another language is named', () => {
  expect(nextCronTime('30\t2 * * *', '', NOW)).toContain('has a tab');
});
