import { expect, test } from 'vitest';
import { replaceFile } from '../../../../src/base/env/replace-file.ts';
import { nodeCaller } from '../../../../src/base/model/caller.ts';
import { aclsOf } from '../../../../src/base/model/grants.ts';
import { nodeId } from '../../../../src/base/model/ids.ts';
import { allAcls } from '../../../../src/core/metadata/access.ts';
import { checkFirstAccess, identityOf } from '../../../../src/server/security/access-file.ts';
import { atLevel } from '../../../support/older-level.ts';
import { ServerCluster } from '../../../support/server-cluster.ts';

const USERS = { ann: 'a', bob: 'b', cy: 'c' };
const grants = (...users: string[]) => users.map((user) => ({ user, group: 'g' }));
const FIRST = { users: USERS, grants: grants('ann', 'bob', 'cy') };

/** The cluster has had `FIRST`. Since then bob was deleted, and cy has lost its right. */
async function changedByCommands() {
  const cluster = new ServerCluster(1, [1]);
  const start = async (file: object, id = 1, more = {}): Promise<void> => {
    const { server, machine } = cluster.nodes.get(id) ?? cluster.add(id);
    if (server !== undefined) {
      await cluster.stop(id);
      machine.restart();
    }
    const text = Buffer.from(JSON.stringify(file));
    await cluster.run(replaceFile(machine.env.files, '/', 'access.json', text));
    await cluster.run(
      cluster.start(id, { 'access.file': '/access.json', 'access.mode': 'enforce', ...more }),
    );
  };
  const api = (id = 1) =>
    cluster
      .node(id)
      .server!.broker!.api.as({ ...nodeCaller, signal: new AbortController().signal });
  await start(FIRST);
  const removal = { name: 'bob', passwords: [], removedMechanisms: [], removeAll: true };
  await cluster.run(api().alterUsers({ changes: [removal] }));
  await cluster.run(api().deleteAcls({ filters: grants('cy').flatMap(aclsOf) }));
  const access = () => cluster.node(1).server!.image.access;
  return {
    cluster,
    api,
    start,
    differences: async (id = 1) =>
      (await cluster.run(api(id).listBrokerProblems())).problems
        .filter(({ kind }) => kind === 'settings-differ')
        .map(({ cause }) => cause),
    passwordOf: (name: string) => access().users.get(name)!.verifiers,
    state: () => ({
      users: [...access().users.keys()].sort(),
      allowed: [...allAcls(access())].map(({ principal }) => principal.slice(5)).sort(),
    }),
  };
}

const WITH_DAN = { users: { ...USERS, dan: 'd' }, grants: grants('ann', 'bob', 'cy', 'dan') };
const ONLY_DAN_ADDED = { users: ['ann', 'cy', 'dan'], allowed: ['ann', 'dan'] };

test.each([1, 2])('an edit with revision %i undoes no other change', async (revision) => {
  const { start, state, passwordOf } = await changedByCommands();
  const before = passwordOf('ann');
  await start({ ...WITH_DAN, revision });
  expect(state()).toEqual(ONLY_DAN_ADDED);
  expect(passwordOf('ann')).toEqual(before);
});

test('the passwords of a file count as the same when a recovery has changed the id', async () => {
  const { cluster } = await changedByCommands();
  const { server, machine } = cluster.node(1);
  const recovered = { ...server.image, cluster: { clusterId: 'another' } };
  const file = checkFirstAccess(FIRST, Error);
  const { fingerprints } = await cluster.run(identityOf(file, recovered, machine.env.timers));
  expect(fingerprints).toEqual(recovered.access.fileContent.users.map((user) => user.fingerprint));
});

test('an edit that removes the last worker of a queue does not end its hold on retention', async () => {
  const { cluster, api, start } = await changedByCommands();
  await start({ ...FIRST, grants: [{ user: 'ann', consumer: 't', group: 'q' }] });
  const topic = { name: 't', partitionCount: 1, replicationFactor: 1, configs: {} };
  await cluster.run(api().createTopics([topic], false));
  const ann = cluster.node(1).server.broker.api.as({ ...nodeCaller, principal: 'User:ann' });
  const rights = [{ topic: '*' }, { group: 'q' }].map((on) => ({ ...on, operation: 'All' }));
  const acls = rights.flatMap((right) => aclsOf({ user: 'ann', ...right }));
  await cluster.run(api().createAcls({ acls }));
  const lists = { unset: [], starts: [], priorities: [] };
  const spec = { attempts: 3, lockMs: 30_000, deadLetters: '', holdRetention: true };
  await cluster.run(ann.createQueue({ name: 'q', topics: ['t'], ...spec, ...lists }));
  await start({ users: { cy: 'c' } });
  expect(cluster.node(1).server.image.queues.get('q').holds?.ended ?? []).toEqual([]);
});

test('an edit changes a password, and removes users and rights', async () => {
  const { start, state, passwordOf } = await changedByCommands();
  const before = passwordOf('ann');
  await start({ users: { ann: 'another' } });
  expect(state()).toEqual({ users: ['ann'], allowed: [] });
  expect(passwordOf('ann')).not.toEqual(before);
});

test('a grant that stays in the file outlives its user, as a certificate may have that name', async () => {
  const { start, state } = await changedByCommands();
  await start({ ...FIRST, users: { cy: 'c' } });
  expect(state()).toEqual({ users: ['cy'], allowed: ['ann'] });
});

test('an old or empty file undoes no newer one, unless its revision is raised', async () => {
  const { start, state } = await changedByCommands();
  for (const file of [WITH_DAN, FIRST, {}, { ...WITH_DAN, revision: 2 }, { users: { eve: 'e' } }]) {
    await start(file);
    expect(state()).toEqual(ONLY_DAN_ADDED);
  }
  await start({ ...FIRST, revision: 3 });
  expect(state()).toEqual({ users: ['ann', 'cy'], allowed: ['ann'] });
});

const UNCHANGED = { users: ['ann', 'cy'], allowed: ['ann'] };
const SMALL = { users: { ann: 'older', eve: 'e' } };

test('the first file of a node that joins applies nothing, and health names that node', async () => {
  const { start, state, passwordOf, differences } = await changedByCommands();
  const before = passwordOf('ann');
  for (const _life of [1, 2]) {
    await start(SMALL, 2);
    expect([state(), passwordOf('ann')]).toEqual([UNCHANGED, before]);
    expect(await differences(2)).toEqual([expect.stringContaining('access.file of node 2')]);
    expect(await differences(1)).toEqual([]);
  }
  await start({ ...WITH_DAN, revision: 2 }, 3);
  expect(state()).toEqual(ONLY_DAN_ADDED);
});

test('an edit that a joining node has brought first counts at a node that had the file before', async () => {
  const { start, state, differences } = await changedByCommands();
  await start(WITH_DAN, 2);
  expect(state()).toEqual(UNCHANGED);
  await start(WITH_DAN);
  expect([state(), await differences(2)]).toEqual([ONLY_DAN_ADDED, []]);
});

test('an edit of a file that differs applies only what was edited', async () => {
  const { start, state, passwordOf } = await changedByCommands();
  const before = passwordOf('ann');
  await start(SMALL, 2);
  await start({ users: { ...SMALL.users, bob: 'b', dan: 'd' }, grants: grants('cy', 'dan') }, 2);
  expect([state(), passwordOf('ann')]).toEqual([ONLY_DAN_ADDED, before]);
});

test('what a node has missed of an edit counts when the node that brought it follows', async () => {
  const { start, state } = await changedByCommands();
  await start(FIRST, 2);
  await start(WITH_DAN);
  const next = { ...FIRST, users: { ...USERS, eve: 'e' } };
  for (const id of [2, 1]) await start(next, id);
  expect(state()).toEqual({ ...UNCHANGED, users: ['ann', 'cy', 'eve'] });
});

test('the file of a node with an empty disk is a first file', async () => {
  const { cluster, api, start, state } = await changedByCommands();
  await start(FIRST, 2);
  cluster.wipe(2);
  await cluster.pass(30_000);
  await cluster.run(api().replaceBroker(nodeId(2), true));
  await start(SMALL, 2);
  expect(state()).toEqual(UNCHANGED);
});

test('the upgrade notes the file of each node', async () => {
  const { cluster, api, start, state } = await atLevel(8, changedByCommands);
  await start(FIRST, 2);
  await cluster.run(api().upgradeCluster({ validateOnly: false }));
  await cluster.pass(1_000);
  await start(SMALL, 3);
  expect(state()).toEqual(UNCHANGED);
  await start(WITH_DAN, 2);
  expect(state()).toEqual(ONLY_DAN_ADDED);
});

test('the upgrade revives nothing, and the first edit after it counts', async () => {
  const { cluster, api, start, state } = await atLevel(8, changedByCommands);
  await start(FIRST);
  await cluster.run(api().upgradeCluster({ validateOnly: false }));
  await cluster.pass(1_000);
  expect(state()).toEqual({ users: ['ann', 'cy'], allowed: ['ann'] });
  await start(WITH_DAN);
  expect(state()).toEqual(ONLY_DAN_ADDED);
});

test('health names a file that has gone back to an earlier content', async () => {
  const { start, differences } = await changedByCommands();
  await start(WITH_DAN);
  expect(await differences()).toEqual([]);
  await start(FIRST);
  expect(await differences()).toEqual([expect.stringContaining('user dan is not in the file')]);
  await start({ ...FIRST, revision: 2 });
  expect(await differences()).toEqual([]);
});

test('health names an edit that level 8 has ignored, also after the upgrade', async () => {
  const { cluster, api, start, differences } = await atLevel(8, changedByCommands);
  await start(FIRST);
  expect(await differences()).toEqual([]);
  await start({ users: { ann: 'another' } });
  const expected = [expect.stringMatching(/ann has the password of .*user cy is not.*ACL .*ann/)];
  expect(await differences()).toEqual(expected);
  await cluster.run(api().upgradeCluster({ validateOnly: false }));
  await cluster.pass(1_000);
  expect(await differences()).toEqual(expected);
});

const MISSING = { ...FIRST, grants: [{ user: 'ann', consumer: '*.pii', deny: true }] };

test('a new denial that would miss stops the start', async () => {
  const { start } = await changedByCommands();
  await expect(start(MISSING)).rejects.toThrow('would miss');
});

test('a denial that would miss stops no restart with a revision that the cluster has had', async () => {
  const { start, state } = await atLevel(8, changedByCommands);
  await start(MISSING);
  expect(state()).toEqual({ users: ['ann', 'cy'], allowed: ['ann'] });
});

test('a denial that would miss stops no node whose file applies nothing', async () => {
  const { start, state } = await changedByCommands();
  await start(MISSING, 2);
  expect(state()).toEqual(UNCHANGED);
});

test("health names a super user's denial, from a file, from Kafka's protocol or from before", async () => {
  const { cluster, api, start } = await changedByCommands();
  const denial = (user: string) => ({ user, group: 'g', deny: true });
  const ignored = async () =>
    (await cluster.run(api().listBrokerProblems())).problems
      .filter(({ kind }) => kind === 'denial-ignored')
      .map(({ cause }) => cause);
  await cluster.run(api().createAcls({ acls: ['early', '*'].map(denial).flatMap(aclsOf) }));
  expect(await ignored()).toEqual([]);
  const file = { ...FIRST, grants: [...FIRST.grants, denial('filed')] };
  await start(file, 1, { 'super.users': 'User:early;User:filed;User:late;User:ann' });
  const acls = aclsOf(denial('late'));
  await expect(cluster.run(api().createAcls({ acls }))).rejects.toThrow('is in super.users');
  await cluster.run(api().createAcls({ acls }, 'as by Kafka'));
  expect(await ignored()).toEqual([
    expect.stringMatching(/User:early.*User:filed.*User:late(?!.*ann)/),
  ]);
});
