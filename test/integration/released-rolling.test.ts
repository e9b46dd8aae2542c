import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { type Client, connect } from '../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { valuesOf } from '../support/every-feature.ts';
import { root } from '../support/examples.ts';
import { finished, TemporaryFolder, varveWith } from '../support/processes.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';
import { finishUpgrade } from './frozen-data.ts';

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

/** Sends to each partition of `t` with all its clients, until it ends. */
class Load implements AsyncDisposable {
  readonly #producers = [];
  readonly #sent: string[] = [];
  readonly #failures: unknown[] = [];
  #rounds = 0;
  #isOver = false;
  readonly #sending = this.#send();

  add(client: Client): void {
    this.#producers.push(client.producer({ value: 'string' }));
  }

  async goOn(): Promise<void> {
    const before = this.#rounds;
    await until('more records are stored', () => this.#rounds > before + 5);
  }

  /** Ends it. No send has failed, and each record is there once. */
  async expectStored(client: Client): Promise<void> {
    await this[Symbol.asyncDispose]();
    expect(this.#failures).toEqual([]);
    expect((await valuesOf(client, 't')).sort()).toEqual(this.#sent.sort());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#sending;
  }

  async #send(): Promise<void> {
    const sendToAll = (producer, who: number) =>
      [0, 1, 2].map((partition) => {
        const value = `${who} ${partition} ${this.#rounds}`;
        this.#sent.push(value);
        return producer
          .send({ topic: 't', partition, value })
          .catch((error) => this.#failures.push(error));
      });
    for (; !this.#isOver; this.#rounds++)
      await Promise.all([sleep(10), ...this.#producers.flatMap(sendToAll)]);
  }
}

/** Restarts nodes as the manual says. The election lets each version lead followers of the other. */
const roller =
  (cluster: ClusterProcesses, client: Client, load: Load) =>
  async (program: string | undefined, ids = IDS) => {
    for (const id of ids) {
      expect(await cluster.node(id).stop()).toBe(0);
      cluster.node(id).program = program;
      await cluster.start(id);
      await until('it is healthy', async () => (await client.admin().checkHealth()).isHealthy);
      await client.admin().electLeaders();
      await load.goOn();
    }
  };

const SLOW = { timeout: 600_000 };

test('a rolling upgrade from the last release, and a rollback, fail no send', SLOW, async () => {
  await using cluster = await ClusterProcesses.prepared(IDS);
  const { options, flags, asAdmin, asShop, configs } = secure(cluster.folder.path);
  const released = releasedProgram(cluster.folder.path);
  for (const id of IDS) (await cluster.add(id, ...LONG_SESSIONS, ...options)).program = released;
  for (const node of cluster.nodes.values()) {
    node.kafkaAddress = '';
    node.variables = { VARVE_ACCESS_MODE: 'enforce' };
  }
  cluster.node(2).variables = { VARVE_ACCESS_MODE: 'enforce', VARVE_LOG_RETENTION_MS: '-1' };
  await cluster.start(...IDS);
  const brokers = IDS.map((id) => cluster.node(id).address);
  await using older = await releasedClient(cluster.folder.path).connect({ brokers, ...asShop });
  await using newer = await connect({ brokers, ...asAdmin });
  await older.admin().createTopic({ name: 't', partitionCount: 3 });
  await newer.admin().alterConfigs([{ name: 't', set: configs }]);
  await expect
    .poll(() => newer.admin().checkHealth())
    .toMatchObject({ isHealthy: true, problems: [] });

  await using load = new Load();
  for (const client of [older, newer]) load.add(client);
  const roll = roller(cluster, newer, load);
  await roll(undefined);
  await roll(released);
  await roll(undefined);
  await finishUpgrade(newer);
  // The cluster keeps the rights and the longest retention, although no node names them any more.
  for (const node of cluster.nodes.values()) node.variables = {};
  await roll(undefined);
  await load.expectStored(newer);
  for (const broker of brokers) {
    const stranger = connect({ brokers: [broker], tls: asShop.tls });
    await expect(stranger).rejects.toThrow('needs a login');
  }
  await expect(older.admin().deleteTopic('t')).rejects.toThrow('lacks the right');
  const [{ entries }] = await newer.admin().describeConfigs(['t'], { keys: ['retention.ms'] });
  expect(entries).toMatchObject([{ value: '-1' }]);
  const { partitions } = await newer.admin().describeTiers();
  expect(partitions.map(({ evictedTo }) => evictedTo > 0)).toEqual([true, true, true]);
  for (const args of [
    ['cluster', 'health'],
    ['backup', 'create', `${cluster.folder.path}/backup`],
  ]) {
    const child = varveWith({}, [...args, '--brokers', brokers[0], ...flags], released);
    const { code, stderr } = await finished(child);
    expect(code, stderr).toBe(0);
  }

  await cluster.node(1).stop();
  cluster.node(1).program = released;
  await expect(cluster.start(1)).rejects.toThrow('a newer version of varve');
  cluster.node(1).program = undefined;
  await cluster.bringBack(1, newer);
  await load.expectStored(newer);
});

test('the first updated node raises 0.5.0 from level 7 to 8, and no send fails', SLOW, async () => {
  await using cluster = await ClusterProcesses.prepared(IDS, ...LONG_SESSIONS);
  using folder = new TemporaryFolder();
  const [first, released] = [
    releasedProgram(folder.path, '458f3644'),
    releasedProgram(cluster.folder.path, '94f43c79'),
  ];
  for (const node of cluster.nodes.values()) node.program = first;
  await cluster.start(...IDS);
  const brokers = IDS.map((id) => cluster.node(id).address);
  await using older = await releasedClient(cluster.folder.path).connect({ brokers });
  const level = async () => (await older.admin().capabilities()).metadataVersions?.level;
  await older.admin().createTopic({ name: 't', partitionCount: 3 });

  await using load = new Load();
  load.add(older);
  const roll = roller(cluster, older, load);
  await roll(released);
  expect(await level()).toBe(7);
  await roll(undefined, [1]);
  expect(await level()).toBe(8);
  await using newer = await connect({ brokers });
  load.add(newer);
  await roll(released, [1]);
  await roll(undefined);
  await finishUpgrade(newer);
  await load.goOn();
  await load.expectStored(newer);
});
