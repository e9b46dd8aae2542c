import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { silentLogger } from '../../../src/base/telemetry/logger.ts';
import { type ConnectOptions, connect } from '../../../src/client/main.ts';
import { type RunningServer, startServer } from '../../../src/server/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { freePort } from '../../support/ports.ts';
import { TemporaryFolder } from '../../support/processes.ts';
import { passwordOf } from '../../support/secured-world.ts';

const file = (name: string): string =>
  fileURLToPath(new URL(`../../fixtures/tls/${name}`, import.meta.url));
const tls = { ca: readFileSync(file('ca.crt')) };
const IDS = [1, 2, 3];

test('an open cluster gets TLS, users and rights under load, and no send fails', async () => {
  using folder = new TemporaryFolder();
  const addresses = () => Promise.all(IDS.map(async () => `127.0.0.1:${await freePort()}`));
  const [brokers, peers] = [await addresses(), await addresses()];
  const nodes: RunningServer[] = [];
  await using _ = {
    [Symbol.asyncDispose]: async () => void (await Promise.all(nodes.map((node) => node.close()))),
  };
  const settings: Record<string, string> = {
    'controller.quorum.voters': IDS.map((id) => `${id}@${peers[id - 1]}`).join(','),
    'kafka.listeners': '',
    'http.listener': '127.0.0.1:0',
    'broker.session.timeout.ms': '20000',
  };
  const start = async (id: number): Promise<void> => {
    const own = {
      'node.id': `${id}`,
      'grpc.listener': brokers[id - 1]!,
      'peer.listener': peers[id - 1]!,
    };
    const audit = { 'access.audit.file': `${folder.path}/audit-${id}` };
    nodes[id - 1] = await startServer({
      logger: silentLogger,
      dataDir: `${folder.path}/${id}`,
      settings: { ...settings, ...own, ...audit },
    });
  };
  const restartAll = async (changes: Record<string, string>): Promise<void> => {
    Object.assign(settings, changes);
    for (const id of IDS) {
      await nodes[id - 1]!.close();
      await start(id);
      const probe = `http://${nodes[id - 1]!.httpAddress}/readyz/replicas`;
      await until(`node ${id} is in sync`, async () => (await fetch(probe)).ok);
    }
  };

  const stored: string[] = [];
  const failures: unknown[] = [];
  /** Sends until the result is called. */
  const load = async (
    name: string,
    options: Partial<ConnectOptions>,
  ): Promise<() => Promise<void>> => {
    const client = await connect({ brokers, ...options });
    const producer = client.producer({ value: 'string' });
    let count = 0;
    const timer = setInterval(() => {
      const value = `${name} ${count}`;
      producer.send({ topic: 'orders', partition: count++ % 3, value }).then(
        () => stored.push(value),
        (error) => failures.push(error),
      );
    }, 10).unref();
    await until('a send', () => stored.includes(`${name} 0`) || failures.length > 0);
    return () => {
      clearInterval(timer);
      return client.close();
    };
  };

  await Promise.all(IDS.map(start));
  await using stranger = await connect({ brokers });
  await stranger.admin().createTopic({ name: 'orders', partitionCount: 3, replicationFactor: 3 });
  const stopOld = await load('old', {});

  await restartAll({
    'grpc.tls.cert.file': file('server.crt'),
    'grpc.tls.key.file': file('server.key'),
    'peer.tls.cert.file': file('node.crt'),
    'peer.tls.key.file': file('node.key'),
    'peer.tls.ca.file': file('nodes-ca.crt'),
    'peer.tls.mode': 'accept',
    'grpc.tls.mode': 'optional',
    'super.users': 'User:root',
  });
  await restartAll({ 'peer.tls.mode': 'dial' });

  for (const name of ['root', 'shop'])
    await stranger.admin().createUser(name, passwordOf(name).password);
  await stranger.admin().alterBrokerConfigs({ set: { 'access.mode': 'audit' } });
  await stranger.admin().grant({ user: 'shop', producer: 'orders' });
  const audited = () =>
    IDS.map((id) => readFileSync(`${folder.path}/audit-${id}`, 'utf8')).join('');
  await until('the old client is in the log', () =>
    /ANONYMOUS.*orders.*would be denied/.test(audited()),
  );
  const stopNew = await load('new', { tls, auth: passwordOf('shop') });
  await stopOld();

  await using root = await connect({ brokers, tls, auth: passwordOf('root') });
  await root.admin().alterBrokerConfigs({ set: { 'access.mode': 'enforce' } });
  await restartAll({ 'peer.tls.mode': 'required', 'grpc.tls.mode': 'required' });
  await sleep(100);
  await stopNew();

  expect(failures).toEqual([]);
  const read = await Array.fromAsync(
    root.consumer({ topics: ['orders'], from: 'earliest', until: 'end', value: 'string' }),
  );
  expect(read.map(({ value }) => value).sort()).toEqual(stored.sort());
  expect(audited()).not.toMatch(/"denial".*User:shop|wörd/);
  await expect(connect({ brokers })).rejects.toThrow('does TLS match?');
  await expect(connect({ brokers, tls })).rejects.toThrow('needs a login');
});
