import { expect, test } from 'vitest';
import { groupSettings } from '../../../../src/client/group/group-options.ts';

const defaults = { requestTimeoutMs: 7 };
const settingsOf = (more) => groupSettings({ group: 'g', topics: ['t'], ...more }, defaults);

test('nothing is lost by default: a new group begins with the first record', () => {
  expect(settingsOf({})).toMatchObject({
    fetching: { from: 'earliest', onOutOfRange: 'earliest', untilEnd: false },
    session: { group: 'g', topics: ['t'], topicPattern: '', sessionTimeoutMs: 10_000 },
    isManual: false,
    commitIntervalMs: 500,
  });
  expect(settingsOf({ from: 'latest' }).fetching.onOutOfRange).toBe('earliest');
});

test('an expression is passed on as text', () => {
  const { session } = settingsOf({ topics: /^orders-/ });
  expect(session).toMatchObject({ topics: [], topicPattern: '.*(?:^orders-).*' });
});

test('an expression is refused if JavaScript and Kafka could read it differently', () => {
  for (const topics of [/shop-/, /shop-.*/, /.*-eu/, /.*a|b.*/, /[^a]/, /.*\.*/])
    expect(() => settingsOf({ topics })).toThrow('say which with ^ and $');
  for (const topics of [/.*/, /.+/, /.*-eu-.*/, /-eu$/])
    expect(settingsOf({ topics })).toBeDefined();
});

test.each([
  [{ group: '' }, 'option `group` is empty; give the id of a group'],
  [{ topics: [] }, 'has to be a list of names of topics, or a regular expression'],
  [{ topics: 't' }, 'has to be a list of names of topics'],
  [{ topics: /a/y }, "cannot have the flag 'y'"],
  [{ topics: [''] }, 'a topic is named by a text'],
  [{ commit: 'never' }, "commit must be one of 'auto', 'manual'"],
  [{ sessionTimeoutMs: 0 }, 'sessionTimeoutMs must be a whole number from 1 to 2147483647'],
  [{ from: 'tomorrow' }, "from must be one of 'earliest', 'latest'"],
  [{ until: 'end' }, 'until'],
  [{ groupId: 'g' }, 'groupId'],
])('%o is refused in words', (more, message) => {
  expect(() => settingsOf(more)).toThrow(message);
});

test('a handler has the longest time that the protocol allows, unless the user limits it', () => {
  expect(settingsOf({}).session.rebalanceTimeoutMs).toBe(2 ** 31 - 1);
  expect(settingsOf({ rebalanceTimeoutMs: 5 }).session.rebalanceTimeoutMs).toBe(5);
});

test.each([
  ['group', /^`group` has half a surrogate pair.*toWellFormed.*listGroups/],
  ['instanceId', /^`instanceId` has half a surrogate pair.*toWellFormed/],
])('half a surrogate pair in `%s` is refused', (name, message) => {
  expect(settingsOf({ [name]: 'a\u{1f600}' }).session[name]).toBe('a\u{1f600}');
  expect(() => settingsOf({ [name]: 'a\ud83d' })).toThrow(message);
});
