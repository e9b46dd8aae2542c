import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { expect, test, vi } from 'vitest';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { consoleSettings } from '../../../../src/tools/console/console-config.ts';
import type { AccessView } from '../../../../src/tools/console/login/gate.ts';
import { WebConsole } from '../../../../src/tools/console/web-console.ts';
import { consoleWorld } from './console-world.ts';

async function started() {
  const { context, cluster, pass } = await consoleWorld();
  const connect = vi.fn(() => context.connect(1, false));
  const config = parseSettings(consoleSettings, new Map([['console.allowed.hosts', 'Ops.test']]));
  const access = {
    logins: { watch: () => () => {} },
    mode: 'off',
    nodeName: 'n',
    versionOfRights: () => 'off',
  };
  const web = new WebConsole(config, {
    ...context,
    connect,
    oidcSecret: async () => '',
    access: () => access as unknown as AccessView,
  });
  const route = { host: '::1', isEncrypted: false, isPrivate: true, needsLogin: false };
  function begin(name: string, body = '{}', given: object = {}, method = 'POST') {
    const headers = {
      host: 'localhost:1',
      'content-type': 'application/json',
      'content-length': `${body.length}`,
      ...given,
    };
    const request = Object.assign(Readable.from([Buffer.from(body)]), {
      method,
      headers,
      socket: {},
    });
    return web.respond(request as IncomingMessage, `/console/api/${name}`, route, context.signal);
  }
  const ask = (...args: Parameters<typeof begin>) => cluster.run(begin(...args));
  return { begin, ask, connect, cluster, pass };
}

test('answers only its own page, under a name that no other site can have', async () => {
  const { ask } = await started();
  for (const [headers, status] of [
    [{ origin: 'http://localhost:1', 'sec-fetch-site': 'same-origin' }, 200],
    [{ host: '[::1]:1' }, 200],
    [{ host: 'ops.test', origin: 'https://ops.test' }, 200],
    [{ host: 'other.test', origin: 'http://other.test' }, 403],
    [{ host: '127.0.0.1.other.test' }, 403],
    [{ host: 'localhost:1@other.test' }, 400],
    [{ host: undefined }, 400],
    [{ origin: 'http://localhost:2' }, 403],
    [{ origin: 'null' }, 403],
    [{ 'sec-fetch-site': 'same-site' }, 403],
    [{ 'content-type': 'text/plain; application/json' }, 415],
  ] as const) {
    const response = await ask('topics', '{}', headers);
    expect(response.status, JSON.stringify(headers)).toBe(status);
    expect(response.headers!['content-security-policy']).toContain("default-src 'none'");
  }
});

test('refuses what is no call, too large or no JSON', async () => {
  const { ask } = await started();
  expect((await ask('topics', '', {}, 'OPTIONS')).status).toBe(405);
  expect((await ask('constructor')).status).toBe(404);
  expect((await ask('topic', '{"topic":"none"}')).status).toBe(404);
  expect((await ask('topics', '{')).status).toBe(400);
  expect((await ask('topics', '{}'.padEnd(1024 * 1024 + 1))).status).toBe(413);
  expect((await ask('topics', '{}', { 'content-length': undefined })).status).toBe(413);
});

test('reads messages for four callers at a time', async () => {
  const { begin, cluster } = await started();
  const read = async () => (await begin('messages', '{"topic":"t","order":"newest"}')).status;
  expect(await cluster.run(Promise.all(Array.from({ length: 5 }, read)))).toEqual([
    200, 200, 200, 200, 429,
  ]);
  expect(await cluster.run(read())).toBe(200);
});

test('drops its client when nobody has called for a while', async () => {
  const { ask, connect, pass } = await started();
  await ask('topics');
  const client = await connect.mock.results[0]!.value;
  await pass(15 * 60_000 + 1);
  expect(() => client.admin()).toThrow('closed');
  expect((await ask('topics')).status).toBe(200);
});
