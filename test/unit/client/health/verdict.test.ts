import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { nodeCaller } from '../../../../src/base/model/caller.ts';
import { problemKinds } from '../../../../src/base/model/problems.ts';
import { RpcError } from '../../../../src/base/rpc/transport.ts';
import { openClient } from '../../../../src/client/client.ts';
import { rotFile } from '../../../simulation/env/bit-rot.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { DATA_DIR, hostOf, ServerCluster } from '../../../support/server-cluster.ts';
import { tierWorld } from '../../../support/tier-world.ts';
import { varve } from '../../cli/run-varve.ts';

/** Each partition of `t` has a record. A single node has no peers. */
async function world(ids = [1, 2, 3], login = undefined) {
  const cluster = new ServerCluster(1, ids.length === 1 ? [] : ids);
  cluster.admin = login;
  const run = (promise) => cluster.run(promise);
  await run(Promise.all(ids.map((id) => cluster.start(id))));
  const { env } = cluster.clients;
  const brokers = ids.map((id) => `${hostOf(id)}:9095`);
  const connect = () =>
    openClient({ brokers, ...(login && { auth: login }) }, { env, transport: cluster.transport });
  const client = await run(connect());
  const admin = client.admin();
  await run(admin.createTopic({ name: 't', partitionCount: 3 }));
  const producer = client.producer();
  const send = () =>
    producer.sendBatch([0, 1, 2].map((partition) => ({ topic: 't', partition, value: 'v' })));
  await run(send());
  return {
    cluster,
    admin,
    run,
    send,
    disk: (id) => cluster.node(id).machine.disk,
    problems: async () => (await run(admin.checkHealth())).problems,
    command: (line = 'cluster health', more = {}) =>
      run(varve(line.split(' '), { env, connect, ...more })),
  };
}

async function damage(cluster, ...partitions) {
  await cluster.stop(1);
  for (const name of partitions)
    rotFile(cluster.node(1).machine.disk.state, `${DATA_DIR}/${name}/${'0'.repeat(20)}.log`, {
      type: 'cut',
      size: 10,
    });
  await cluster.run(cluster.start(1));
}

test('a single node with stopped partitions fails the check, until its advice is followed', async () => {
  const { cluster, problems, command } = await world([1]);
  expect(await problems()).toEqual([]);
  await damage(cluster, 't-0', 't-2');
  expect(await problems()).toMatchObject([
    { kind: 'partition-stopped', severity: 'critical', nodeIds: [1], partitions: ['t-0', 't-2'] },
  ]);
  expect(await command()).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringMatching(/^critical: t-0, t-2: node 1 has stopped .* delete the topic/),
  });
  await command('topic delete t --yes');
  expect(await problems()).toEqual([]);
});

test('a node sees all problems, and a user only those of topics that it may describe', async () => {
  const { cluster, run } = await world([1], { username: 'root', password: 'a long password' });
  await damage(cluster, 't-0');
  const checkAs = async (principal) => {
    const client = await run(
      cluster.node(1).server.routes.openClient({ ...nodeCaller, principal }),
    );
    return await run(client.admin().checkHealth());
  };
  expect(await checkAs(nodeCaller.principal)).toMatchObject({ isHealthy: false, isPartial: false });
  expect(await checkAs('User:eve')).toEqual({ isHealthy: true, isPartial: true, problems: [] });
});

test('a full disk is named although nobody writes, and no longer once it has space', async () => {
  const { disk, problems } = await world([1]);
  Object.assign(disk(1).faults, { diskBytes: 1e9, spaceLeft: 1e7 });
  expect(await problems()).toMatchObject([{ kind: 'disk-full', nodeIds: [1] }]);
  disk(1).faults.spaceLeft = 5e8;
  expect(await problems()).toEqual([]);
});

test('a disk that hangs is named', async () => {
  const { cluster, disk, send, problems } = await world([1]);
  disk(1).plan({ operation: 'sync', path: /./, isStuck: true, times: Infinity });
  send().catch(() => {});
  await cluster.pass(29_000);
  expect(await problems()).toMatchObject([{ kind: 'disk-stalled', nodeIds: [1] }]);
});

test('a broker that this client cannot reach fails the check', async () => {
  const { cluster, command } = await world();
  cluster.wires.cut('clients', hostOf(3));
  expect(await command()).toMatchObject({
    code: 1,
    stdout: expect.not.stringContaining('all is well'),
    stderr: expect.stringMatching(/^error: broker 3 does not answer from here/),
  });
});

test('a node whose replicas could not be checked fails the check', async () => {
  const { client, wire, run } = await clientWorld({ nodes: 2 });
  wire.onCall = (method, nodeId) => {
    if (/ListBrokerProblems/.test(method) && nodeId === 2) throw new RpcError('internal', 'no');
  };
  expect((await run(client.admin().checkHealth())).problems).toContainEqual(
    expect.objectContaining({ kind: 'replicas-not-checked', severity: 'error', nodeIds: [2] }),
  );
});

test('the manual has each kind of problem with its severity', () => {
  const rows = readFileSync('src/manual/operating/check.md', 'utf8').matchAll(
    /^\| `([a-z-]+)` \| (critical|error|warning) \|/gm,
  );
  expect(Object.fromEntries(rows.map((row) => row.slice(1)))).toEqual(problemKinds);
});

test('slow disks are named although none is degraded', async () => {
  const { cluster, disk, problems } = await world();
  for (const id of [1, 2, 3]) disk(id).faults.syncDelayMs = 1_500;
  await cluster.pass(20_000);
  const slow = (await problems()).filter(({ kind }) => kind === 'disk-slow');
  expect(slow.flatMap(({ nodeIds }) => nodeIds).sort()).toEqual([1, 2, 3]);
});

test('a wait fails the command and holds back restarts, and both running nodes stay routed', async () => {
  const { cluster, run, send, command } = await world();
  cluster.crash(3);
  await cluster.pass(5_000);
  await run(send());
  for (const id of [1, 2]) cluster.crash(id, 'power');
  const [elected, stale] = await run(Promise.all([1, 3].map((id) => cluster.start(id))));
  await cluster.pass(10_000);
  expect(await command()).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^critical: t-0, t-1, t-2: .* node 2.*--without-witness/),
  });
  expect(elected.readiness).toMatchObject({ ready: true, waitingLeaders: 3 });
  expect(stale.readiness).toMatchObject({ ready: true, laggingReplicas: 3, waitingReplicas: 3 });
});

test.for(['a writer', 'a reader'])(
  'a bucket that %s cannot reach is named until it is back',
  async (who) => {
    const { admin, bucket, run, pass, fill, replay } = await tierWorld();
    const kinds = async () => (await run(admin.checkHealth())).problems.map(({ kind }) => kind);
    await fill(40);
    await pass(10_000);
    expect(await kinds()).toEqual([]);
    bucket.fateOf = () => ({ loses: 'request' });
    const reading = who === 'a reader' ? replay() : await fill(40);
    await pass(25_000);
    expect(await kinds()).toEqual(['tiered-storage']);
    bucket.fateOf = () => undefined;
    await run(Promise.resolve(reading));
    await pass(60_000);
    expect(await kinds()).toEqual([]);
  },
);

test('a hung disk is named while it holds up the quorum, and so all heartbeats', async () => {
  const { cluster, disk, admin, problems } = await world();
  const controller = await cluster.controller(1);
  const [dead, hung] = [1, 2, 3].filter((id) => id !== controller);
  cluster.crash(dead);
  await cluster.pass(5_000);
  disk(hung).plan({ path: /metadata/, isStuck: true, times: Infinity });
  admin.createTopic({ name: 'u', replicationFactor: 1 }).catch(() => {});
  await cluster.pass(2_000);
  disk(hung).plan({ path: /disk-probe/, isStuck: true });
  await cluster.pass(8_000);
  expect(await problems()).toContainEqual(
    expect.objectContaining({ kind: 'disk-slow', nodeIds: [hung] }),
  );
});

test('a node that keeps pausing is a warning for a minute, and a single pause is none', async () => {
  const { cluster, problems } = await world();
  const { machine } = cluster.node(3);
  const starvedAfter = async (count, ms) => {
    for (let n = 0; n < count; n++) {
      machine.pause();
      await cluster.pass(ms);
      machine.resume();
      await cluster.pass(300);
    }
    await cluster.pass(5_000);
    return (await problems()).filter(({ kind }) => kind === 'broker-starved');
  };
  expect(await starvedAfter(6, 1_100)).toEqual([]);
  expect(await starvedAfter(10, 2_000)).toMatchObject([{ severity: 'warning', nodeIds: [3] }]);
  await cluster.pass(60_000);
  expect(await problems()).toEqual([]);
  expect(await starvedAfter(1, 20_000)).toEqual([]);
});

test('a voter that starts alone tells the command which voters it waits for', async () => {
  const { cluster, run, command } = await world();
  for (const id of [1, 2, 3]) cluster.crash(id);
  const first = cluster.start(1);
  await cluster.pass(10_000);
  // A simulated node has no HTTP listener, and logs the reason that it would give there.
  const [reason] = JSON.stringify(cluster.node(1).log).match(/no node leads the metadata:[^"]+/);
  const asked = [];
  const http = async ({ url }) => {
    asked.push(url.href);
    return { body: Buffer.from(JSON.stringify({ ready: false, reasons: [reason] })) };
  };
  expect(await command('cluster health', { http })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^critical: .* no quorum; start or reconnect nodes 2, 3/),
  });
  for (const unasked of [await command(), await command('cluster health --brokers a:1', { http })])
    expect(unasked.stderr).toMatch(/^critical: .* may be no quorum.*start a majority/);
  expect(asked).toEqual(['http://127.0.0.1:9644/readyz']);
  await run(Promise.all([first, cluster.start(2), cluster.start(3)]));
  await cluster.pass(10_000);
  expect((await command()).code).toBe(0);
});

test('with a dead node, the partitions of an internal topic take one row', async () => {
  const { cluster, admin, run, command } = await world();
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'earliest' }]));
  cluster.crash(3);
  await cluster.pass(10_000);
  const { stdout, stderr } = await command();
  const rows = stdout.trimEnd().split('\n').slice(1);
  expect(rows.map((row) => row.split(/ +/).slice(0, 2).join(' '))).toEqual([
    ...['t 0', 't 1', 't 2'],
    '__consumer_offsets (50)',
  ]);
  expect(rows[3]).toMatch(/\) +1,2 +1,2,3 +1,2 +3 +under-replicated$/);
  expect(stderr).toContain('of t-0, t-1, t-2, 50 partitions of __consumer_offsets are in sync');
  expect(JSON.parse((await command('cluster health --json')).stdout).partitions).toHaveLength(53);
});
