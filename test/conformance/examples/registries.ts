import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json, text } from 'node:stream/consumers';
import { freePort } from '../../support/ports.ts';
import { installOnce } from '../cache.ts';
import { execute } from '../command.ts';
import { Daemon, get } from '../deploy/tools.ts';

/** 3.3.3 fails to return a Protobuf schema with an import that Confluent's client has registered. */
const APICURIO = '2.3.1.Final';

export interface Registry extends AsyncDisposable {
  answer(request: IncomingMessage): Promise<readonly [status: number, body: string]>;
}

const failure = (code: number): string => JSON.stringify({ error_code: code, message: 'failed' });

/** It stores schemas, and returns them by id. */
export async function standInRegistry(): Promise<Registry> {
  const schemas: { schema: string }[] = [];
  return {
    async answer(request) {
      if (request.method === 'POST') {
        const schema = (await json(request)) as { schema: string };
        const known = schemas.findIndex((each) => each.schema === schema.schema);
        const id = known < 0 ? schemas.push(schema) : known + 1;
        return [200, JSON.stringify({ ...schema, id })];
      }
      const id = /^\/schemas\/ids\/(\d+)/.exec(request.url!)?.[1];
      const schema = schemas[Number(id) - 1];
      return schema ? [200, JSON.stringify(schema)] : [404, failure(id ? 40403 : 404)];
    },
    async [Symbol.asyncDispose]() {},
  };
}

/** A real registry from Maven Central, with its data in memory. */
export async function startApicurio(): Promise<Registry> {
  const name = `apicurio-registry-app-${APICURIO}`;
  const installed = await installOnce('apicurio', APICURIO, async (cwd) => {
    const artifact = `-Dartifact=io.apicurio:apicurio-registry-app:${APICURIO}:tar.gz:all`;
    const goal = ['dependency:copy', artifact, `-DoutputDirectory=${cwd}`];
    await execute('mvn', ['--batch-mode', '--quiet', ...goal], { cwd });
    await execute('tar', ['-xzf', `${name}-all.tar.gz`], { cwd });
  });
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/apis/ccompat/v6`;
  await using stack = new AsyncDisposableStack();
  const options = ['-Dquarkus.http.host=127.0.0.1', `-Dquarkus.http.port=${port}`];
  const daemon = stack.use(
    new Daemon(['java', ...options, '-jar', `${installed}/${name}-runner.jar`]),
  );
  await daemon.ready(() => get(`${url}/subjects`));
  stack.move();
  return {
    async answer(request) {
      const response = await fetch(url + request.url, {
        method: request.method!,
        headers: { 'content-type': request.headers['content-type'] ?? 'application/json' },
        body: (await text(request)) || null,
      });
      return [response.status, await response.text()];
    },
    [Symbol.asyncDispose]: () => daemon[Symbol.asyncDispose](),
  };
}

/**
 * Puts a registry behind a port that fails on demand: the next `outage.requests`, and all requests
 * whose path begins with a status or with `reset`.
 */
export async function serveRegistry(registry: Registry) {
  const outage = { requests: 0 };
  const server = createServer(async (request, response) => {
    let fault = /^\/(\d{3}|reset)\b/.exec(request.url!)?.[1];
    if (outage.requests > 0) [fault, outage.requests] = ['503', outage.requests - 1];
    if (fault === 'reset') return void response.destroy();
    const [status, body] = fault ? [+fault, failure(+fault)] : await registry.answer(request);
    response.writeHead(status, { 'content-type': 'application/json' }).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, outage, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}
