import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import { memoryEnv } from '../../../src/env/memory-env.ts';
import { ConsoleHandler } from '../../../src/server/console-handler.ts';
import { startServer } from '../../../src/server/main.ts';
import { silentLogger as logger } from '../../../src/telemetry/logger.ts';
import { TemporaryFolder } from '../../support/processes.ts';

const open = { httpListener: '0.0.0.0:1', enable: 'true' } as const;

test.each([
  [{}, '127.0.0.1', 'node 1 does not serve: starting'],
  [{ enable: 'false' }, '127.0.0.1', 'the console is off'],
  [{ tlsClientCaFile: 'ca.crt' }, '127.0.0.1', 'without a client certificate'],
  [{ httpListener: '0.0.0.0:1', insecure: true }, '127.0.0.1', 'not on loopback'],
  [open, '::ffff:127.0.0.1', 'starting'],
  [open, '192.0.2.1', 'only its own machine'],
  [{ ...open, insecure: true }, '192.0.2.1', 'starting'],
] as const)('with %j a caller from %s hears: %s', async (given, remoteAddress, text) => {
  const usual = {
    enable: 'auto',
    isReadOnly: false,
    allowedHosts: [],
    nodeId: 1,
    httpListener: '127.0.0.1:1',
    insecure: false,
    tlsClientCaFile: '',
  } as const;
  const handler = new ConsoleHandler(
    { ...usual, ...given },
    { env: memoryEnv(), logger, serving: () => 'starting' },
  );
  const request = {
    method: 'POST',
    headers: { host: 'localhost', 'content-type': 'application/json', 'content-length': '2' },
    socket: { remoteAddress },
    toArray: async () => [Buffer.from('{}')],
  } as IncomingMessage;
  const { body } = await handler.answer(
    request,
    '/console/api/topics',
    new AbortController().signal,
  );
  await handler.close();
  expect(body).toContain(text);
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
  const answer = await fetch(`${server.consoleUrl}console/api/cluster`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  expect(await answer.json()).toMatchObject({ clusterId: server.clusterId });
});
