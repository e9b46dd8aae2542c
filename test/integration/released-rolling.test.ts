import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { connect } from '../../src/client/main.ts';
import { NEWEST_LEVEL } from '../../src/model/features.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { valuesOf } from '../support/every-feature.ts';
import { root } from '../support/examples.ts';
import { finished, varveWith } from '../support/processes.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';

const IDS = [1, 2, 3];

const tls = (name: string): string => `${root}test/fixtures/tls/${name}`;

/** TLS between the nodes and towards clients, enforced ACLs, and a bucket. */
function secure(folder: string) {
  const [admin, shop] = ['admin', 'shop'].map((username) => ({
    username,
    password: `password of ${username}`,
  }));
  const users = { admin: admin.password, shop: shop.password };
  writeFileSync(
    `${folder}/access.yaml`,
    JSON.stringify({ users, grants: [{ user: 'shop', producer: 't' }] }),
  );
  writeFileSync(`${folder}/admin.json`, JSON.stringify(admin));
  mkdirSync(`${folder}/bucket`);
  const settings = {
    'access.mode': 'enforce',
    'access.file': `${folder}/access.yaml`,
    'super.users': 'User:admin',
    'peer.tls.cert.file': tls('node.crt'),
    'peer.tls.key.file': tls('node.key'),
    'peer.tls.ca.file': tls('nodes-ca.crt'),
    'grpc.tls.cert.file': tls('server.crt'),
    'grpc.tls.key.file': tls('server.key'),
    'remote.storage.url': `${folder}/bucket`,
    'remote.log.manager.task.interval.ms': 200,
  };
  const trust = { tls: { ca: readFileSync(tls('ca.crt')) } };
  return {
    options: Object.entries(settings).flatMap((each) => ['--set', each.join('=')]),
    flags: ['--tls-ca', tls('ca.crt'), '--credentials', `${folder}/admin.json`],
    asAdmin: { ...trust, auth: admin },
    asShop: { ...trust, auth: shop },
    configs: { 'remote.storage.enable': true, 'local.retention.bytes': 1, 'segment.ms': 1_000 },
  };
}

const plain = () => ({ options: [], flags: [], asAdmin: {}, asShop: {}, configs: {} });

test.for([
  ['d656a34e', 6, plain],
  ['458f3644', 7, secure],
])(
  'a rolling upgrade from release %s, and a rollback before the level is raised, fail no send',
  {
    timeout: 300_000,
  },
  async ([release, level, setUp]) => {
    await using cluster = await ClusterProcesses.prepared(IDS);
    const { options, flags, asAdmin, asShop, configs } = setUp(cluster.folder.path);
    const released = releasedProgram(cluster.folder.path, release);
    for (const id of IDS) (await cluster.add(id, ...LONG_SESSIONS, ...options)).program = released;
    for (const node of cluster.nodes.values()) node.kafkaAddress = '';
    await cluster.start(...IDS);
    const brokers = IDS.map((id) => cluster.node(id).address);
    await using older = await releasedClient(cluster.folder.path).connect({ brokers, ...asShop });
    await using newer = await connect({ brokers, ...asAdmin });
    await older.admin().createTopic({ name: 't', partitionCount: 3 });
    await newer.admin().alterConfigs([{ name: 't', set: configs }]);
    await expect
      .poll(() => newer.admin().checkHealth(), { timeout: 30_000 })
      .toMatchObject({ isHealthy: true, problems: [] });

    const sent = [];
    const failures = [];
    let rounds = 0;
    let isOver = false;
    const producers = [older, newer].map((client) => client.producer({ value: 'string' }));
    const sendToAll = (producer, who) =>
      [0, 1, 2].map((partition) => {
        const value = `${who} ${partition} ${rounds}`;
        sent.push(value);
        return producer
          .send({ topic: 't', partition, value })
          .catch((error) => failures.push(error));
      });
    const sending = (async () => {
      for (; !isOver; rounds++) await Promise.all([sleep(10), ...producers.flatMap(sendToAll)]);
    })();

    // As the manual says. The election lets each version lead followers of the other.
    const roll = async (program, ids = IDS) => {
      for (const id of ids) {
        expect(await cluster.node(id).stop()).toBe(0);
        cluster.node(id).program = program;
        await cluster.start(id);
        await until(
          'it is healthy',
          async () => (await cluster.try(id, 'cluster', 'health', ...flags)).code === 0,
        );
        await newer.admin().electLeaders();
        const before = rounds;
        await until('more records are stored', () => rounds > before + 5);
      }
    };
    try {
      await roll(undefined);
      await roll(released);
      await roll(undefined);
      expect(await newer.admin().upgradeCluster()).toEqual({
        previousVersion: level,
        metadataVersion: NEWEST_LEVEL,
      });
      await roll(undefined, [1]);
    } finally {
      isOver = true;
      await sending;
    }
    expect(failures).toEqual([]);
    if (setUp === secure) {
      const { partitions } = await newer.admin().describeTiers();
      expect(partitions.map(({ evictedTo }) => evictedTo > 0)).toEqual([true, true, true]);
    }
    expect((await valuesOf(newer, 't')).sort()).toEqual(sent.sort());
    const health = varveWith(
      {},
      ['cluster', 'health', '--brokers', brokers[0], ...flags],
      released,
    );
    expect(await finished(health)).toMatchObject({ code: 0 });

    const backup = ['backup', 'create', `${cluster.folder.path}/backup`, '--brokers', brokers[0]];
    expect(await finished(varveWith({}, [...backup, ...flags], released))).toMatchObject({
      code: 0,
    });

    await cluster.node(1).stop();
    cluster.node(1).program = released;
    await expect(cluster.start(1)).rejects.toThrow('a newer version of varve');
    cluster.node(1).program = undefined;
    await cluster.bringBack(1, newer);
    expect((await valuesOf(newer, 't')).sort()).toEqual(sent.sort());
  },
);
