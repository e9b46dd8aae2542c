import { expect, test } from 'vitest';
import { aclsOf } from '../../../../src/base/model/grants.ts';
import { decidingAcl, isAllowed, isAllowedOnAny } from '../../../../src/core/access/decision.ts';
import { denial, reasonOf } from '../../../../src/core/access/wording.ts';
import { noAccess, replayAccess } from '../../../../src/core/metadata/access.ts';

const imageOf = (...grants) =>
  grants
    .flatMap((grant) => aclsOf({ user: 'ann', ...grant }))
    .reduce((image, acl) => replayAccess(image, { type: 'acl', ...acl }), noAccess);
const ann = { principal: 'User:ann', host: '10.0.0.1' };
const rightOf = (text: string) => {
  const [operation, resource, name = 'kafka-cluster'] = text.split(' ');
  return { operation, resource, name };
};
const read = (topic: string, more = {}) => ({ operation: 'Read', topic, ...more });

test.each([
  ['no ACL', 'Read topic a', []],
  ['another operation', 'Write topic a', [read('a')]],
  ['another topic', 'Read topic b', [read('a')]],
  ['a literal name that is a prefix', 'Read topic ab', [read('a')]],
  ['another case', 'Read topic A', [read('a')]],
  ['a name that collides in metrics', 'Read topic a_b', [read('a.b')]],
  ['a group of that name', 'Read topic a', [{ group: 'a' }]],
  ['a topic of that name', 'Read group a', [read('a')]],
  [
    'a topic with the name of the cluster',
    'Alter cluster',
    [{ operation: 'All', topic: 'kafka-cluster' }],
  ],
  ['all rights on the cluster', 'Read topic a', [{ operation: 'All', cluster: true }]],
  ['a longer prefix', 'Read topic ab', [read('abc*')]],
  ['a prefix that nearly fits', 'Read topic orders2', [read('orders.*')]],
  ['a prefix in the middle', 'Read topic my.orders', [read('orders*')]],
  ['another user', 'Read topic a', [read('a', { user: 'bob' })]],
  ['a user whose name begins alike', 'Read topic a', [read('a', { user: 'an*' })]],
  ['another host', 'Read topic a', [read('a', { host: '10.0.0.2' })]],
  ['a host that begins alike', 'Read topic a', [read('a', { host: '10.0.0.11' })]],
  ['a denial', 'Read topic a', [read('a'), read('a', { deny: true })]],
  ['a denial that came first', 'Read topic a', [read('a', { deny: true }), read('a')]],
  ['a denied prefix', 'Read topic ab', [read('ab'), read('a*', { deny: true })]],
  ['a denied wildcard', 'Read topic a', [read('a'), read('*', { deny: true })]],
  ['a denial for everybody', 'Read topic a', [read('a'), read('a', { deny: true, user: '*' })]],
  ['a denial of All', 'Read topic a', [read('a'), { operation: 'All', topic: 'a', deny: true }]],
  [
    'a denial against an administrator',
    'Read topic a',
    [{ admin: true }, read('a', { deny: true })],
  ],
  [
    'a denial of the host in the spelling of IPv6',
    'Read topic a',
    [read('a'), read('a', { deny: true, host: '::ffff:10.0.0.1' })],
  ],
  [
    'a denial of an implied right',
    'Describe topic a',
    [read('a'), { operation: 'Describe', topic: 'a', deny: true }],
  ],
  ['Describe, which implies nothing', 'Read topic a', [{ operation: 'Describe', topic: 'a' }]],
  ['Create, which implies nothing', 'Describe topic a', [{ operation: 'Create', topic: 'a' }]],
  [
    'Alter, which is not AlterConfigs',
    'DescribeConfigs topic a',
    [{ operation: 'Alter', topic: 'a' }],
  ],
  ['a wildcard on the offsets of all groups', 'Read topic __consumer_offsets', [{ admin: true }]],
  ['a prefix on the scheduled records', 'Read topic __scheduled', [read('__scheduled*')]],
  ['a topic right on the redriven jobs of a queue', 'Read topic __redrive.q', [read('*')]],
  [
    'a denial of the redriven jobs',
    'Read topic __redrive.q',
    [{ group: 'q' }, read('__redrive.q', { deny: true })],
  ],
  ['a wildcard', 'Create topic __scheduled', [{ producer: '*' }]],
  ['a wildcard', 'Create topic __redrive.q', [{ producer: '*' }]],
  ['a worker that would add jobs', 'Write topic __redrive.q', [{ group: 'q' }]],
])('%s does not allow %s', (_, right, grants) => {
  expect(isAllowed(imageOf(...grants), ann, rightOf(right))).toBe(false);
});

test.each([
  ['Read topic a', [read('a')]],
  ['Read topic a', [read('a*')]],
  ['Read topic a.b', [read('a.*'), read('longer.*')]],
  ['Read topic a', [read('*', { user: '*' })]],
  ['Read topic a', [read('a', { host: '10.0.0.1' }), read('a', { deny: true, host: '10.0.0.2' })]],
  ['Describe topic a', [read('a')]],
  ['Describe topic a', [{ operation: 'Write', topic: 'a' }, read('a', { deny: true })]],
  ['DescribeConfigs cluster', [{ operation: 'AlterConfigs', cluster: true }]],
  ['Read topic __consumer_offsets', [read('__consumer_offsets')]],
  ['Read topic __redrive.q', [{ group: 'q' }]],
  ['Write transactional-id x', [{ admin: true }]],
])('%s is allowed by %j', (right, grants) => {
  expect(isAllowed(imageOf(...grants), ann, rightOf(right))).toBe(true);
});

test('a right on any topic needs one that no denial covers', () => {
  const mayRead = (...grants) => isAllowedOnAny(imageOf(...grants), ann, 'Read', 'topic');
  expect(mayRead({ group: 'a' }, { producer: 'a' })).toBe(false);
  expect(mayRead(read('ab'), read('a*', { deny: true }))).toBe(false);
  expect(mayRead(read('a*'), read('*', { deny: true }))).toBe(false);
  expect(mayRead(read('a*'), read('a', { deny: true }))).toBe(true);
  expect(mayRead(read('*'), read('a*', { deny: true }))).toBe(true);
});

test('a refusal has a command that is safe to paste, or none', () => {
  const detail = (name: string) =>
    denial('User:CN=a b', { operation: 'Read', resource: 'group', name }, false).detail;
  expect(detail('g')).toBe(
    `User:CN=a b lacks the right Read on group "g"; to grant it, run: varve acl grant 'CN=a b' --group g`,
  );
  expect(detail("'; rm x")).toContain(`--group ''\\''; rm x'`);
  for (const name of ['*', 'a*', 'a\nb', 'x'.repeat(30_000)])
    expect(detail(name)).not.toContain('varve');
  expect(detail('x'.repeat(30_000)).length).toBeLessThan(500);
});

test.each([
  ['Write topic a', ['--producer a']],
  ['Read topic a', ['--consumer a']],
  ['Describe topic a', ['--producer a', '--consumer a']],
  ['Write transactional-id a', ['--transactional-id a']],
  ['Read topic __redrive.q', ['--group q']],
  ['Delete topic a', ['--operation Delete --topic a']],
  ['Alter cluster', ['--operation Alter --cluster']],
])('the refusal of %s advises %j', (right, options) => {
  const { detail } = denial('User:ann', rightOf(right), false);
  expect(detail.match(/(?<=varve acl grant ann )[^;]*/g)).toEqual(options);
});

test('the reason names the ACL that decides', () => {
  const right = rightOf('Describe topic ab');
  expect(reasonOf('User:ann', right, decidingAcl(imageOf(read('a*')), ann, right))).toBe(
    'this ACL allows Describe on topic "ab", as Read implies Describe: allow User:ann Read on every topic that begins with "a"',
  );
});
