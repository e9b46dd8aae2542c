import { expect, test } from 'vitest';
import { nextCronTime } from '../../../../src/base/codec/cron.ts';

function times(cron: string, zone: string, from: string, count: number): string[] {
  let atMs = Date.parse(from);
  return Array.from({ length: count }, () => {
    atMs = nextCronTime(cron, zone, atMs) as number;
    return new Date(atMs).toISOString().slice(5, 16);
  });
}

test('02:30 comes once on the day that lacks it, and once on the day that has it twice', () => {
  const nightly = (from: string) => times('30 2 * * *', 'Europe/Berlin', from, 2);
  expect(nightly('2027-03-27T12:00Z')).toEqual(['03-28T01:00', '03-29T00:30']);
  expect(nightly('2027-10-30T12:00Z')).toEqual(['10-31T00:30', '11-01T01:30']);
  // As a leader asks that has delivered the first 02:30 late, within the repeated hour.
  expect(nightly('2027-10-31T01:10Z')).toEqual(['11-01T01:30', '11-02T01:30']);
});

test('a list of hours counts as fixed times, and a step keeps its pace', () => {
  const autumn = (cron: string) => times(cron, 'Europe/Berlin', '2027-10-30T23:50Z', 3);
  expect(autumn('30 2,14 * * *')).toEqual(['10-31T00:30', '10-31T13:30', '11-01T01:30']);
  expect(autumn('0 * * * *')).toEqual(['10-31T00:00', '10-31T01:00', '10-31T02:00']);
});

test('without a zone the time is UTC', () => {
  expect(times('@daily', '', '2027-06-01T12:00Z', 1)).toEqual(['06-02T00:00']);
  expect(times('0/20 * * * *', '', '2027-06-01T12:00Z', 1)).toEqual(['06-01T12:20']);
});

test.each([
  ['0 0 30 2 *', '', 'matches no date'],
  ['61 * * * *', '', 'Invalid value for minute'],
  ['* * * *', '', 'is not valid'],
  ['0 0 0 1 1 * 2030', '', 'is not valid'],
  ['2030-01-01T00:00:00', '', 'is not an expression'],
  [`${'1,'.repeat(200)}1 * * * *`, '', 'up to 256 characters'],
  ['* * * * *', 'Europe/Atlantis', 'knows no time zone "Europe/Atlantis"'],
  ['* * * * *', 'UTC 1', 'knows no time zone'],
])('%s in %j is refused', (cron, zone, reason) => {
  expect(nextCronTime(cron, zone, 0)).toContain(reason);
});
