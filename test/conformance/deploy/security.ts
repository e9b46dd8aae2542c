import { deepStrictEqual, match, ok, rejects, strictEqual } from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { parse } from 'yaml';
import { connect } from '../../../src/client/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { example, root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { prepare, type Site, type } from '../examples/commands.ts';
import { Terminal } from '../examples/terminal.ts';
import { SteadyLoad } from '../outages/steady-load.ts';
import { succeeds } from './tools.ts';

/** An empty project, as the page finds it. */
function project(site: Site, name: string): Site {
  const folder = `${site.folder}/${name}`;
  mkdirSync(`${folder}/node_modules`, { recursive: true });
  symlinkSync(`${root}deploy`, `${folder}/deploy`);
  symlinkSync(root, `${folder}/node_modules/varve`);
  return { ...site, folder };
}

async function serving(site: Site, script: string): Promise<Terminal> {
  const terminal = new Terminal(site.moved(script), site.folder, site.env);
  await terminal.shows(/ is ready: /);
  return terminal;
}

async function startSecured(outer: Site): Promise<void> {
  const site = project(outer, 'new');
  const start = example('src/manual/operating/security.md', 'Start a secured node');
  const commands = example('src/manual/operating/security.md', 'Start a secured node', 2);
  const program = example('src/manual/operating/security.md', 'Start a secured node', 3);
  const login = commands.split('\n\n')[0]!;
  const secrets: string[] = [];
  {
    await using node = await serving(site, start);
    match(await type(site, commands), /^allowed: /m);
    writeFileSync(`${site.folder}/shop.mts`, site.moved(program));
    const printed = await type(site, 'node shop.mts');
    ok(printed.includes(/\/\/ (User:.*)/.exec(program)![1]!), printed);
    const read = `${login.split('\n')[0]}\nvarve consume orders --group billing --from earliest --max-records 1`;
    strictEqual(
      await type(site, `${read} --tls-cert tls/client/tls.crt --tls-key tls/client/tls.key`),
      'o-17\n',
    );
    await rejects(type(site, read), /needs a login/);
    for (const name of ['admin', 'shop'])
      secrets.push(readFileSync(`${site.folder}/${name}.password`, 'utf8').trim());
    match(node.text, /"event":"denial","principal":"User:shop"/);
    ok(!secrets.some((secret) => node.text.includes(secret)), 'the log has a password');
    await rejects(type(site, `${login}\nvarve acl grant admin --admin --deny`), /super\.users/);
    await type(site, `${login}\nvarve user password admin --generate`);
  }
  // The way back after a lock-out. The same file must change nothing.
  const again = start.trim().split('\n').at(-1)!;
  {
    await using _node = await serving(site, again);
    await rejects(type(site, `${login}\nvarve acl list`), /password is wrong/);
  }
  await using _node = await serving(site, `openssl rand -hex 24 >admin.password\n${again}`);
  match(await type(site, `${login}\nvarve acl list`), /User:shop/);
}

async function secureRunning(outer: Site): Promise<void> {
  const site = project(outer, 'running');
  const ids = [1, 2, 3];
  const at = (id: number, text: string): string =>
    text
      .replaceAll('varve-1.example.com', 'localhost')
      .replace(/(?<=:)9\d{3}\b/g, (port) => `${Number(port) + 10 * (id - 1)}`);
  const all = (address: string): string[] => ids.map((id) => site.moved(at(id, address)));
  const brokers = all('localhost:9095');
  const here = {
    ...site,
    moved: (text: string) => text,
    env: { ...site.env, VARVE_BROKERS: brokers.join() },
  };
  const voters = all('localhost:9093')
    .map((address, index) => `${ids[index]}@${address}`)
    .join();
  let settings = {
    insecure: true,
    'broker.session.timeout.ms': 20_000,
    'http.listener': '127.0.0.1:9644',
    'peer.listener': '0.0.0.0:9093',
    'grpc.listener': '0.0.0.0:9095',
    'grpc.advertised.listener': 'localhost:9095',
    'kafka.listeners': 'PLAINTEXT://127.0.0.1:9092',
  };
  await using stack = new AsyncDisposableStack();
  const nodes = new Map<number, Terminal>();
  const start = async (id: number): Promise<void> => {
    writeFileSync(`${site.folder}/${id}.json`, site.moved(at(id, JSON.stringify(settings))));
    const command = `exec varve start --node-id ${id} --voters ${voters} --config ${id}.json --data-dir ${id}`;
    nodes.set(id, stack.use(await serving(here, command)));
  };
  await type(site, 'sh deploy/certificates.sh tls localhost');
  await Promise.all(ids.map(start));
  const open = stack.use(await connect({ brokers }));
  const before = new SteadyLoad(open, 'orders');
  await before.begin();
  let load = before;
  const restartWith = async (block: string): Promise<void> => {
    settings = { ...settings, ...parse(block) };
    for (const id of ids) {
      strictEqual(await nodes.get(id)!.interrupt(), 0);
      await start(id);
      const hasTls = 'http.tls.cert.file' in settings;
      const probe = `${hasTls ? 'https' : 'http'}://${all('localhost:9644')[id - 1]}/readyz/replicas`;
      const options = { family: 4, ca: readFileSync(`${site.folder}/tls/client/ca.crt`) };
      await until(`node ${id} is in sync`, async () => {
        const [response] = await once((hasTls ? https : http).get(probe, options), 'response');
        return response.resume().statusCode === 200;
      });
      await load.goOn(100);
    }
  };

  await restartWith(
    example('src/manual/operating/secure-a-running-cluster.md', 'Secure a running cluster'),
  );
  await restartWith(
    example('src/manual/operating/secure-a-running-cluster.md', 'Secure a running cluster', 2),
  );
  await type(
    here,
    example('src/manual/operating/secure-a-running-cluster.md', 'Secure a running cluster', 3),
  );
  await load.goOn(100);
  ok(
    [...nodes.values()].some(({ text }) => /User:ANONYMOUS.*would be denied/.test(text)),
    'the audit log shows the old client',
  );
  const file = (name: string): string => readFileSync(`${site.folder}/${name}`, 'utf8').trim();
  const tls = { ca: file('tls/client/ca.crt') };
  const as = async (username: string) =>
    stack.use(
      await connect({ brokers, tls, auth: { username, password: file(`${username}.password`) } }),
    );
  load = before.continuedBy(await as('shop'));
  await load.goOn(100);
  await before.end();
  await open.close();
  await restartWith(
    example('src/manual/operating/secure-a-running-cluster.md', 'Secure a running cluster', 4),
  );
  await type(
    here,
    example('src/manual/operating/secure-a-running-cluster.md', 'Secure a running cluster', 5),
  );
  await load.goOn(1_000);
  await load.end();

  deepStrictEqual(await load.differences(await as('admin')), { lost: 0, doubled: 0 });
  await rejects(connect({ brokers, tls }), /needs a login/);
  await rejects((await as('shop')).admin().deleteTopic('orders'), /lacks the right/);
  strictEqual(await succeeds(connect({ brokers, requestTimeoutMs: 1_000 })), false);
}

/** Follows the manual's pages on security on one machine. */
export const securitySuite: Suite<Site> = {
  name: 'security manual',
  prepare,
  checks: {
    'a new node lets in only its users, and there is a way back after a lock-out': startSecured,
    'a running cluster is secured under load, and no send fails': secureRunning,
  },
};
