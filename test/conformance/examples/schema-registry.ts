import { strictEqual } from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { schemaIdOf } from '../../../src/model/schema-id.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { example, root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { installPackages } from './packages.ts';

const PACKAGES = { '@confluentinc/schemaregistry': '1.10.1', '@bufbuild/protobuf': '2.17.0' };

const AVRO = example('src/manual/guides/schema-registry.md', 'Avro');
const PROGRAMS = {
  'registry.ts': example(
    'src/manual/guides/schema-registry.md',
    'Use Avro or Protobuf with a schema registry',
  ),
  'avro.ts': AVRO,
  'protobuf.ts': example('src/manual/guides/schema-registry.md', 'Protobuf'),
  // It would retry for an hour if the adapter did not mark a foreign record as final.
  'reader.ts': AVRO.replace(/^await producer\.send.*/m, '')
    .replace(/await registry\.register.*/, '1;')
    .replace("until: 'end'", "$&, onUnreadable: 'skip', decodeRetryMs: 3_600_000"),
  'types.ts': `
    import { type AsyncSerializer, type Client, json, type Serializer } from 'varve/client';
    export async function use<T>(client: Client, sync: Serializer<T>, later: AsyncSerializer<T>, one: T) {
      await client.producer({ key: sync, value: later }).send({ topic: 't', key: one, value: one });
      for await (const { key, value } of client.consumer({ topics: [], key: sync, value: later }))
        [key, value] satisfies (T | null)[];
      json<T>().serialize(one) satisfies Uint8Array;
      const value = { serialize: async (n: number) => Uint8Array.of(n), deserialize: async () => 1 };
      (await client.table('t', { value }).get('k')).value satisfies number | undefined;
      // @ts-expect-error
      await client.producer({ value }).send({ topic: 't', value: 'text' });
    }`,
};

/** Stands in for a registry: it stores schemas, and returns them by id. */
async function startRegistry() {
  const schemas: { schema: string }[] = [];
  const outage = { requests: 0 };
  const server = createServer(async (request, response) => {
    const respond = (status: number, body: object = { error_code: status, message: 'failed' }) =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    if (outage.requests > 0) {
      outage.requests--;
      return respond(503);
    }
    if (request.method === 'POST') {
      const schema = (await json(request)) as { schema: string };
      const known = schemas.findIndex((each) => each.schema === schema.schema);
      return respond(200, { ...schema, id: known < 0 ? schemas.push(schema) : known + 1 });
    }
    const schema = schemas[Number(/^\/schemas\/ids\/(\d+)/.exec(request.url!)?.[1]) - 1];
    return respond(schema === undefined ? 404 : 200, schema);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, outage, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

async function prepare(folder: string) {
  await using stack = new AsyncDisposableStack();
  await installPackages(folder, 'schema-registry', PACKAGES);
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  const { server, outage, address } = await startRegistry();
  stack.use(server);
  const broker = stack.use(await startBroker());
  for (const [file, code] of Object.entries(PROGRAMS))
    writeFileSync(
      join(folder, file),
      code.replace('127.0.0.1:9095', broker.address).replace('127.0.0.1:8081', address),
    );
  const env = { no_proxy: '127.0.0.1' };
  const node = async (...args: string[]) =>
    (await execute(process.execPath, args, { cwd: folder, env })).trim();
  const owned = stack.move();
  return { broker, outage, node, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

export const schemaRegistrySuite: Suite<Awaited<ReturnType<typeof prepare>>> = {
  name: 'the guide to schema registries',
  prepare,
  checks: {
    "the programs compile with the library's types": async ({ node }) => {
      await node(
        `${root}node_modules/typescript/bin/tsc`,
        ...['--ignoreConfig', '--noEmit', '--strict', '--skipLibCheck'],
        ...['--allowImportingTsExtensions', '--module', 'nodenext', '--target', 'esnext'],
        ...['--lib', 'es2024,esnext.disposable,esnext.iterator', '--types', 'node'],
        ...['--typeRoots', `${root}node_modules/@types`, ...Object.keys(PROGRAMS)],
      );
    },

    'Avro and Protobuf are read back, and their schema ids recognized': async ({
      node,
      broker,
    }) => {
      strictEqual(await node('avro.ts'), '250');
      strictEqual(await node('protobuf.ts'), '83n');
      await using client = await broker.connect();
      const records = client.consumer({
        topics: ['payments', 'laps'],
        from: 'earliest',
        until: 'end',
      });
      const ids = await Array.fromAsync(records, ({ value }) => schemaIdOf(value));
      strictEqual(`${ids.sort()}`, '1,2');
    },

    "a consumer outlasts the library's own retries, and skips only a foreign record": async ({
      node,
      broker,
      outage,
    }) => {
      await using client = await broker.connect();
      await client.producer().send({ topic: 'payments', value: 'not Avro' });
      outage.requests = 5;
      strictEqual(await node('reader.ts'), '250');
      strictEqual(outage.requests, 0);
    },
  },
};
