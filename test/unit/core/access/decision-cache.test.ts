import { expect, test } from 'vitest';
import { aclsOf } from '../../../../src/base/model/grants.ts';
import { DecisionCache } from '../../../../src/core/access/decision-cache.ts';
import { noAccess, replayAccess } from '../../../../src/core/metadata/access.ts';

const [acl] = aclsOf({ user: 'ann', operation: 'Read', topic: 'a', host: '10.0.0.1' });
const granted = replayAccess(noAccess, { type: 'acl', ...acl });
const ann = { principal: 'User:ann', host: '10.0.0.1' };
const right = { operation: 'Read', resource: 'topic', name: 'a' };

test('a decision holds only for the ACLs that made it', () => {
  const cache = new DecisionCache();
  const denied = replayAccess(granted, { type: 'acl', ...acl, permission: 'deny' });
  const revoked = replayAccess(granted, { type: 'remove-acl', ...acl });
  const states = [noAccess, granted, granted, denied, granted, revoked];
  const decisions = states.map((state) => cache.isAllowed(state, ann, right));
  expect(decisions).toEqual([false, true, true, false, true, false]);
});

test.each([
  ['principal', { principal: 'User:bob' }, {}],
  ['host', { host: '10.0.0.2' }, {}],
  ['operation', {}, { operation: 'Write' }],
  ['resource', {}, { resource: 'group' }],
  ['name', {}, { name: 'b' }],
  ['end of the principal', { principal: 'User:ann1', host: '0.0.0.1' }, {}],
  ['end of the host', { host: '10.0.0.' }, { name: '1a' }],
])('a question with another %s gets its own decision', (_, who, what) => {
  const cache = new DecisionCache();
  expect(cache.isAllowed(granted, ann, right)).toBe(true);
  expect(cache.isAllowed(granted, { ...ann, ...who }, { ...right, ...what })).toBe(false);
});
