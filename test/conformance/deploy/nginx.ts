import { readFileSync, writeFileSync } from 'node:fs';
import { type Client, connect } from '../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS } from '../../support/cluster-processes.ts';
import { FEW_SHARDS } from '../../support/every-feature.ts';
import { example } from '../../support/examples.ts';
import { freePort } from '../../support/ports.ts';
import { installOnce } from '../cache.ts';
import { unpackDebian } from '../kafka/debian-packages.ts';
import { Daemon, makeCertificates, owning } from './tools.ts';

export interface BehindNginx extends AsyncDisposable {
  readonly cluster: ClusterProcesses;
  /** Of a super user. */
  readonly client: Client;
  /** That of nginx. The nodes advertise an address where nothing listens. */
  readonly address: string;
  /** With these, a command calls through nginx as that user. */
  readonly variables: Readonly<Record<string, string>>;
  /** Kills nginx, and starts it again. */
  restartNginx(): Promise<void>;
}

/**
 * Three nodes that enforce rights, behind nginx as the manual sets it up.
 * @param locations are added to its `server` block
 */
export async function startBehindNginx(folder: string, locations = ''): Promise<BehindNginx> {
  await using stack = new AsyncDisposableStack();
  const installed = await installOnce('nginx', 'debian', (target) =>
    unpackDebian(target, ['nginx']),
  );
  await makeCertificates(folder, ['varve.example.com', '127.0.0.1']);
  const auth = { username: 'admin', password: crypto.randomUUID() };
  writeFileSync(`${folder}/access.json`, JSON.stringify({ users: { admin: auth.password } }));
  const settings = [
    `grpc.advertised.listener=127.0.0.1:${await freePort()}`,
    `grpc.tls.cert.file=${folder}/server/tls.crt`,
    `grpc.tls.key.file=${folder}/server/tls.key`,
    `access.file=${folder}/access.json`,
    'grpc.trusted.proxies=127.0.0.1',
    'http.api.trusted.proxies=127.0.0.1',
    'access.mode=enforce',
    'super.users=User:admin',
  ].flatMap((each) => ['--set', each]);
  const cluster = stack.use(
    await ClusterProcesses.prepared([1, 2, 3], ...settings, ...LONG_SESSIONS, ...FEW_SHARDS),
  );
  for (const node of cluster.nodes.values())
    node.variables = { VARVE_HTTP_API_LISTENER: `127.0.0.1:${await freePort()}` };
  await cluster.start(1, 2, 3);
  const address = `127.0.0.1:${await freePort()}`;
  const block = example('src/manual/operating/one-address.md', 'nginx')
    .replace('location / {', (first) => locations + first)
    .replace('listen 443', `listen ${address}`)
    .replace(/varve-(\d):9095/g, (_, id) => cluster.node(Number(id)).address)
    .replace(
      /varve-(\d):9096/g,
      (_, id) => cluster.node(Number(id)).variables['VARVE_HTTP_API_LISTENER']!,
    )
    .replaceAll('/etc/varve', folder);
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (each) => `${each}_temp_path ${folder}/nginx;`,
  );
  writeFileSync(
    `${folder}/nginx.conf`,
    `daemon off; master_process off; pid ${folder}/nginx.pid; error_log stderr; events {}
    http { access_log off; ${paths.join(' ')} ${block} }`,
  );
  const start = () =>
    new Daemon([`${installed}/usr/sbin/nginx`, '-e', 'stderr', '-c', `${folder}/nginx.conf`]);
  let nginx = start();
  stack.defer(() => nginx[Symbol.asyncDispose]());
  const restartNginx = async (): Promise<void> => {
    await nginx.stop('SIGKILL');
    nginx = start();
  };
  const caFile = `${folder}/client/ca.crt`;
  const tls = { ca: readFileSync(caFile) };
  const variables = {
    VARVE_BROKERS: address,
    VARVE_LOAD_BALANCED: 'true',
    VARVE_TLS_CA: caFile,
    VARVE_USERNAME: auth.username,
    VARVE_PASSWORD: auth.password,
  };
  const open = () => connect({ brokers: [address], loadBalanced: true, tls, auth });
  await nginx.ready(async () => (await open()).close());
  return owning(stack, {
    cluster,
    client: stack.use(await open()),
    address,
    variables,
    restartNginx,
  });
}
