import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { connect as connectWithTls } from 'node:tls';
import { expect, test } from 'vitest';
import { silentLogger as logger } from '../../src/base/telemetry/logger.ts';
import { connect } from '../../src/client/main.ts';
import { startServer } from '../../src/server/main.ts';
import { issue } from '../support/certificates.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { example, root } from '../support/examples.ts';
import { TemporaryFolder } from '../support/processes.ts';

const IDS = [1, 2, 3];

/** Three nodes with TLS between them, each with its own copy of the files. */
async function prepare(...options: string[]) {
  const cluster = await ClusterProcesses.prepared(IDS);
  const HOME = cluster.folder.path;
  const shell = (line: string) =>
    `${execFileSync('sh', ['-c', line], { cwd: root, env: { ...process.env, HOME }, stdio: 'pipe' })}`;
  const issueAll = (folder = 'varve-tls') =>
    shell(`sh deploy/certificates.sh ~/${folder} localhost`);
  const copyTo = (id: number, folder = 'varve-tls') =>
    cpSync(`${HOME}/${folder}/peer`, `${HOME}/tls-${id}`, { recursive: true });
  issueAll();
  for (const id of IDS) {
    copyTo(id);
    const files = { cert: 'tls.crt', key: 'tls.key', ca: 'ca.crt' };
    const settings = Object.entries(files).flatMap(([key, name]) => [
      '--set',
      `peer.tls.${key}.file=${HOME}/tls-${id}/${name}`,
    ]);
    await cluster.add(id, ...settings, ...options);
  }
  const reload = async (id: number, folder?: string) => {
    const node = cluster.node(id);
    const count = () => node.log.split('a renewed certificate is in use').length;
    const before = count();
    copyTo(id, folder);
    process.kill(node.pid, 'SIGHUP');
    await until(`node ${id} has reloaded`, async () => count() > before);
  };
  return Object.assign(cluster, { shell, issueAll, copyTo, reload });
}

test("the manual's three steps replace the CA of the nodes, and no send fails", async () => {
  await using cluster = await prepare(...LONG_SESSIONS);
  await cluster.start(...IDS);
  await using client = await cluster.connect();
  await client.admin().createTopic({ name: 't', partitionCount: 3 });
  const producer = client.producer();
  const send = () =>
    producer.sendBatch([0, 1, 2].map((partition) => ({ topic: 't', partition, value: 'v' })));
  const trusted = () => readFileSync(`${cluster.folder.path}/tls-1/ca.crt`, 'utf8');
  const first = trusted();
  for (const step of [1, 2, 3]) {
    expect(
      cluster.shell(example('src/manual/operating/certificates.md', 'Replace a CA')),
    ).toContain(`step ${step} of 3`);
    for (const id of IDS) await cluster.reload(id).then(send);
    // Open connections would hide a wrong step.
    await cluster.node(step).stop();
    await cluster.bringBack(step, client);
    await send();
  }
  expect(trusted()).not.toContain(first);
  for (const id of IDS) expect(cluster.node(id).log).not.toMatch(/unable to verify|self-signed/);
  await expect
    .poll(async () => (await client.admin().checkHealth()).problems, { timeout: 30_000 })
    .toEqual([]);
});

test('after a new key in one step, health names the handshakes, and advises no start', async () => {
  await using cluster = await prepare();
  await cluster.start(...IDS);
  await using client = await cluster.connect();
  await client.admin().createTopic({ name: 't', partitionCount: 3 });
  cluster.issueAll('other');
  await cluster.reload(3, 'other');
  const problems = async () => (await client.admin().checkHealth()).problems;
  await expect
    .poll(async () => (await problems()).map(({ kind }) => kind), { timeout: 60_000 })
    .toEqual(expect.arrayContaining(['handshake-failed', 'broker-down']));
  const found = await problems();
  expect(found.find(({ kind }) => kind === 'handshake-failed')).toMatchObject({
    cause: expect.stringContaining('certificate'),
    nodeIds: expect.arrayContaining([3]),
  });
  expect(found.filter(({ nextStep }) => /\bstart\b/.test(nextStep))).toEqual([]);
  for (const id of [1, 2]) await cluster.reload(id, 'other');
  await expect.poll(problems, { timeout: 60_000 }).toEqual([]);
});

test('health names a node that alone refuses its peers, whichever node is asked', async () => {
  await using cluster = await prepare();
  await cluster.start(...IDS);
  const rotate = () =>
    cluster.shell(example('src/manual/operating/certificates.md', 'Replace a CA'));
  rotate();
  for (const id of IDS) await cluster.reload(id);
  rotate();
  rotate();
  // Its peers accept its certificate, so only its own handshakes tell what is wrong.
  await cluster.reload(1);
  for (const id of [2, 1]) {
    let problems = [];
    const kinds = async () => {
      await using client = await connect({ brokers: [cluster.node(id).address], logger });
      ({ problems } = await client.admin().checkHealth());
      return problems.map(({ kind }) => kind);
    };
    await expect
      .poll(kinds, { timeout: 30_000 })
      .toEqual(['handshake-failed', 'no-voter-to-spare', 'broker-down']);
    expect(problems.filter(({ nextStep }) => /\bstart\b/.test(nextStep))).toEqual([]);
  }
});

test('a node that removes a CA stops following the leaders that have certificates from it', async () => {
  await using cluster = await prepare(...LONG_SESSIONS);
  await cluster.start(...IDS);
  await using client = await cluster.connect();
  await client.admin().createTopic({ name: 't', partitionCount: 3 });
  const producer = client.producer({ deliveryTimeoutMs: 3_000 });
  const send = (value: string) =>
    Promise.allSettled(
      [0, 1, 2].map((partition) => producer.send({ topic: 't', partition, value })),
    );
  const rotate = () =>
    cluster.shell(example('src/manual/operating/certificates.md', 'Replace a CA'));
  rotate();
  for (const id of IDS) await cluster.reload(id);
  await send('sent-before');
  rotate();
  rotate();
  await cluster.reload(1);
  await send('sent-after');
  const storedIn = (value: string) =>
    cluster.shell(`cd ${cluster.dataDir(1)} && grep -rl ${value} . | grep -o 't-[0-9]' | sort -u`);
  const { partitions } = await client.admin().describeTopic('t');
  const followed = partitions.filter(({ replicaIds }) => replicaIds[0] !== 1);
  await cluster.node(1).stop();
  for (const { partition } of followed) {
    expect(storedIn('sent-before')).toContain(`t-${partition}`);
    expect(storedIn('sent-after')).not.toContain(`t-${partition}`);
  }
});

test('SIGHUP reloads the certificates of a node that still waits for its peers', async () => {
  await using cluster = await prepare();
  cluster.issueAll('other');
  cluster.copyTo(3, 'other');
  const started = cluster.start(...IDS);
  await until('node 3 is refused', async () => /certificate/.test(cluster.node(3).log));
  await cluster.reload(3);
  await started;
  await using client = await cluster.connect();
  await expect.poll(async () => (await client.admin().checkHealth()).problems).toEqual([]);
});

test.each(['grpc', 'kafka'])(
  'a removed CA ends its connections to %s, and no other',
  async (kind) => {
    using folder = new TemporaryFolder();
    const [old, kept] = ['CN=old', 'CN=kept'].map((name) =>
      issue({ subject: [name], isAuthority: true }),
    );
    const middle = issue({ subject: ['CN=middle'], isAuthority: true, by: kept });
    const listed = issue({ subject: ['CN=listed'], isAuthority: true, by: kept });
    const own = issue({ subject: ['CN=node'], by: kept, uses: ['server'], names: ['127.0.0.1'] });
    const settings = {
      'grpc.listener': '127.0.0.1:0',
      'http.listener': '',
      'kafka.listeners': kind === 'kafka' ? 'SSL://127.0.0.1:0' : '',
    };
    for (const [key, text] of Object.entries({
      cert: own.cert,
      key: own.key,
      'client.ca': old.cert + listed.cert + kept.cert,
    })) {
      writeFileSync(`${folder.path}/${key}`, text);
      settings[`${kind}.tls.${key}.file`] = `${folder.path}/${key}`;
    }
    await using server = await startServer({ dataDir: `${folder.path}/data`, settings, logger });
    const port = Number(
      (kind === 'kafka' ? server.kafkaAddresses[0] : server.grpcAddress).split(':')[1],
    );
    const open = async (by, session = undefined) => {
      const { cert, key } = issue({ subject: ['CN=client'], by });
      const socket = connectWithTls({
        host: '127.0.0.1',
        port,
        ca: kept.cert,
        cert: cert + by.cert,
        key,
        session,
        ALPNProtocols: ['h2'],
      });
      const closed = new Promise((resolve) =>
        socket
          .on('error', () => {})
          .once('close', resolve)
          .resume(),
      );
      const ticket = await Promise.race([
        new Promise((resolve) => socket.once('session', resolve)),
        closed,
      ]);
      return { socket, closed, ticket };
    };
    const [ofOld, ofListed, ofKept] = [await open(old), await open(listed), await open(middle)];
    // The server has finished these handshakes once it has answered another.
    (await open(kept)).socket.destroy();
    writeFileSync(`${folder.path}/client.ca`, kept.cert);
    await server.renewCertificates();
    await expect.poll(() => ofOld.socket.destroyed, { timeout: 8_000 }).toBe(true);
    await expect.poll(() => ofListed.socket.destroyed, { timeout: 8_000 }).toBe(true);
    await (await open(old, ofOld.ticket)).closed;
    expect(ofKept.socket.destroyed).toBe(false);
    ofKept.socket.destroy();
  },
);
