import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect as connectHttp2, type OutgoingHttpHeaders } from 'node:http2';
import { connect as connectPlain } from 'node:net';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { silentLogger } from '../../../src/base/telemetry/logger.ts';
import { type ConnectOptions, connect } from '../../../src/client/main.ts';
import { type RunningServer, startServer } from '../../../src/server/main.ts';
import { type Issued, issue } from '../../support/certificates.ts';
import { freePort } from '../../support/ports.ts';
import { TemporaryFolder } from '../../support/processes.ts';
import { basic, passwordOf } from '../../support/secured-world.ts';

/** Logins over sockets, at a node whose one authority signs nodes and clients. */

const folder = new TemporaryFolder();
const ca = issue({ subject: ['CN=ca'], isAuthority: true });
const own = issue({
  subject: ['CN=node'],
  by: ca,
  uses: ['server', 'client'],
  names: ['127.0.0.1'],
});
const asRoot = (more: object = {}): Issued => issue({ subject: ['CN=root'], by: ca, ...more });
const tlsOf = (who?: Issued) => ({ ca: ca.cert, ...(who && { cert: who.cert, key: who.key }) });

function file(name: string, text: string): string {
  writeFileSync(`${folder.path}/${name}`, text, { mode: 0o600 });
  return `${folder.path}/${name}`;
}

const [cert, key, authority] = [file('crt', own.cert), file('key', own.key), file('ca', ca.cert)];
const common = {
  'grpc.listener': '127.0.0.1:0',
  'kafka.listeners': '',
  'http.listener': '',
  'grpc.tls.cert.file': cert,
  'grpc.tls.key.file': key,
  'super.users': 'User:CN=root',
  'grpc.tls.client.ca.file': authority,
  'grpc.tls.client.auth': 'requested',
};

async function withPeers(name: string, more: Record<string, string>) {
  const peer = `127.0.0.1:${await freePort()}`;
  const settings = {
    ...common,
    'peer.listener': peer,
    'controller.quorum.voters': `1@${peer}`,
    'peer.tls.cert.file': cert,
    'peer.tls.key.file': key,
    'peer.tls.ca.file': authority,
    ...more,
  };
  return {
    peer,
    server: await startServer({
      logger: silentLogger,
      dataDir: `${folder.path}/${name}`,
      settings,
    }),
  };
}

let server: RunningServer;
let peer: string;
const open = (options: Partial<ConnectOptions>) =>
  connect({ brokers: [server.grpcAddress], ...options });

beforeAll(async () => {
  ({ server, peer } = await withPeers('data', {
    'access.mode': 'enforce',
    'peer.principals': 'User:CN=node',
    'grpc.tls.mode': 'optional',
    'grpc.handshake.timeout.ms': '2s',
  }));
  await using root = await open({ tls: tlsOf(asRoot()) });
  await root.admin().createUser('ann', passwordOf('ann').password);
  await root.admin().createTopic({ name: 't' });
  await root.admin().createQueue('q', { topics: ['t'] });
  await root.admin().grant([
    { user: 'ann', operation: 'Describe', topic: 't' },
    { user: 'ann', group: 'q' },
  ]);
});
afterAll(async () => {
  await server.close();
  folder[Symbol.dispose]();
});

/** The gRPC status of a call with an empty message, or `closed`. */
async function statusOf(
  path: string,
  headers: OutgoingHttpHeaders = {},
  tls: object = tlsOf(),
  at = server.grpcAddress,
): Promise<string> {
  const session = connectHttp2(`https://${at}`, tls).on('error', () => {});
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    ...headers,
  });
  let status = 'closed';
  const note = (fields: Record<string, unknown>): void => {
    status = `${fields['grpc-status'] ?? status}`;
  };
  stream
    .on('response', note)
    .on('trailers', note)
    .on('error', () => {})
    .resume()
    .end(Buffer.alloc(5));
  await new Promise((resolve) => stream.on('close', resolve));
  session.destroy();
  return status;
}

const LIST = '/varve.v1.AdminService/ListTopics';
const UNAUTHENTICATED = '16';

test('certificates and passwords work side by side, with and without TLS', async () => {
  const auth = passwordOf('ann');
  const ways = [
    { tls: tlsOf(asRoot()) },
    { tls: tlsOf(asRoot()), auth },
    { tls: tlsOf(), auth },
    { auth, clientId: 'zoë\n' },
  ];
  const principals = [];
  for (const options of ways) {
    await using client = await open(options);
    principals.push((await client.admin().describeCaller()).principal);
  }
  expect(principals).toEqual(['User:CN=root', 'User:ann', 'User:ann', 'User:ann']);
});

test('only health is open', async () => {
  const reflection = '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo';
  expect(await statusOf('/grpc.health.v1.Health/Check')).toBe('0');
  for (const path of [LIST, reflection, '/varve.v1.LogService/Produce']) {
    expect(await statusOf(path)).toBe(UNAUTHENTICATED);
    expect(await statusOf(path, { authorization: basic('ann') })).toBe(
      path.endsWith('Produce') ? '3' : '0',
    );
  }
});

const below = issue({ subject: ['CN=below'], by: ca, isAuthority: true });

test.for<[string, object]>([
  ['has expired', { valid: [-2, -1] }],
  ['is not valid yet', { valid: [1, 2] }],
  ['is for servers', { uses: ['server'] }],
  ['signs itself', { by: undefined }],
  [
    'has another authority of the same name',
    { by: issue({ subject: ['CN=ca'], isAuthority: true }) },
  ],
  ['is signed by a client', { by: asRoot() }],
  ['lacks its intermediate', { by: below }],
])(
  'a certificate that %s gives no principal, and does not reach the peer port',
  async ([, flaw]) => {
    expect(['closed', UNAUTHENTICATED]).toContain(await statusOf(LIST, {}, tlsOf(asRoot(flaw))));
    const asNode = asRoot({ subject: ['CN=node'], ...flaw });
    expect(await statusOf(RELAYED, {}, tlsOf(asNode), peer)).toBe('closed');
  },
);

const RELAYED = '/varve.internal.relay.v1.AdminService/ListUsers';

test('the peer port takes only the listed nodes, and believes only them whose call it is', async () => {
  const headers = { 'varve-on-behalf-of': 'principal=User:CN=root' };
  expect(await statusOf(RELAYED, headers, tlsOf(own), peer)).toBe('0');
  expect(await statusOf(RELAYED, {}, tlsOf(own), peer)).toBe('7');
  expect(await statusOf(RELAYED, headers, tlsOf(asRoot()), peer)).toBe('14');
  expect(await statusOf(RELAYED, headers, tlsOf(), peer)).toBe('closed');
  expect(await statusOf(LIST, headers)).toBe(UNAUTHENTICATED);
});

test.for(['Bearer hünter2', 'Basic\thunter2', ''])(
  'the header %j does not fall back to the certificate, and is not printed',
  async (authorization) => {
    using printed = vi.spyOn(console, 'error');
    expect(await statusOf(LIST, { authorization }, tlsOf(asRoot()))).toBe(UNAUTHENTICATED);
    expect(printed).not.toHaveBeenCalled();
  },
);

test('TLS 1.1 is refused', async () => {
  const old = {
    ...tlsOf(asRoot()),
    minVersion: 'TLSv1',
    maxVersion: 'TLSv1.1',
    ciphers: 'ALL@SECLEVEL=0',
  };
  expect(await statusOf(LIST, {}, old)).toBe('closed');
});

test.for(['', '\x16', 'GET / HTTP/1.1\r\n\r\n'])(
  'a connection that sends only %j is closed',
  async (text) => {
    const socket = connectPlain(Number(server.grpcAddress.split(':')[1]), '127.0.0.1');
    socket
      .on('error', () => {})
      .resume()
      .write(text);
    await once(socket, 'close');
    expect(await statusOf(LIST, {}, tlsOf(asRoot()))).toBe('0');
  },
);

test('a refusal that ends a stream reaches the program', async () => {
  await using client = await open({ auth: passwordOf('ann') });
  await expect(client.queue('q').run(() => {})).rejects.toThrow('lacks the right Read on topic');
});

test.for([passwordOf('ann'), { token: () => 'x' }])(
  'the client sends no secret beyond loopback without TLS',
  async (auth) => {
    // It is no loopback address, and still leads only to this node.
    const brokers = [server.grpcAddress.replace('127.0.0.1', '0.0.0.0')];
    await expect(open({ brokers, auth })).rejects.toThrow('sends no password or token to 0.0.0.0');
  },
);

test('a listener beyond loopback needs a login also with mode off', async () => {
  const port = await freePort();
  const where = {
    'grpc.listener': `0.0.0.0:${port}`,
    'grpc.advertised.listener': `127.0.0.1:${port}`,
  };
  await using _ = await startServer({
    logger: silentLogger,
    dataDir: `${folder.path}/wide`,
    settings: { ...common, ...where },
  });
  const at = `127.0.0.1:${port}`;
  for (const headers of [{}, { authorization: basic('ann') }])
    expect(await statusOf(LIST, headers, tlsOf(), at)).toBe(UNAUTHENTICATED);
  expect(await statusOf(LIST, {}, tlsOf(asRoot()), at)).toBe('0');
  await expect(connect({ brokers: [at] })).rejects.toThrow('does TLS match?');
});

test('rights cannot be enforced while a client could pass for a node', async () => {
  await expect(withPeers('refused', { 'access.mode': 'enforce' })).rejects.toThrow(
    'also signs clients',
  );
  await using node = (await withPeers('shared', {})).server;
  await using root = await connect({ brokers: [node.grpcAddress], tls: tlsOf(asRoot()) });
  const enforcing = root.admin().alterBrokerConfigs({ set: { 'access.mode': 'enforce' } });
  await expect(enforcing).rejects.toThrow('list the nodes in peer.principals');
});
