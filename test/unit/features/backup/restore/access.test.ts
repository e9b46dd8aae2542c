import { expect, test } from 'vitest';
import { saltPassword } from '../../../../../src/base/codec/scram.ts';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import { aclsOf } from '../../../../../src/base/model/grants.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import {
  checkFirstAccess,
  type FirstAccess,
  identityOf,
} from '../../../../../src/server/security/access-file.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { passwordOf } from '../../../../support/secured-world.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { startFollower, twoSites } from '../standby/two-sites.ts';

const WRITERS = ['shop', 'dismissed', 'revoked'];
const auth = passwordOf('root');
const secondPassword = { username: 'shop', password: 'the second password' };

/** As a node does with its `access.file`. Returns the admin of root. */
async function seed(world: BackupWorld, revision = 1) {
  const { controller } = world.cluster.servers.node(1).server!.broker.services;
  const users = ['root', ...WRITERS].map((name) => ({
    name,
    passwords: saltPassword(passwordOf(name).password, world.env.random),
    removedMechanisms: [],
    removeAll: false,
  }));
  const grants = [
    { user: 'root', admin: true },
    ...WRITERS.map((user) => ({ user, producer: 't' })),
  ];
  await world.run(
    controller.applyAccessFile({ revision, users, acls: grants.flatMap(aclsOf) }, nodeCaller),
  );
  await world.pass(50);
  const root = (await anotherClient(world, { auth })).admin();
  await world.run(root.alterBrokerConfigs({ set: { 'access.mode': 'enforce' } }));
  return root;
}

async function changedSinceItsFile() {
  const world = await backupWorld();
  const { run } = world;
  await world.cluster.addTopic('t');
  await run(world.admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  const root = await seed(world);
  await run(root.setPassword('shop', secondPassword.password));
  await run(root.revoke({ user: 'revoked', producer: 't' }));
  await run(root.deleteUser('dismissed'));
  await world.backUp({ auth });
  return { world, root };
}

async function whoWrites(world: BackupWorld) {
  const outcomes: boolean[] = [];
  for (const login of [...WRITERS.map(passwordOf), secondPassword]) {
    const sending = anotherClient(world, { auth: login }).then((client) =>
      world.run(client.producer().send({ topic: 't', value: 'x' })),
    );
    outcomes.push(
      await sending.then(
        () => true,
        () => false,
      ),
    );
  }
  return outcomes;
}

test('the backup wins over the access file, but not over the login or what people have made', async () => {
  const other = await (await changedSinceItsFile()).world.another();
  const root = await seed(other);
  await other.run(root.createUser('rescuer', 'password of rescuer'));
  await other.run(root.grant({ user: 'rescuer', admin: true }));
  const { plan } = await other.restore({ auth });
  expect(plan.users.map(({ user, fate }) => `${user} ${fate}`)).toEqual([
    'dismissed removed',
    'rescuer kept',
    'revoked replaced',
    'root kept',
    'shop replaced',
  ]);
  expect(await whoWrites(other)).toEqual([false, false, false, true]);
  expect(other.warnings).toContainEqual(expect.stringMatching(/^user root .* logs in with it/));
  const request = { user: 'rescuer', operation: 'Alter', cluster: true };
  expect(await other.run(root.explainAccess(request))).toMatchObject({ allowed: true });
});

test('a password that was set in the new cluster stays', async () => {
  const other = await (await changedSinceItsFile()).world.another();
  await other.run((await seed(other)).setPassword('shop', passwordOf('shop').password));
  await other.restore({ auth });
  expect(await whoWrites(other)).toEqual([true, false, false, false]);
});

test('an access file of a higher revision wins, and the plan names what it brings back', async () => {
  const other = await (await changedSinceItsFile()).world.another();
  await seed(other, 2);
  await other.restore({ auth });
  expect(await whoWrites(other)).toEqual([true, true, true, false]);
  for (const subject of ['user shop', 'user dismissed', 'User:revoked'])
    expect(other.warnings).toContainEqual(expect.stringMatching(`${subject}.*has revision 2`));
});

const FILE = {
  users: Object.fromEntries(['root', ...WRITERS].map((name) => [name, passwordOf(name).password])),
  grants: [{ user: 'root', admin: true }, ...WRITERS.map((user) => ({ user, producer: 't' }))],
};
const { dismissed: _, ...STAYING } = FILE.users;
const DENIAL = { user: 'shop', group: 'g', deny: true };
const EDITED = {
  users: { ...STAYING, shop: secondPassword.password },
  grants: [...FILE.grants.slice(0, 2), DENIAL],
};

/** As a node does that starts with each of these files in turn. Returns the admin of root. */
async function startWith(world: BackupWorld, ...files: FirstAccess[]) {
  const { broker, image } = world.cluster.servers.node(1).server!;
  for (const given of files) {
    const file = checkFirstAccess(given, Error);
    const own = await world.run(identityOf(file, image, world.env.timers));
    const users = file.users.map(([name, password]) => ({
      name,
      passwords: saltPassword(password, world.env.random),
      removedMechanisms: [],
      removeAll: false,
    }));
    const request = { ...file, users, identity: { ...own, nodeId: 1, directoryId: 'd' } };
    await world.run(broker.services.controller.applyAccessFile(request, nodeCaller));
    await world.pass(50);
  }
  const root = (await anotherClient(world, { auth })).admin();
  await world.run(root.alterBrokerConfigs({ set: { 'access.mode': 'enforce' } }));
  return root;
}

async function backedUpWith(...files: FirstAccess[]) {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  const root = await startWith(world, ...files);
  await world.backUp({ auth });
  return { world, root, other: await world.another({ seed: 2 }) };
}

test('what a higher revision took away after the backup stays away', async () => {
  const { other } = await backedUpWith(FILE);
  const root = await startWith(other, { ...EDITED, revision: 2 });
  await other.restore({ auth });
  expect(await whoWrites(other)).toEqual([false, false, false, true]);
  expect((await other.run(root.listUsers())).map(({ name }) => name)).not.toContain('dismissed');
  expect(await other.run(root.listAcls({ permission: 'deny' }))).toEqual(aclsOf(DENIAL));
  for (const subject of ['user dismissed', 'User:revoked'])
    expect(other.warnings).toContainEqual(expect.stringMatching(`${subject}.*--revive`));
});

test('an unknown file of the same revision needs a confirmation, and then the backup wins', async () => {
  const { other } = await backedUpWith(EDITED);
  await startWith(other, FILE);
  await expect(other.restore({ auth })).rejects.toThrow(/raise its revision above 1.*--yes/);
  await other.restore({ auth, force: true });
  expect(await whoWrites(other)).toEqual([false, false, false, true]);
});

test('what an edit took away after the backup comes back on request', async () => {
  const { other } = await backedUpWith(FILE);
  await startWith(other, EDITED);
  await other.restore({ auth, revives: true });
  expect(await whoWrites(other)).toEqual([true, true, true, false]);
});

test('a promotion does not open an excluded topic to a user who is denied it', async () => {
  const { original, standby } = await twoSites();
  await original.cluster.addTopic('t');
  const grants = [
    { user: 'shop', consumer: '*' },
    { user: 'shop', consumer: 't', deny: true },
  ];
  const file = { ...FILE, grants: [FILE.grants[0], ...grants] };
  for (const site of [original, standby]) await startWith(site, file);
  const [ofOriginal, ofStandby] = [
    await anotherClient(original, { auth }),
    await anotherClient(standby, { auth }),
  ];
  await original.backUp({ auth });
  const follower = startFollower(standby, ofStandby);
  await follower.next();
  follower.abort();
  await standby.run(follower.ended);
  await original.run(createBackup({ ...original.depsOf(ofOriginal), excluded: ['t'] }));
  await expect(standby.restore({ auth })).rejects.toThrow(/User:shop could read t.standby.*--yes/);
  await standby.restore({ auth, force: true });
});

test('a file from before an edit revives nothing', async () => {
  const { other } = await backedUpWith(FILE, EDITED);
  await startWith(other, FILE);
  await other.restore({ auth });
  expect(await whoWrites(other)).toEqual([false, false, false, true]);
});

test('an edited file revives nothing that a command has taken away', async () => {
  const { world, root, other } = await backedUpWith(FILE);
  await world.run(root.setPassword('shop', secondPassword.password));
  await world.run(root.revoke({ user: 'revoked', producer: 't' }));
  await world.run(root.deleteUser('dismissed'));
  await world.backUp({ auth });
  await startWith(other, { ...FILE, grants: [...FILE.grants, DENIAL] });
  await other.restore({ auth, force: true });
  expect(await whoWrites(other)).toEqual([false, false, false, true]);
});

test('a login that the ACLs of the backup would stop is refused before the first change', async () => {
  const { world, root } = await changedSinceItsFile();
  await world.run(root.grant({ user: 'root', operation: 'Read', group: 'g', deny: true }));
  await world.backUp({ auth });
  const other = await world.another();
  const newRoot = await seed(other);
  await expect(other.restore({ auth })).rejects.toThrow(/Read on group "?g"? under the ACLs/);
  expect(await other.run(newRoot.listUsers())).toHaveLength(4);
});

/** Monday's backup, and Tuesday's after three were shut out and one was let in. */
async function olderBackup() {
  const world = await backupWorld();
  const { run } = world;
  await world.cluster.addTopic('t');
  const root = await seed(world);
  await run(root.grant({ user: 'shop', consumer: 't', deny: true, host: '10.0.0.1' }));
  const { id: backup } = await world.backUp({ auth });
  await run(root.setPassword('shop', secondPassword.password));
  await run(root.revoke({ user: 'revoked', producer: 't' }));
  await run(root.deleteUser('dismissed'));
  await run(root.revoke({ user: 'shop', consumer: 't', deny: true, host: '10.0.0.1' }));
  await run(root.grant({ user: 'revoked', operation: 'Read', topic: 't', deny: true }));
  await run(root.createUser('intruder', 'password of intruder'));
  await run(root.grant(['intruder', 'revoked'].map((user) => ({ user, admin: true }))));
  await world.backUp({ auth });
  const other = await world.another();
  return { other, backup, root: await seed(other) };
}

test('an older backup gets the removals, denials and passwords of the newest, and no right that it adds', async () => {
  const { other, backup, root } = await olderBackup();
  const { plan } = await other.restore({ backup, auth });
  expect(await whoWrites(other)).toEqual([false, false, false, true]);
  expect((await other.run(root.listUsers())).map(({ name }) => name)).not.toContain('intruder');
  expect(plan.rights.filter(({ acl }) => acl.principal === 'User:intruder')).toEqual([]);
  const denied = plan.rights.filter(({ acl }) => acl.permission === 'deny');
  expect(new Set(denied.map(({ acl }) => acl.principal))).toEqual(
    new Set(['User:shop', 'User:revoked']),
  );
});

test('an older backup gives its own users and rights on request', async () => {
  const { other, backup } = await olderBackup();
  await other.restore({ backup, auth, revives: true });
  expect(await whoWrites(other)).toEqual([true, true, true, false]);
});

test('an older backup of an open cluster gets the mode of the newest', async () => {
  const world = await backupWorld();
  const { id: backup } = await world.backUp();
  await seed(world);
  await world.backUp({ auth });
  const { plan } = await (await world.another()).restore({ backup, isDryRun: true });
  expect(plan.settings).toEqual({ 'access.mode': 'enforce' });
});

const UNCONFIRMED = { code: 'POLICY_VIOLATION', reason: 'unconfirmed' };

/** The intern reads all topics but t. */
async function withIntern() {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  const root = await seed(world);
  const read = { user: 'intern', operation: 'Read' };
  await world.run(root.grant({ ...read, topic: '*' }));
  await world.run(root.grant({ ...read, topic: 't', deny: true }));
  await world.backUp({ auth });
  const deny = (topic: string) => world.run(root.grant({ ...read, topic, deny: true }));
  return { world, root, read, deny };
}

test('a copy that more users could read than the original needs a confirmation', async () => {
  const { world, root, deny } = await withIntern();
  await expect(world.restore({ topic: 't', as: 'copy', auth })).rejects.toMatchObject({
    ...UNCONFIRMED,
    message: expect.stringContaining('User:intern could read copy'),
  });
  expect((await world.run(root.listTopics())).map(({ name }) => name)).not.toContain('copy');
  const { plan } = await world.restore({ topic: 't', as: 'copy', auth, isDryRun: true });
  expect(plan.warnings).toContainEqual(expect.stringContaining('User:intern'));
  await world.restore({ topic: 't', as: 'confirmed', auth, force: true });
  await deny('copy');
  await world.restore({ topic: 't', as: 'copy', auth });
});

test('a topic does not come back without the denial that it had', async () => {
  const { world, root, read } = await withIntern();
  await world.run(root.deleteTopic('t'));
  await world.run(root.revoke({ ...read, topic: 't', deny: true }));
  await expect(world.restore({ topic: 't', auth })).rejects.toMatchObject(UNCONFIRMED);
});

test('a protected topic needs a confirmation in an open cluster, and in one with other readers', async () => {
  const other = await (await withIntern()).world.another();
  await expect(other.restore({ topic: 't' })).rejects.toMatchObject(UNCONFIRMED);
  await other.restore({ topic: 't', as: 'open', keepsAccessMode: true });
  const root = await seed(other);
  await other.restore({ topic: 't', as: 'closed', auth });
  await other.run(root.grant({ user: '*', operation: 'Read', topic: 't' }));
  await expect(other.restore({ topic: 't', auth })).rejects.toMatchObject(UNCONFIRMED);
});

test('an undelete under a name that more users could read needs a confirmation', async () => {
  const { world, root, deny } = await withIntern();
  const undelete = (options: object) => world.run(root.undeleteTopic('t', options));
  await world.run(root.deleteTopic('t'));
  await expect(undelete({ newName: 'old' })).rejects.toMatchObject({
    ...UNCONFIRMED,
    message: expect.stringContaining('User:intern could read old'),
  });
  await undelete({});
  await world.run(root.deleteTopic('t'));
  await deny('old');
  await undelete({ newName: 'old' });
  await world.run(root.deleteTopic('old'));
  await world.run(root.undeleteTopic('old', { newName: 'open', force: true }));
});
