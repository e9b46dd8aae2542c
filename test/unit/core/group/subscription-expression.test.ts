import { expect, test } from 'vitest';
import { ApiError } from '../../../../src/base/model/errors.ts';
import { matchingTopics } from '../../../../src/core/group/subscription-expression.ts';
import { cpuMs } from '../../../support/cpu-time.ts';

test('topics that come and go change what an expression matches', () => {
  const first = matchingTopics('a.*', ['a1', 'a3', 'b1']);
  expect(first).toEqual(['a1', 'a3']);
  expect(matchingTopics('a.*', ['a1', 'a2', 'a3', 'b1'])).toEqual(['a1', 'a2', 'a3']);
  expect(matchingTopics('a.*', ['a2', 'b1', 'b2'])).toEqual(['a2']);
  expect(matchingTopics('b.*', ['a2', 'b1', 'b2'])).toEqual(['b1', 'b2']);
  expect(matchingTopics('a.*', [])).toEqual([]);
});

test('a topic that does not match leaves the same list', () => {
  const before = matchingTopics('c.*', ['c1', 'c2']);
  expect(matchingTopics('c.*', ['c1', 'c2', 'd'])).toBe(before);
});

test('a wrong expression is refused by name, also where there are no topics', () => {
  for (const names of [['a'], []]) {
    try {
      matchingTopics('[a', names);
      expect.unreachable();
    } catch (error) {
      expect(error).toBeInstanceOf(ApiError);
      expect(error.error.name).toBe('INVALID_REGULAR_EXPRESSION');
      expect(error.message).toContain('"[a"');
    }
  }
});

test('a new topic costs no second look at ten thousand others', () => {
  const names = Array.from({ length: 10_000 }, (_, at) => `topic-${10_000 + at}`);
  const expressions = Array.from({ length: 200 }, (_, at) => `topic-.*${at}`);
  for (const each of expressions) matchingTopics(each, names);
  const more = [...names, 'topic-99999'];
  const start = cpuMs();
  for (const each of expressions) matchingTopics(each, more);
  // To look at all names takes some seconds.
  expect(cpuMs() - start).toBeLessThan(500);
  expect(matchingTopics('topic-.*99', more)).toContain('topic-99999');
});

test('an internal topic matches only an expression that names it', () => {
  const names = ['__consumer_offsets', 'a'];
  expect(matchingTopics('.*', names)).toEqual(['a']);
  expect(matchingTopics('a|__consumer_.*', names)).toEqual(names);
});
