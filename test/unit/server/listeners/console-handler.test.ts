import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import { silentLogger as logger } from '../../../../src/base/telemetry/logger.ts';
import { emptyImage } from '../../../../src/core/metadata/image.ts';
import type { ServingNode } from '../../../../src/server/listeners/console-client.ts';
import { ConsoleHandler } from '../../../../src/server/listeners/console-handler.ts';
import { startServer } from '../../../../src/server/main.ts';
import { serverSettings } from '../../../../src/server/server-config.ts';
import { consoleSettings } from '../../../../src/tools/console/console-config.ts';
import { Refusal } from '../../../../src/tools/console/refusal.ts';
import { TemporaryFolder } from '../../../support/processes.ts';

type Settings = Readonly<Record<string, string>>;

const wide = { 'http.listener': '0.0.0.0:1' };
const open = { ...wide, 'console.enable': 'true' };
const certificates = { 'grpc.tls.client.ca.file': 'ca.crt' };
const tls = { 'http.tls.cert.file': 'server.crt' };
const proxied = { ...wide, 'console.trusted.proxies': '10.0.0.0/8,fd00::/8' };
const forwarded = { 'x-forwarded-for': '192.0.2.1', 'x-forwarded-proto': 'https' };
const BUSY = 'the call got as far as the node';

function handlerWith(settings: Settings): ConsoleHandler {
  const given = new Map(Object.entries(settings));
  const logins = {
    watch() {
      throw new Refusal(503, BUSY);
    },
    withPassword: (origin: object) =>
      Promise.reject(new Refusal(401, Object.values(origin).join())),
  };
  const services = { access: { mode: 'off' }, metadata: { image: emptyImage } };
  const node = { broker: { nodeId: 1, api: { logins }, services } } as unknown as ServingNode;
  return new ConsoleHandler(
    { ...parseSettings(serverSettings, given), ...parseSettings(consoleSettings, given) },
    { env: memoryEnv(), logger, serving: () => node },
  );
}

async function heard(settings: Settings, remoteAddress: string, headers = {}, name = 'topics') {
  const handler = handlerWith(settings);
  await handler.open('');
  const request = {
    method: 'POST',
    headers: {
      host: 'localhost',
      'content-type': 'application/json',
      'content-length': '2',
      ...headers,
    },
    socket: { remoteAddress, ...('http.tls.cert.file' in settings ? { encrypted: true } : {}) },
    toArray: async () => [Buffer.from(name === 'login' ? '{"name":"a","password":"b"}' : '{}')],
  } as IncomingMessage;
  const { signal } = new AbortController();
  const { body } = await handler.respond(request, `/console/api/${name}`, signal);
  await handler.close();
  return body;
}

test.each([
  [{}, '127.0.0.1', BUSY],
  [tls, '127.0.0.1', BUSY],
  [{ 'console.enable': 'false', ...tls }, '127.0.0.1', 'the console is off'],
  [certificates, '127.0.0.1', 'without a client certificate'],
  [{ 'grpc.listener': '0.0.0.0:1' }, '127.0.0.1', 'without a login'],
  [{ 'grpc.listener': '0.0.0.0:1', ...tls }, '127.0.0.1', 'needs a login'],
  [{ 'grpc.listener': '0.0.0.0:1', insecure: 'true' }, '127.0.0.1', BUSY],
  [{ ...certificates, 'console.enable': 'true' }, '127.0.0.1', BUSY],
  [{ ...certificates, ...tls }, '127.0.0.1', 'needs a login'],
  [{ ...wide, insecure: 'true' }, '127.0.0.1', 'not on loopback'],
  [open, '::ffff:127.0.0.1', BUSY],
  [open, '192.0.2.1', 'only its own machine'],
  [{ ...open, insecure: 'true' }, '192.0.2.1', BUSY],
  [{ ...wide, ...tls }, '192.0.2.1', 'needs a login'],
  [{ ...open, ...tls, insecure: 'true' }, '127.0.0.1', 'needs a login'],
  [proxied, '127.0.0.1', 'needs a login'],
  [proxied, '10.0.0.1', 'only its own machine'],
  [{ ...proxied, insecure: 'true' }, '192.0.2.1', 'only its own machine'],
])('with %j a caller from %s hears: %s', async (settings, address, text) => {
  expect(await heard(settings, address)).toContain(text);
});

test.each([
  ['10.0.0.1', {}, '192.0.2.1,true'],
  ['fd00::1', { 'x-forwarded-for': '127.0.0.1, 192.0.2.7, 10.1.1.1' }, '192.0.2.7,true'],
  ['10.0.0.1', { 'x-forwarded-for': '192.0.2.7:51008, 10.1.1.1:443' }, '192.0.2.7,true'],
  ['10.0.0.1', { 'x-forwarded-for': '[2001:db8::7]:51008, [fd00::2]' }, '2001:db8::7,true'],
  ['10.0.0.1', { 'x-forwarded-for': '2001:db8::7:443' }, '2001:db8::7:443,true'],
  ['10.0.0.1', { 'x-forwarded-for': '192.0.2.7:port' }, 'IP addresses'],
  ['127.0.0.1', {}, '127.0.0.1,false'],
  ['192.0.2.9', {}, 'only its own machine'],
  ['10.0.0.1', { 'x-forwarded-proto': 'http' }, 'with https'],
  ['10.0.0.1', { 'x-forwarded-proto': undefined }, 'with https'],
  ['10.0.0.1', { 'x-forwarded-for': '192.0.2.1, unknown' }, 'IP addresses'],
  ['10.0.0.1', { 'x-forwarded-for': '' }, 'IP addresses'],
])('a login by way of %s with %j gives: %s', async (address, headers, text) => {
  expect(await heard(proxied, address, { ...forwarded, ...headers }, 'login')).toContain(text);
});

const oidc = { 'console.oidc.issuer': 'https://id.test', 'console.oidc.client.id': 'varve' };

test.each([
  ['console.trusted.proxies', 'proxy.test'],
  ['console.trusted.proxies', '10.0.0.0/33'],
  ['console.oidc.issuer', ''],
  ['console.oidc.issuer', 'http://id.test'],
  ['console.oidc.issuer', 'https://other.test'],
  ['console.oidc.client.id', ''],
  ['console.oidc.client.secret.file', '/missing'],
  ['console.oidc.redirect.url', 'https://ops.test/?next=1'],
  ['console.oidc.redirect.url', 'http://ops.test/'],
])('a node does not start with %s=%s', async (key, value) => {
  await handlerWith(oidc).open({ issuer: 'https://id.test' });
  await expect(
    handlerWith({ ...oidc, [key]: value }).open({ issuer: 'https://id.test' }),
  ).rejects.toThrow(key);
});

test('the provider of the console may be any issuer of the file', async () => {
  const open = (issuer) =>
    handlerWith(oidc).open({ issuer: 'https://own.test', moreIssuers: [{ issuer }] });
  await open('https://id.test');
  await expect(open('https://other.test')).rejects.toThrow('sasl.oauthbearer.issuers.file');
});

test('a node serves the page and its calls by default', async () => {
  using folder = new TemporaryFolder();
  const settings = {
    'grpc.listener': '127.0.0.1:0',
    'http.listener': '127.0.0.1:0',
    'kafka.listeners': '',
  };
  await using server = await startServer({ dataDir: folder.path, settings, logger });
  const html = await (await fetch(server.consoleUrl)).text();
  const files = Array.from(
    html.matchAll(/console\/[\w.]+/g),
    async ([path]) => (await fetch(server.consoleUrl + path)).status,
  );
  expect(await Promise.all(files)).toEqual([200, 200, 200]);
  const response = await fetch(`${server.consoleUrl}console/api/cluster`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  expect(await response.json()).toMatchObject({ clusterId: server.clusterId });
});
