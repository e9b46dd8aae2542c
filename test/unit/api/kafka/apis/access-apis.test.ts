import { pbkdf2Sync } from 'node:crypto';
import { expect, test } from 'vitest';
import { accessOf } from '../../../../support/access-world.ts';
import { codesIn, logIn } from '../../../../support/kafka-rights.ts';
import { atLevel } from '../../../../support/older-level.ts';
import { securedWorld } from '../secured-world.ts';

/** In this mode these APIs need no login. */
async function open() {
  const secured = await securedWorld({ 'access.mode': 'audit' });
  return { ...secured, call: secured.connect({ needsSasl: false }).call };
}

const ACL = {
  resourceType: 2,
  resourceName: 'or',
  resourcePatternType: 4,
  principal: 'User:a',
  host: '*',
  operation: 4,
  permissionType: 2,
};
const ANY = {
  resourceTypeFilter: 1,
  patternTypeFilter: 1,
  operation: 1,
  permissionType: 1,
  resourceNameFilter: null,
  principalFilter: null,
  hostFilter: null,
};

test("Kafka's numbers of an ACL mean what they mean there", async () => {
  const { call, world } = await open();
  const other = {
    ...ACL,
    resourceType: 5,
    resourcePatternType: 3,
    operation: 12,
    permissionType: 3,
  };
  expect(codesIn(await call('CreateAcls', 3, { creations: [ACL, other] }))).toEqual([]);
  expect(
    world.useCases
      .listAcls({})
      .acls.map((acl) => `${acl.permission} ${acl.operation} ${acl.pattern} ${acl.resource}`)
      .sort(),
  ).toEqual(['allow IdempotentWrite literal transactional-id', 'deny Write prefixed topic']);
  const filter = { ...ANY, patternTypeFilter: 2, resourceNameFilter: 'orders' };
  const acls = [{ principal: 'User:a', host: '*', operation: 4, permissionType: 2 }];
  const resource = { resourceType: 2, resourceName: 'or', patternType: 4 };
  expect((await call('DescribeAcls', 1, filter)).resources).toEqual([{ ...resource, acls }]);
  expect((await call('DeleteAcls', 3, filter)).filterResults).toMatchObject([
    { matchingAcls: [{ ...resource, ...acls[0] }] },
  ]);
  expect(world.useCases.listAcls({}).acls).toHaveLength(1);
});

test.each([
  ...[0, 1, 6, 7, 99, -1].map((resourceType) => ({ resourceType })),
  ...[0, 1, 2].map((resourcePatternType) => ({ resourcePatternType })),
  ...[0, 1, 13].map((operation) => ({ operation })),
  ...[0, 1].map((permissionType) => ({ permissionType })),
  { principal: 'a' },
  { resourceName: '' },
])('an ACL with %j is refused, and the next one is made', async (wrong) => {
  const { call, world } = await open();
  const { results } = await call('CreateAcls', 3, { creations: [{ ...ACL, ...wrong }, ACL] });
  expect(results.map(codesIn)).toEqual([[42], []]);
  expect(world.useCases.listAcls({}).acls).toHaveLength(1);
});

test.each([
  [{ resourceTypeFilter: 0 }, [42]],
  [{ patternTypeFilter: 0 }, [42]],
  [{ operation: 0 }, [42]],
  [{ permissionType: 9 }, [42]],
  [{ resourceTypeFilter: 6 }, []],
  [{ operation: 14 }, []],
  [{ principalFilter: '' }, []],
])('a filter with %j deletes nothing', async (odd, codes) => {
  const { call, world } = await open();
  await call('CreateAcls', 3, ACL);
  expect(codesIn(await call('DeleteAcls', 3, { ...ANY, ...odd }))).toEqual(codes);
  expect(world.useCases.listAcls({}).acls).toHaveLength(1);
});

const entityOf = (deps: object) =>
  Object.entries(deps).map(([entityType, entityName]) => ({ entityType, entityName }));
const RATE = { key: 'producer_byte_rate', value: 1.5 };

test('quotas are set, found by their parts, and removed', async () => {
  const { call } = await open();
  const entities = [
    { user: 'a' },
    { user: null },
    { user: 'a', 'client-id': null },
    { 'client-id': 'c' },
  ];
  for (const deps of entities)
    await call('AlterClientQuotas', 1, { entity: entityOf(deps), ...RATE });
  const found = async (matchType: number, match: string | null, strict: boolean) =>
    (await call('DescribeClientQuotas', 1, { entityType: 'user', matchType, match, strict }))
      .entries;
  expect(await found(0, 'a', true)).toEqual([{ entity: entityOf({ user: 'a' }), values: [RATE] }]);
  expect(await found(1, null, false)).toMatchObject([{ entity: entityOf({ user: null }) }]);
  expect(await found(0, 'a', false)).toHaveLength(2);
  expect(await found(2, null, false)).toHaveLength(3);
  await call('AlterClientQuotas', 0, { entity: entityOf({ user: 'a' }), ...RATE, remove: true });
  expect(await found(0, 'a', true)).toEqual([]);
  expect(
    codesIn(
      await call('DescribeClientQuotas', 1, { entityType: 'user', matchType: 0, match: null }),
    ),
  ).toEqual([42]);
});

test.each([
  [{ entity: entityOf({ user: '' }) }, /null means the default/],
  [{ entity: entityOf({ user: 'a', team: 'b' }) }, /"team" is not one of/],
  [{ entity: [...entityOf({ user: 'a' }), ...entityOf({ user: 'b' })] }, /stands twice/],
  [{ entity: [] }, /is for a user/],
  [{ key: 'request_percentage' }, /there is no quota/],
  [{ value: Number.NaN }, /above 0/],
])('a quota with %j is refused', async (wrong, why) => {
  const { call, world } = await open();
  const { entries } = await call('AlterClientQuotas', 1, {
    entity: entityOf({ user: 'a' }),
    ...RATE,
    ...wrong,
  });
  expect(entries).toMatchObject([{ errorCode: 42, errorMessage: expect.stringMatching(why) }]);
  expect(world.useCases.listQuotas().quotas).toEqual([]);
});

const salt = Buffer.from('some grains');
const USER = {
  name: 'a',
  mechanism: 2,
  iterations: 8192,
  salt,
  saltedPassword: pbkdf2Sync('pw', salt, 8192, 64, 'sha512'),
};

test('a user is made, described, logs in with its one mechanism, and is deleted', async () => {
  const { call, connect } = await open();
  await call('AlterUserScramCredentials', 0, { ...USER, deletions: [] });
  expect((await call('DescribeUserScramCredentials', 0, { users: null })).results).toMatchObject([
    { user: 'a', credentialInfos: [{ mechanism: 2, iterations: 8192 }] },
  ]);
  expect((await logIn(connect().call, 'a', 'pw', 'SCRAM-SHA-512')).errorCode).toBe(0);
  expect((await logIn(connect().call, 'a', 'pw', 'SCRAM-SHA-256')).errorCode).toBe(58);
  const twice = await call('DescribeUserScramCredentials', 0, {
    users: [{ name: 'a' }, { name: 'a' }],
  });
  expect(twice.results).toMatchObject([{ errorCode: 92 }]);
  await call('AlterUserScramCredentials', 0, { ...USER, upsertions: [] });
  expect(codesIn(await call('DescribeUserScramCredentials', 0, { name: 'a' }))).toEqual([91]);
});

async function withOldPassword() {
  const { call, connect, world } = await open();
  await accessOf(world).setPassword('a', 'old');
  const set = (mechanism: 1 | 2, password: string) => {
    const [bytes, digest] = mechanism === 1 ? [32, 'sha256'] : [64, 'sha512'];
    const saltedPassword = pbkdf2Sync(password, salt, 8192, bytes, digest);
    return call('AlterUserScramCredentials', 0, {
      ...USER,
      mechanism,
      saltedPassword,
      deletions: [],
    });
  };
  return {
    set,
    remove: (mechanism: 1 | 2) =>
      call('AlterUserScramCredentials', 0, { ...USER, mechanism, upsertions: [] }),
    async ways(password: string) {
      const ways: number[] = [];
      for (const bits of [256, 512])
        if ((await logIn(connect().call, 'a', password, `SCRAM-SHA-${bits}`)).errorCode === 0)
          ways.push(bits);
      return ways;
    },
  };
}

test.each([
  [1, 256],
  [2, 512],
] as const)(
  'a password of both mechanisms ends with that of mechanism %i',
  async (mechanism, bits) => {
    const rotated = await withOldPassword();
    await rotated.set(mechanism, 'new');
    expect([await rotated.ways('old'), await rotated.ways('new')]).toEqual([[], [bits]]);
    const deleted = await withOldPassword();
    await deleted.remove(mechanism);
    expect(await deleted.ways('old')).toEqual([]);
  },
);

test('passwords that are set one by one stay apart, as in Kafka', async () => {
  const { set, remove, ways } = await withOldPassword();
  await set(2, 'first');
  for (const mechanism of [1, 2] as const) await set(mechanism, 'new');
  expect(await ways('new')).toEqual([256, 512]);
  await remove(1);
  expect(await ways('new')).toEqual([512]);
});

test('at level 8, too, two calls set both mechanisms', async () => {
  const { set, ways } = await atLevel(8, withOldPassword);
  for (const password of ['new', 'newer']) {
    for (const mechanism of [1, 2] as const) await set(mechanism, password);
    expect(await ways(password)).toEqual([256, 512]);
  }
});

test.each([
  [{ mechanism: 0 }, 33],
  [{ mechanism: 1 }, 93],
  [{ iterations: 1 }, 93],
  [{ iterations: 1e9 }, 93],
  [{ name: 'ANONYMOUS' }, 93],
  [{ deletions: [{ name: 'a', mechanism: 2 }] }, 92],
])('a password with %j is refused', async (wrong, code) => {
  const { call, world } = await open();
  expect(
    codesIn(await call('AlterUserScramCredentials', 0, { ...USER, deletions: [], ...wrong })),
  ).toEqual([code]);
  expect(world.useCases.listUsers().users).toEqual([]);
});

test('DescribeAcls answers with the ACLs of all pages', async () => {
  const { call } = await open();
  const creations = Array.from({ length: 1_200 }, (_, n) => ({ ...ACL, principal: `User:${n}` }));
  await call('CreateAcls', 3, { creations });
  const { resources } = await call('DescribeAcls', 3, ANY);
  expect(resources.map(({ acls }) => acls.length)).toEqual([1_200]);
});
