import { strictEqual } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { schemaIdOf } from '../../../src/base/model/schema-id.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { example, root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { installPackages } from './packages.ts';
import { type Registry, serveRegistry, standInRegistry, startApicurio } from './registries.ts';

const PACKAGES = { '@confluentinc/schemaregistry': '1.10.1', '@bufbuild/protobuf': '2.17.0' };

const AVRO = example('src/manual/guides/schema-registry.md', 'Avro');
const ADAPTER = example(
  'src/manual/guides/schema-registry.md',
  'Use Avro or Protobuf with a schema registry',
);
const PROGRAMS = {
  'registry.ts': ADAPTER,
  'avro.ts': AVRO,
  'protobuf.ts': example('src/manual/guides/schema-registry.md', 'Protobuf'),
  // It would retry for an hour if the adapter did not mark a bad record as final.
  'reader.ts': AVRO.replace(/^await producer\.send.*/m, '')
    .replace(/await registry\.register.*/, '1;')
    .replace("until: 'end'", "$&, onUnreadable: 'skip', decodeRetryMs: 3_600_000"),
  'outages.ts': `
    import { AvroDeserializer, AvroSerializer, type ClientConfig, SchemaRegistryClient, SerdeType } from '@confluentinc/schemaregistry';
    import { forTopic } from './registry.ts';
    const url = 'http://127.0.0.1:8081';
    const login = { clientId: 'a', clientSecret: 'b', scope: 'c', logicalCluster: 'd', identityPoolId: 'e' };
    const configs: ClientConfig[] = [
      { baseURLs: [url + '/401'] },
      { baseURLs: [url + '/404'] },
      { baseURLs: [url + '/reset'] },
      { baseURLs: [url], bearerAuthCredentials: { ...login, credentialsSource: 'OAUTHBEARER', issuerEndpointUrl: url + '/503' } },
    ];
    for (const config of configs) {
      const client = new SchemaRegistryClient({ ...config, maxRetries: 0 });
      const reader = new AvroDeserializer(client, SerdeType.VALUE, {});
      const value = forTopic('payments', new AvroSerializer(client, SerdeType.VALUE, {}), reader);
      try {
        await value.deserialize(Uint8Array.of(0, 0, 0, 0, 1, 2));
      } catch (error) {
        console.log(Object(error).retriable);
      }
    }`,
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

/** Schema 1 is that of Avro, and 2 that of Protobuf. */
const BAD_RECORDS = {
  foreign: Buffer.from('not Avro'),
  likeAGuid: new Uint8Array(20).fill(1),
  cutInItsId: Uint8Array.of(0, 0),
  cutInItsValue: Uint8Array.of(0, 0, 0, 0, 1, 0x80),
  tooLong: Uint8Array.of(0, 0, 0, 0, 1, 2, 2),
  unknownSchema: Uint8Array.of(0, 0, 0, 0, 99, 2),
  otherKindOfSchema: Uint8Array.of(0, 0, 0, 0, 2, 2),
};

async function prepare(folder: string, start: () => Promise<Registry>) {
  await using stack = new AsyncDisposableStack();
  await installPackages(folder, 'schema-registry', PACKAGES);
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  const { server, outage, address } = await serveRegistry(stack.use(await start()));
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
  prepare: (folder) => prepare(folder, standInRegistry),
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

    "a consumer outlasts the library's own retries, and skips bad records at once": async ({
      node,
      broker,
      outage,
    }) => {
      await using client = await broker.connect();
      for (const value of Object.values(BAD_RECORDS))
        await client.producer().send({ topic: 'payments', value });
      outage.requests = 5;
      strictEqual(await node('reader.ts'), '250');
      strictEqual(outage.requests, 0);
    },

    'a refused login, a wrong URL, a reset and a missing token are outages': async ({ node }) => {
      strictEqual(await node('outages.ts'), 'true\ntrue\ntrue\ntrue');
    },
  },
};

export const apicurioSuite: typeof schemaRegistrySuite = {
  ...schemaRegistrySuite,
  name: 'the guide to schema registries, with Apicurio',
  prepare: (folder) => prepare(folder, startApicurio),
};
