import { expect, test } from 'vitest';
import { beat, groupWith, join, topic, topicsOf } from './modern-fixtures.ts';

test.each([
  [beat('m', -3), /INVALID_REQUEST: the member epoch is -3; 0 joins/],
  [beat('m', -2), /INVALID_REQUEST: only a member with an instance id/],
  [beat('', 3), /INVALID_REQUEST: the member id is empty/],
  [beat('m'.repeat(1001), 3), /1001 characters; at most 1000/],
  [beat('m', 3, { groupId: '' }), /INVALID_REQUEST: the group id is empty/],
  [join('m', ['a'], { instanceId: '' }), /INVALID_REQUEST: the instance id is empty/],
  [join('m', ['a'], { rackId: '' }), /INVALID_REQUEST: the rack id is empty/],
  [join('m', null), /INVALID_REQUEST: a joining member subscribes to topics/],
  [join('m', ['']), /INVALID_REQUEST: the name of a topic is empty/],
  [join('m', new Array(10_001).fill('a')), /10001 topics are subscribed to; at most 10000/],
  [join('m', ['a'], { rebalanceTimeoutMs: null }), /a joining member says how long/],
  [join('m', ['a'], { rebalanceTimeoutMs: -5 }), /time-out is -5 ms; it is at least 0/],
  [join('m', ['a'], { ownedPartitions: null }), /a joining member has no partitions/],
  [
    join('m', ['a'], { ownedPartitions: [{ topicId: topic('a', 1).topicId, partitions: [0] }] }),
    /a joining member has no partitions/,
  ],
  [
    join('m', ['a'], { serverAssignor: 'x' }),
    /UNSUPPORTED_ASSIGNOR: .*"x"; there are: uniform, range/,
  ],
  [join('m', [], { subscribedTopicRegex: '(' }), /INVALID_REGULAR_EXPRESSION: .*"\("/],
])('the request %o is refused and changes nothing', (request, reason) => {
  const group = groupWith(topicsOf(topic('a', 1)));
  expect(group.refusal(request)).toMatch(reason);
});

test('a member may join before its pattern matches a topic', () => {
  const group = groupWith(topicsOf(topic('a', 1)));
  expect(group.refusal(join('m', []))).toBe('none');
});
