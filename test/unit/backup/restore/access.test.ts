import { expect, test } from 'vitest';
import { saltPassword } from '../../../../src/codec/scram.ts';
import { nodeCaller } from '../../../../src/model/caller.ts';
import { aclsOf } from '../../../../src/model/grants.ts';
import { anotherClient } from '../../../support/client-world.ts';
import { passwordOf } from '../../../support/secured-world.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';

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

test('a login that the ACLs of the backup would stop is refused before the first change', async () => {
  const { world, root } = await changedSinceItsFile();
  await world.run(root.grant({ user: 'root', operation: 'Read', group: 'g', deny: true }));
  await world.backUp({ auth });
  const other = await world.another();
  const newRoot = await seed(other);
  await expect(other.restore({ auth })).rejects.toThrow(/Read on group "?g"? under the ACLs/);
  expect(await other.run(newRoot.listUsers())).toHaveLength(4);
});

test('the plan of an older backup names the access that was taken away since', async () => {
  const world = await backupWorld();
  const root = await seed(world);
  const { id } = await world.backUp({ auth });
  await world.run(root.setPassword('shop', secondPassword.password));
  await world.run(root.revoke({ user: 'revoked', producer: 't' }));
  await world.run(root.deleteUser('dismissed'));
  await world.backUp({ auth });
  const other = await world.another();
  const warningsOf = async (backup?: string) =>
    (await other.restore({ backup, isDryRun: true })).plan.warnings.join('\n');
  const warnings = await warningsOf(id);
  expect(warnings).toMatch('user dismissed comes back');
  expect(warnings).toMatch('user shop gets back a password');
  expect(warnings).toMatch(/ACL ".*revoked.*" comes back/);
  expect(warnings).not.toMatch('root');
  expect(await warningsOf()).not.toMatch('since');
});
