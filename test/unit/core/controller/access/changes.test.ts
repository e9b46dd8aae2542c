import { expect, test } from 'vitest';
import { saltPassword } from '../../../../../src/base/codec/scram.ts';
import { NodeRandom } from '../../../../../src/base/env/node-random.ts';
import { aclText } from '../../../../../src/base/model/acl.ts';
import { aclsOf } from '../../../../../src/base/model/grants.ts';
import { applyAccessFile } from '../../../../../src/core/controller/access/access-file.ts';
import { createAcls, deleteAcls } from '../../../../../src/core/controller/access/acls.ts';
import { alterQuotas } from '../../../../../src/core/controller/access/quotas.ts';
import { alterUsers } from '../../../../../src/core/controller/access/users.ts';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import {
  encodedRecords,
  replayEncoded,
} from '../../../../../src/core/controller/metadata-replica.ts';
import { allAcls } from '../../../../../src/core/metadata/access.ts';
import { emptyImage, replay } from '../../../../../src/core/metadata/image.ts';

const planAt = () =>
  new ChangePlan(
    replay(emptyImage, { type: 'feature-level', name: 'metadata.version', level: 8 }, 1),
    2,
  );
const [acl] = aclsOf({ user: 'ann', operation: 'Read', topic: 'ab' });
const passwords = saltPassword('secret', new NodeRandom());
const user = (more = {}) => ({
  name: 'ann',
  passwords,
  removedMechanisms: [],
  removeAll: false,
  ...more,
});
const textsIn = (plan) => [...allAcls(plan.image.access)].map(aclText).sort();

test.each([
  [{ principal: 'ann' }, 'must be User:NAME'],
  [{ principal: 'User:' }, 'must be User:NAME'],
  [{ principal: 'Node:self' }, 'must be User:NAME'],
  [{ principal: 'User:a\nb' }, 'no control character'],
  [{ host: 'example.org' }, 'must be an IP address'],
  [{ host: '10.0.0.0/8' }, 'must be an IP address'],
  [{ host: '010.0.0.1' }, 'must be an IP address'],
  [{ host: '' }, 'must be an IP address'],
  [{ name: '' }, '1 to 1024 characters'],
  [{ name: 'x'.repeat(1025) }, '1 to 1024 characters'],
  [{ name: '\ud800' }, '1 to 1024 characters'],
  [{ operation: 'read' }, 'is not one of All, Read'],
  [{ permission: '' }, 'is not one of allow, deny'],
  [{ resource: 'queue' }, 'is not one of topic, group'],
  [{ pattern: 'match' }, 'literal or prefixed'],
  [{ resource: 'cluster' }, 'kafka-cluster'],
])('ACL %# is refused, and the next one is made', (wrong, detail) => {
  const plan = planAt();
  expect(createAcls(plan, [{ ...acl, ...wrong }, acl, acl])).toEqual([
    {
      error: expect.objectContaining({
        name: 'INVALID_REQUEST',
        message: expect.stringContaining(detail),
      }),
    },
    ...[{}, {}],
  ]);
  expect(plan.records).toHaveLength(1);
});

test.each([
  [acl, 1],
  [{ name: 'ab' }, 3],
  [{ name: 'ab', pattern: 'match', resource: 'topic' }, 5],
  [{ pattern: 'prefixed' }, 2],
  [{ principal: 'User:*' }, 0],
  [{ operation: 'All' }, 0],
  [{}, 7],
])('filter %j deletes %i ACLs, and no other', (filter, count) => {
  const plan = planAt();
  const more = aclsOf({
    user: 'bob',
    operation: 'Read',
    topic: ['ab', 'a*', 'b*', '*'],
    group: 'ab',
  });
  createAcls(plan, [acl, { ...acl, name: '*', permission: 'deny' }, ...more]);
  const before = textsIn(plan);
  const [first, again] = deleteAcls(plan, [filter, filter]);
  expect([first.acls.length, plan.image.access.aclCount]).toEqual([count, 7 - count]);
  expect(again).toEqual(first);
  expect([...textsIn(plan), ...first.acls.map(aclText)].sort()).toEqual(before);
});

test.each([
  [{ name: '' }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ name: '*' }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ name: 'ANONYMOUS' }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ name: 'oidc:admin' }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ name: 'a\u202eb' }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ passwords: [{ ...passwords[0], iterations: 1 }] }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ passwords: [{ ...passwords[0], iterations: 1e9 }] }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ passwords: [{ ...passwords[0], salt: new Uint8Array(0) }] }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ passwords: [{ ...passwords[0], mechanism: 'SCRAM-SHA-512' }] }, 'UNACCEPTABLE_CREDENTIAL'],
  [{ passwords: [{ ...passwords[0], mechanism: 'constructor' }] }, 'UNSUPPORTED_SASL_MECHANISM'],
  [{ passwords: [passwords[0], passwords[0]] }, 'DUPLICATE_RESOURCE'],
  [{ passwords: [], removedMechanisms: ['SCRAM-SHA-256'] }, 'RESOURCE_NOT_FOUND'],
  [{ exists: true }, 'RESOURCE_NOT_FOUND'],
])('change of a user %# is refused', (wrong, name) => {
  const plan = planAt();
  expect(alterUsers(plan, [user(wrong)])).toMatchObject([{ error: { name } }]);
  expect(plan.records).toEqual([]);
});

test('a user ends with its last password, and is not created twice', () => {
  const plan = planAt();
  alterUsers(plan, [user()]);
  expect(alterUsers(plan, [user({ exists: false })])[0].error.name).toBe('DUPLICATE_RESOURCE');
  alterUsers(plan, [user({ passwords: [], removedMechanisms: [passwords[0].mechanism] })]);
  expect(plan.image.access.users.size).toBe(0);
});

test.each([
  [{}, 'producer_byte_rate', 1, 'a quota is for'],
  [{ user: 'a', ip: '::1' }, 'producer_byte_rate', 1, 'a quota is for'],
  [{ ip: 'localhost' }, 'connection_creation_rate', 1, 'not an IP address'],
  [{ ip: '::1' }, 'producer_byte_rate', 1, 'users and client ids'],
  [{ user: 'a' }, 'connection_creation_rate', 1, 'IP addresses'],
  [{ user: 'a' }, 'request_percentage', 1, 'there is no quota'],
  [{ user: 'a' }, 'producer_byte_rate', 0, 'above 0'],
  [{ user: 'a' }, 'producer_byte_rate', Number.NaN, 'above 0'],
  [{ user: 'a' }, 'producer_byte_rate', Number.POSITIVE_INFINITY, 'above 0'],
])('quota %j of %s %d is refused', (entity, key, value, detail) => {
  expect(alterQuotas(planAt(), [{ entity, rates: [{ key, value }] }])[0].error.message).toContain(
    detail,
  );
});

test('a snapshot keeps denials, users, quotas and the revision of the file', () => {
  const plan = planAt();
  applyAccessFile(plan, {
    revision: 3,
    users: [user()],
    acls: [acl, { ...acl, permission: 'deny', pattern: 'prefixed' }],
  });
  alterQuotas(plan, [
    { entity: { clientId: '' }, rates: [{ key: 'controller_mutation_rate', value: 0.1 }] },
  ]);
  const { access } = replayEncoded(emptyImage, encodedRecords(plan.image), 2);
  const all = (each) => [[...allAcls(each)], [...each.users], [...each.quotas], each.fileRevision];
  expect(all(access)).toEqual(all(plan.image.access));
  expect(access.aclCount).toBe(2);
});

test('a revision of the access file is applied once, so a deleted user stays deleted', () => {
  const plan = planAt();
  const apply = (revision: number) =>
    applyAccessFile(plan, { revision, users: [user()], acls: [] });
  apply(1);
  alterUsers(plan, [user({ passwords: [], removeAll: true })]);
  expect([apply(1), plan.image.access.users.size]).toEqual([false, 0]);
  expect([apply(2), plan.image.access.users.size]).toEqual([true, 1]);
});
