import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { TLSSocket } from 'node:tls';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { TemporaryFolder } from '../support/processes.ts';
import { type Browser, consoleNode, passwordOf, pem } from './console-node.ts';

type Node = Awaited<ReturnType<typeof consoleNode>>;

const root = { name: 'root', password: passwordOf('root') };
const statusOf = async (browser: Browser): Promise<number | undefined> =>
  (await browser.call('topics')).status;

describe('a password', () => {
  let node: Node;
  beforeAll(async () => {
    node = await consoleNode({
      'http.tls.cert.file': pem('server.crt'),
      'http.tls.key.file': pem('server.key'),
    });
  });
  afterAll(() => node[Symbol.asyncDispose]());

  test('gives a cookie that no script and no other site can use', async () => {
    expect(node.server.consoleUrl).toMatch(/^https:/);
    expect((await node.browser().call('login', root)).set).toEqual([
      expect.stringMatching(
        /^__Host-varve-login-[\w-]+=[\w-]{44}; Path=\/; HttpOnly; SameSite=Strict; Secure$/,
      ),
    ]);
  });

  test.each([
    ['a wrong password', { ...root, password: 'x' }, {}, 401],
    ['an unknown user', { ...root, name: 'hush' }, {}, 401],
    ['no password', { ...root, password: '' }, {}, 400],
    ['a place to go on to', { ...root, next: 'https://other.test/' }, {}, 400],
    ['a large body', { ...root, password: 'x'.repeat(9000) }, {}, 413],
    ['another origin', root, { origin: 'https://other.test' }, 403],
    ['another site', root, { 'sec-fetch-site': 'cross-site' }, 403],
    ['a form', root, { 'content-type': 'text/plain' }, 415],
  ])('with %s gives none', async (_, input, headers, status) => {
    expect(await node.browser().call('login', input, headers)).toMatchObject({ status, set: [] });
    expect(JSON.stringify(node.lines)).not.toContain('hush');
  });

  test.each(['logout', 'topics', 'confirm'])(
    'another origin cannot use the cookie for %s',
    async (name) => {
      const browser = await node.browser().logIn('root');
      expect((await browser.call(name, {}, { origin: 'https://localhost:1' })).status).toBe(403);
      expect(await statusOf(browser)).toBe(200);
    },
  );

  test.each<[string, (browser: Browser, cookie: string) => Promise<unknown> | string]>([
    ['is changed', (_, cookie) => `${cookie}A`],
    ['is empty', (_, cookie) => cookie.replace(/=.*/, '=')],
    ['comes twice', (_, cookie) => `${cookie}; ${cookie}`],
    ['lacks the prefix of its host', (_, cookie) => cookie.replace('__Host-', '')],
    ['has logged out', (browser) => browser.call('logout')],
    ['was there before a login', (browser) => browser.logIn('ann')],
  ])('a cookie that %s is refused', async (_, spoil) => {
    const browser = await node.browser().logIn('root');
    const sound = [...browser.cookies][0]!.join('=');
    const spoilt = await spoil(browser, sound);
    const cookie = typeof spoilt === 'string' ? spoilt : sound;
    expect((await browser.call('topics', {}, { cookie })).status).toBe(401);
  });

  test('a login ends with its user, also if the name comes back', async () => {
    const bob = await node.browser().logIn('bob');
    expect(await statusOf(bob)).toBe(200);
    await node.admin.deleteUser('bob');
    await node.admin.createUser('bob', passwordOf('bob'));
    expect(await statusOf(bob)).toBe(401);
  });

  test('a login ends with its password, also if that comes back, and its previews with it', async () => {
    await node.admin.createUser('cy', passwordOf('cy'));
    await node.admin.grant({ user: 'cy', admin: true });
    const logIn = (name: string) => node.browser().logIn(name);
    const [busy, idle, other] = [await logIn('cy'), await logIn('cy'), await logIn('ann')];
    const preview = await busy.call('preview', { change: 'createTopic', input: { topic: 't' } });
    await node.admin.setPassword('cy', 'another-one');
    expect((await busy.call('confirm', { token: preview.body.token })).status).toBe(401);
    await node.admin.setPassword('cy', passwordOf('cy'));
    expect([await statusOf(idle), await statusOf(other)]).toEqual([401, 200]);
    expect(await statusOf(await logIn('cy'))).toBe(200);
  });

  test("another node on the same host neither takes nor replaces this one's cookie", async () => {
    await using other = await consoleNode({
      'http.tls.cert.file': pem('server.crt'),
      'http.tls.key.file': pem('server.key'),
    });
    const browser = await node.browser().logIn('root');
    browser.url = other.server.consoleUrl;
    expect(await statusOf(browser)).toBe(401);
    await browser.logIn('ann');
    browser.url = node.server.consoleUrl;
    expect((await browser.call('visitor')).body.inside.principal).toBe('User:root');
  });
});

test('a login is needed from the moment in which rights are enforced, and a dead one never counts as none', async () => {
  await using node = await consoleNode({ 'access.mode': 'off' });
  const [stranger, ann] = [node.browser(), await node.browser().logIn('ann')];
  await node.admin.deleteUser('ann');
  expect([await statusOf(stranger), await statusOf(ann)]).toEqual([200, 401]);
  await node.admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } });
  const { token } = (
    await stranger.call('preview', { change: 'createTopic', input: { topic: 't' } })
  ).body;
  await node.admin.alterBrokerConfigs({ set: { 'access.mode': 'enforce' } });
  expect((await stranger.call('confirm', { token })).status).toBe(401);
  expect((await stranger.call('visitor')).body).toMatchObject({
    inside: null,
    ways: { isNeeded: true },
  });
});

test('the listener takes a renewed certificate', async () => {
  using folder = new TemporaryFolder();
  const [cert, key] = [join(folder.path, 'crt'), join(folder.path, 'key')];
  const put = (name: string): void => {
    copyFileSync(pem(`${name}.crt`), cert);
    copyFileSync(pem(`${name}.key`), key);
  };
  put('elsewhere');
  await using node = await consoleNode({ 'http.tls.cert.file': cert, 'http.tls.key.file': key });
  await expect(statusOf(node.browser())).rejects.toThrow('altnames');
  put('server');
  await node.server.renewCertificates();
  expect(await statusOf(node.browser())).toBe(401);
});

/** All connections that this process accepts during the test seem to come from there. */
function comeFrom(address: string): void {
  const disguise = (accepted: unknown): void =>
    void Object.defineProperty((accepted as { socket: object }).socket, 'remoteAddress', {
      value: address,
    });
  subscribe('net.server.socket', disguise);
  onTestFinished(() => void unsubscribe('net.server.socket', disguise));
}

test.each([
  ['false', '192.0.2.1', 403],
  ['false', '127.0.0.6', 403],
  ['false', '::ffff:127.0.0.6', 403],
  ['true', '192.0.2.1', 200],
])(
  'with http.insecure=%s, %s gets %i for metrics, and no console',
  async (insecure, from, status) => {
    await using node = await consoleNode({ 'http.insecure': insecure });
    comeFrom(from);
    expect((await fetch(`${node.server.consoleUrl}metrics`)).status).toBe(status);
    expect((await node.browser().call('topics')).text).toContain('only its own machine');
  },
);

test('another machine gets the status of health checks, and no names', async () => {
  await using node = await consoleNode();
  comeFrom('192.0.2.1');
  const paths = ['healthz', 'readyz', 'readyz/replicas?unless-waiting'];
  const responses = await Promise.all(paths.map((path) => fetch(node.server.consoleUrl + path)));
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200]);
  expect(await Promise.all(responses.map((each) => each.json()))).toEqual([
    { healthy: true },
    { ready: true },
    { ready: true },
  ]);
});

test('another machine gets metrics with a login that may describe the cluster', async () => {
  await using node = await consoleNode({
    'http.tls.cert.file': pem('server.crt'),
    'http.tls.key.file': pem('server.key'),
  });
  await node.admin.createTopic({ name: 'salaries' });
  await node.admin.grant({ user: 'ann', operation: 'Describe', cluster: true });
  const disguise = { value: '192.0.2.1', configurable: true };
  Object.defineProperty(TLSSocket.prototype, 'remoteAddress', disguise);
  onTestFinished(() => void Reflect.deleteProperty(TLSSocket.prototype, 'remoteAddress'));
  const scrape = async (auth?: string) => {
    const options = { ca: readFileSync(pem('ca.crt')), agent: false, auth };
    const [response] = await once(get(`${node.server.consoleUrl}metrics`, options), 'response');
    return [response.statusCode, (await text(response)).includes('salaries')];
  };
  expect(await scrape()).toEqual([401, false]);
  expect(await scrape('ann:wrong')).toEqual([401, false]);
  expect(await scrape(`bob:${passwordOf('bob')}`)).toEqual([403, false]);
  expect(await scrape(`ann:${passwordOf('ann')}`)).toEqual([200, true]);
});

describe('OpenID Connect', async () => {
  const [keys, otherKeys] = [await generateKeyPair('RS256'), await generateKeyPair('RS256')];
  let node: Node;
  let issuer = '';
  let idToken = '';
  let authorization: string | undefined;
  /** A provider that hands out whatever token the test has made. */
  const provider = createServer(async ({ url, headers }, response) => {
    if (url === '/token') authorization = headers.authorization;
    const responses = {
      '/.well-known/openid-configuration': {
        issuer,
        authorization_endpoint: `${issuer}/auth`,
        token_endpoint: `${issuer}/token`,
        jwks_uri: `${issuer}/keys`,
      },
      '/keys': { keys: [await exportJWK(keys.publicKey)] },
      '/token': { access_token: 'hush-token', token_type: 'Bearer', id_token: idToken },
    };
    response.setHeader('content-type', 'application/json').end(JSON.stringify(responses[url!]));
  });
  beforeAll(async () => {
    await once(provider.listen(0, '127.0.0.1'), 'listening');
    issuer = `http://127.0.0.1:${(provider.address() as AddressInfo).port}`;
    node = await consoleNode({ 'console.oidc.issuer': issuer, 'console.oidc.client.id': 'varve' });
  });
  afterAll(async () => {
    await node[Symbol.asyncDispose]();
    provider.close().closeAllConnections();
  });

  interface Flaw {
    readonly claims?: object;
    readonly query?: object;
    readonly key?: typeof keys.privateKey;
    readonly meanwhile?: (browser: Browser) => unknown;
  }

  async function logIn({ claims, query, key = keys.privateKey, meanwhile }: Flaw, at = node) {
    const browser = at.browser();
    const asked = Object.fromEntries(
      new URL((await browser.call('beginOidc')).body.url).searchParams,
    );
    const iat = Math.floor(Date.now() / 1000);
    const sound = {
      iss: issuer,
      aud: 'varve',
      sub: 'root',
      nonce: asked['nonce'],
      iat,
      exp: iat + 600,
    };
    idToken = await new SignJWT({ ...sound, ...claims })
      .setProtectedHeader({ alg: 'RS256' })
      .sign(key);
    await meanwhile?.(browser);
    const back = new URLSearchParams({ code: 'hush-code', state: asked['state']!, ...query });
    return { browser, asked, response: await browser.call('finishOidc', { query: `?${back}` }) };
  }

  test('gives the principal of a token, which is not that of a password', async () => {
    const { browser, asked } = await logIn({});
    expect(asked).toMatchObject({
      code_challenge_method: 'S256',
      redirect_uri: node.server.consoleUrl,
    });
    expect((await browser.call('visitor')).body.inside.principal).toBe('User:oidc:root');
    expect((await browser.call('users')).status).toBe(403);
    expect(browser.cookies.size).toBe(1);
  });

  test('encodes no more of its id and secret than it must, as Google decodes neither', async () => {
    using folder = new TemporaryFolder();
    const [id, file] = ['1-a.apps.test', join(folder.path, 'secret')];
    writeFileSync(file, 'a-b_c.d~e:+%');
    await using other = await consoleNode({
      'console.oidc.issuer': issuer,
      'console.oidc.client.id': id,
      'console.oidc.client.secret.file': file,
    });
    expect((await logIn({ claims: { aud: id } }, other)).response.status).toBe(200);
    expect(authorization).toBe(`Basic ${btoa(`${id}:a-b_c.d~e%3A%2B%25`)}`);
    // A renewed secret counts at once, and a half-written file changes nothing.
    for (const text of ['renewed', '']) {
      writeFileSync(file, text);
      expect((await logIn({ claims: { aud: id } }, other)).response.status).toBe(200);
      expect(authorization).toBe(`Basic ${btoa(`${id}:renewed`)}`);
    }
  });

  test.each<[string, Flaw]>([
    ['another state', { query: { state: 'other' } }],
    ['a browser that has begun nothing', { meanwhile: (browser) => browser.cookies.clear() }],
    [
      'a browser that has begun another login',
      { meanwhile: (browser) => browser.call('beginOidc') },
    ],
    ['a refusal', { query: { error: 'access_denied' } }],
    ['another issuer in the query', { query: { iss: 'https://other.test' } }],
    ['another nonce', { claims: { nonce: 'other' } }],
    ['no nonce', { claims: { nonce: undefined } }],
    ['another issuer', { claims: { iss: 'https://other.test' } }],
    ['another audience', { claims: { aud: 'other' } }],
    ['an expired token', { claims: { exp: 1 } }],
    ['a name with a control character', { claims: { sub: 'a\nb' } }],
    ['another key', { key: otherKeys.privateKey }],
  ])('refuses %s', async (_, flaw) => {
    const { browser, response } = await logIn(flaw);
    expect(response).toMatchObject({ status: 401, set: [] });
    expect(await statusOf(browser)).toBe(401);
    expect(node.audit('login').map((line) => line!['reason'])).toContain(response.body.error);
    expect(JSON.stringify([response, node.lines])).not.toMatch(/hush|eyJ/);
  });

  test('a provider that goes away is no failed login, and the browser learns no address', async () => {
    const { response } = await logIn({ meanwhile: () => provider.close().closeAllConnections() });
    expect(response.status).toBe(503);
    expect(response.body.error).not.toContain('127.0.0.1');
  });
});
