import { once } from 'node:events';
import { mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { freePorts } from '../support/ports.ts';
import {
  BrokerProcess,
  finished,
  LineOutput,
  run,
  TemporaryFolder,
  varveWith,
} from '../support/processes.ts';

test('three instances form a cluster from one file', async () => {
  using folder = new TemporaryFolder();
  await using stack = new AsyncDisposableStack();
  const base = await freePorts([0, 10, 20].flatMap((step) => [0, 1, 2, 3].map((at) => step + at)));
  const at = (offset: number): string => `127.0.0.1:${base + offset}`;
  const settings = {
    'node.id': 10,
    // The third one joins without a vote.
    'controller.quorum.voters': `10@${at(0)},11@${at(10)}`,
    'peer.listener': at(0),
    'grpc.listener': at(1),
    'grpc.advertised.listener': at(1),
    'kafka.listeners': at(2),
    'http.api.listener': at(3),
    'http.listener': '127.0.0.1:0',
    'access.audit.file': `${folder.path}/audit.log`,
  };
  writeFileSync(`${folder.path}/varve.json`, JSON.stringify(settings));
  const data = `${folder.path}/data`;
  const start = ['start', '--json', '--config', `${folder.path}/varve.json`, '--data-dir', data];
  const nodes = [
    varveWith({}, [...start, '--instance', '0']),
    varveWith({ VARVE_INSTANCE: '7' }, [...start, '--instance', '1']),
    varveWith({ VARVE_INSTANCE: '2' }, start),
  ];
  const ready = nodes.map(async (node, instance) => {
    const closed = once(node, 'close');
    stack.defer(async () => {
      node.kill('SIGKILL');
      await closed;
    });
    const [output, log] = [new LineOutput(node.stdout!), new LineOutput(node.stderr!)];
    await output.reached(1);
    expect(output.text, log.text).not.toBe('');
    expect(log.text).not.toContain('a variable is ignored');
    expect(JSON.parse(output.text)).toMatchObject({
      nodeId: 10 + instance,
      grpc: at(10 * instance + 1),
      kafka: [at(10 * instance + 2)],
      httpApi: `http://${at(10 * instance + 3)}`,
      dataDir: `${data}/instance${instance}`,
    });
  });
  await Promise.all(ready);

  const varve = async (words: string, input?: string): Promise<string> => {
    const { code, stdout, stderr } = await run([...words.split(' '), '--brokers', at(21)], input);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  await varve('topic create t --partitions 3 --replication-factor 3');
  await varve('produce t', 'hello\n');
  expect(await varve('consume t --from earliest --until-end')).toBe('hello\n');
  expect(readdirSync(folder.path).filter((name) => name.startsWith('audit'))).toEqual(
    [0, 1, 2].map((instance) => `audit.instance${instance}.log`),
  );
});

test('a single node becomes an instance only when its files are moved', async () => {
  using folder = new TemporaryFolder();
  await using single = new BrokerProcess(folder.path);
  await single.start();
  expect((await run(['topic', 'create', 'kept', '--brokers', single.address])).code).toBe(0);
  await single.stop();
  await using instance = new BrokerProcess(folder.path, '--instance', '0');
  await expect(instance.start()).rejects.toThrow(/holds the data of a single node.*instance0/);

  const names = readdirSync(folder.path);
  mkdirSync(`${folder.path}/instance0`);
  for (const name of names)
    renameSync(`${folder.path}/${name}`, `${folder.path}/instance0/${name}`);
  await expect(single.start()).rejects.toThrow(/holds the folders of instances: pass --instance N/);
  await instance.start();
  expect((await run(['topic', 'list', '--brokers', instance.address])).stdout).toContain('kept');
});

test.each([
  [{}, ['--instance', 'one'], 2, 'it must be a whole number from 0'],
  [{ VARVE_INSTANCE: '-1' }, [], 78, 'VARVE_INSTANCE is "-1": it must be a whole number from 0'],
  [{}, ['--instance', '6000'], 78, 'port 9095 + 60000 is above 65535'],
])('%j %j is refused, and nothing is written', async (variables, args, exitCode, complaint) => {
  using folder = new TemporaryFolder();
  const start = ['start', '--data-dir', folder.path, ...args];
  const { code, stderr } = await finished(varveWith(variables, start));
  expect(stderr).toContain(complaint);
  expect([code, readdirSync(folder.path)]).toEqual([exitCode, []]);
});
