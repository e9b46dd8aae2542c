import { expect, test } from 'vitest';
import { replaceFile } from '../../../src/base/env/replace-file.ts';
import { nodeCaller } from '../../../src/base/model/caller.ts';
import { aclsOf } from '../../../src/base/model/grants.ts';
import { atLevel } from '../../support/older-level.ts';
import { ServerCluster } from '../../support/server-cluster.ts';
import { tokenIssuer } from '../../support/token-issuer.ts';

type Settings = Record<string, string>;
const FOR_EVER = { 'log.retention.ms': '-1' };
const ENFORCE = { 'access.mode': 'enforce' };
const DAY = '86400000';

/** Node 1 is the only voter, and so the controller. The cluster has the topic `ledger`. */
async function started(first: Settings, ...others: Settings[]) {
  const cluster = new ServerCluster(1, [1]);
  const at = (id: number) =>
    cluster
      .node(id)
      .server!.broker!.api.as({ ...nodeCaller, signal: new AbortController().signal });
  const start = async (id: number, settings: Settings = {}): Promise<void> => {
    if (cluster.nodes.get(id)?.server !== undefined) await cluster.stop(id);
    await cluster.run(cluster.start(id, settings));
    await cluster.pass(1_000);
  };
  await start(1, first);
  await cluster.run(
    at(1).createTopics(
      [{ name: 'ledger', partitionCount: 1, replicationFactor: 1, configs: {} }],
      false,
    ),
  );
  for (const [index, settings] of others.entries()) await start(index + 2, settings);
  const each = <T>(read: (id: number) => T): T[] => [...cluster.nodes.keys()].map(read);
  return {
    cluster,
    at,
    start,
    ofTopic: (key: string) =>
      each((id) => at(id).describeTopicConfigs('ledger', undefined, [key])![0]!.value),
    modes: () => each((id) => at(id).describeCaller().mode),
    problems: async (id: number) => (await cluster.run(at(id).listBrokerProblems())).problems,
    async alter(set: Settings, ...unset: string[]): Promise<void> {
      const changed = await cluster.run(
        at(1).alterBrokerConfigs([{ name: '', set, unset }], false, true),
      );
      expect(changed).toEqual([{ name: '' }]);
      await cluster.pass(1_000);
    },
  };
}

test('a node that omits the defaults and the mode takes those of the cluster', async () => {
  const world = await started({ ...FOR_EVER, ...ENFORCE, 'message.max.bytes': '5000' }, {});
  await world.start(1);
  expect(world.ofTopic('retention.ms')).toEqual(['-1', '-1']);
  expect(world.ofTopic('max.message.bytes')).toEqual(['5000', '5000']);
  expect(world.modes()).toEqual(['enforce', 'enforce']);
  const described = world.at(2).describeBrokerConfigs();
  expect(described.find(({ name }) => name === 'log.retention.ms')!.value).toBe('-1');
  expect(await world.problems(2)).toEqual([]);
});

test('a file raises the retention and the mode, never lowers them, and health names it', async () => {
  const { start, ofTopic, modes, problems } = await started({}, { 'log.retention.ms': '1d' });
  expect(ofTopic('retention.ms')).toEqual(['604800000', '604800000']);
  await start(2, { ...FOR_EVER, ...ENFORCE });
  await start(1, { 'log.retention.ms': '1d', 'access.mode': 'off' });
  expect(ofTopic('retention.ms')).toEqual(['-1', '-1']);
  expect(modes()).toEqual(['enforce', 'enforce']);
  const [found] = await problems(1);
  expect(found).toMatchObject({ kind: 'settings-differ', nodeIds: [1] });
  expect(found!.cause).toMatch(/log\.retention\.ms is .* access\.mode is off there and enforce in/);
});

test('the first file of a new cluster may name a short retention', async () => {
  const { ofTopic } = await started({ 'log.retention.ms': '1d' }, {});
  expect(ofTopic('retention.ms')).toEqual([DAY, DAY]);
});

test('other defaults follow the controller', async () => {
  const { start, ofTopic, problems } = await started({}, { 'log.roll.ms': '1d' });
  expect(ofTopic('segment.ms')).toEqual(['604800000', '604800000']);
  expect(await problems(2)).toMatchObject([{ kind: 'settings-differ' }]);
  await start(1, { 'log.roll.ms': '1d' });
  expect(ofTopic('segment.ms')).toEqual([DAY, DAY]);
  expect(await problems(2)).toEqual([]);
});

test('a dynamic value wins over all files, and unsetting the mode does not lower it', async () => {
  const { start, alter, ofTopic, modes } = await started({}, {});
  await alter(ENFORCE);
  await alter({}, 'access.mode');
  expect(modes()).toEqual(['enforce', 'enforce']);
  await alter({ 'access.mode': 'audit', 'log.retention.ms': '30d' });
  await start(2, { ...FOR_EVER, ...ENFORCE });
  expect(modes()).toEqual(['audit', 'audit']);
  expect(ofTopic('retention.ms')).toEqual(['2592000000', '2592000000']);
});

test.each<[string, Settings, Settings, string, string]>([
  ['of another node', {}, { ...FOR_EVER, ...ENFORCE }, '-1', 'enforce'],
  ['of the controller', { ...FOR_EVER, ...ENFORCE }, {}, '-1', 'enforce'],
  ['that is built in', { 'log.retention.ms': '1d' }, {}, '604800000', 'off'],
  ['that all share', { 'log.retention.ms': '1d' }, { 'log.retention.ms': '1d' }, DAY, 'off'],
])('the upgrade keeps the longest retention and the mode %s', async (_, one, two, kept, mode) => {
  const { cluster, at, start, ofTopic, modes } = await atLevel(8, () => started(one, two));
  await start(1, one);
  await start(2, two);
  expect(cluster.node(1).server!.image.topicDefaults.size).toBe(3);
  await cluster.run(at(2).upgradeCluster({ validateOnly: false }));
  await start(1);
  await start(2);
  expect(ofTopic('retention.ms')).toEqual([kept, kept]);
  expect(modes()).toEqual([mode, mode]);
});

const DENIAL = { acls: aclsOf({ user: 'stolen', admin: true, deny: true }) };

/** Puts a file on the machine of node 1. */
async function write(cluster: ServerCluster, path: string, text: string): Promise<void> {
  const { files } = (cluster.nodes.get(1) ?? cluster.add(1)).machine.env;
  await cluster.run(replaceFile(files, '/', path, Buffer.from(text)));
}

test('an ACL is refused while the mode is off', async () => {
  const { cluster, at, alter } = await started({}, {});
  const create = async () => (await cluster.run(at(2).createAcls(DENIAL))).results[0]!.error;
  expect(await create()).toMatchObject({
    name: 'SECURITY_DISABLED',
    message: expect.stringContaining('varve config set access.mode=audit'),
  });
  await alter({ 'access.mode': 'audit' });
  expect(await create()).toBeUndefined();
});

const FILE = { 'access.file': '/access.yaml' };
const USERS = 'users: { ann: secret }\ngrants: [{ user: ann, consumer: t }]';
const TOKENS = tokenIssuer().settings('https://issuer.test/keys');

test('a new cluster enforces its access file', async () => {
  const cluster = new ServerCluster(1, [1]);
  await write(cluster, 'access.yaml', USERS);
  await cluster.run(cluster.start(1, FILE));
  await expect(cluster.topics(1)).rejects.toThrow('this cluster needs a login');
});

test('a new cluster with OIDC starts only with a mode', async () => {
  const cluster = new ServerCluster(1, [1]);
  await expect(cluster.run(cluster.start(1, TOKENS))).rejects.toThrow(/^access.mode: a new/);
  await cluster.run(cluster.start(1, { ...TOKENS, 'access.mode': 'off' }));
  expect(await cluster.topics(1)).toEqual([]);
});

test.each([
  ['ACLs', FILE],
  ['OIDC logins', TOKENS],
  ['OIDC logins', { 'console.oidc.issuer': 'https://id.test', 'console.oidc.client.id': 'v' }],
])('an existing cluster with %s stays open, but needs a mode to be upgraded', async (what, own) => {
  const { cluster, at, start, alter, modes, problems } = await atLevel(8, () => started({}));
  await write(cluster, 'access.yaml', USERS);
  await start(1, own);
  const upgrade = () => cluster.run(at(1).upgradeCluster({ validateOnly: false }));
  expect(modes()).toEqual(['off']);
  expect(await problems(1)).toMatchObject([{ kind: 'access-mode-missing', severity: 'error' }]);
  await expect(upgrade()).rejects.toThrow(`the cluster has ${what} and no access.mode`);
  await alter({ 'access.mode': 'off' });
  expect(await problems(1)).toEqual([]);
  expect(await upgrade()).toMatchObject({ metadataVersion: 9 });
});

test('rights are not switched on while strangers can pass for nodes', async () => {
  const cluster = new ServerCluster(1, [1]);
  const open = {
    insecure: 'true',
    'peer.listener': '192.0.2.1:9093',
    'controller.quorum.voters': '1@192.0.2.1:9093',
  };
  const { broker } = await cluster.run(cluster.start(1, open));
  const api = broker!.api.as({ ...nodeCaller, signal: new AbortController().signal });
  const switching = api.alterBrokerConfigs([{ name: '', set: ENFORCE, unset: [] }], false);
  await expect(cluster.run(switching)).rejects.toThrow(/stays off, as whoever reaches the peer/);
  await cluster.stop(1);
  const { broker: enforcing } = await cluster.run(cluster.start(1, { ...open, ...ENFORCE }));
  expect(enforcing!.services.access.mode).toBe('enforce');
});

test.each([{ 'unclean.leader.election.enable': 'true' }, { 'log.durability': 'replicated' }])(
  'health names %j when the cluster keeps it after its line is removed',
  async (risky: Settings) => {
    const { start, alter, problems } = await started(risky);
    expect(await problems(1)).toEqual([]);
    await start(1);
    const cause = expect.stringContaining(Object.keys(risky)[0]!);
    expect(await problems(1)).toMatchObject([{ kind: 'settings-differ', cause }]);
    await alter(risky);
    expect(await problems(1)).toEqual([]);
  },
);
