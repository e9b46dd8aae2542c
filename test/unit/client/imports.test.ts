import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { startBroker } from '../../../src/testing/main.ts';

const main = new URL('../../../src/client/main.ts', import.meta.url).href;
const transport = new URL('../../../src/base/rpc/grpc/grpc-transport.ts', import.meta.url).href;
const modules = ['client', 'codec', 'env', 'model', 'placement', 'records', 'rpc', 'telemetry'];

/**
 * The URLs of all modules that a program loads which imports `urls`, and makes the transport if one
 * has it.
 */
async function loadedBy(...urls: string[]): Promise<string[]> {
  const program = `
    import { registerHooks } from 'node:module';
    const loaded = [];
    registerHooks({ load(url, context, next) { loaded.push(url); return next(url, context); } });
    for (const url of ${JSON.stringify(urls)}) {
      const { GrpcTransport } = await import(url);
      if (GrpcTransport) new GrpcTransport({}, {});
    }
    console.log(JSON.stringify(loaded));
  `;
  return JSON.parse(await printedBy(program)) as string[];
}

async function printedBy(program: string): Promise<string> {
  const run = promisify(execFile);
  const { stdout } = await run(process.execPath, ['--input-type=module', '--eval', program]);
  return stdout;
}

const moduleOf = (url: string): string | undefined =>
  /\/src\/(?:base\/|core\/)?([^/]+)\//.exec(url)?.[1];
const packageOf = (url: string): string | undefined =>
  /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url)?.[1];

test('importing the client loads no module above rpc, and only a package that is bundled', async () => {
  const loaded = await loadedBy(main);
  expect(loaded.length).toBeGreaterThan(30);
  const files = loaded.filter((url) => url.startsWith('file:'));
  expect(files.map(packageOf).filter((name) => name !== undefined)).toEqual(['tinyqueue']);
  const own = files.filter((url) => packageOf(url) === undefined);
  expect(own.filter((url) => !modules.includes(moduleOf(url) ?? ''))).toEqual([]);
});

/** The packages that a program loads which sends one value of this size. */
async function packagesOfSend(valueBytes: number, before = ''): Promise<Set<string | undefined>> {
  await using broker = await startBroker();
  await (await broker.connect()).admin().createTopic({ name: 'orders' });
  const printed = await printedBy(`
    import { randomBytes } from 'node:crypto';
    import { registerHooks } from 'node:module';
    const loaded = [];
    ${before}
    registerHooks({ load(url, context, next) { loaded.push(url); return next(url, context); } });
    const { connect } = await import(${JSON.stringify(main)});
    const client = await connect({ brokers: ['${broker.address}'] });
    await client.producer().send({ topic: 'orders', value: randomBytes(${valueBytes}) });
    await client.close();
    console.log(JSON.stringify(loaded));
  `);
  return new Set((JSON.parse(printed) as string[]).map(packageOf));
}

test('a first send loads neither protobufjs nor the native checksum', async () => {
  const packages = await packagesOfSend(1000);
  expect(packages).toContain('@grpc/grpc-js');
  expect(packages).not.toContain('protobufjs');
  expect(packages).not.toContain('@node-rs/crc32');
});

test('a client that sends much has the native checksum if it is there, and needs it for nothing', async () => {
  const missing = `registerHooks({ resolve(name, context, next) {
    if (name === '@node-rs/crc32') throw new Error('not installed');
    return next(name, context);
  } });`;
  expect(await packagesOfSend(500_000)).toContain('@node-rs/crc32');
  expect(await packagesOfSend(500_000, missing)).not.toContain('@node-rs/crc32');
});

test('connecting loads gRPC beside that, and nothing of the broker', async () => {
  const loaded = await loadedBy(main, transport);
  const packages = new Set(loaded.map(packageOf).filter((name) => name !== undefined));
  expect(packages).toContain('@grpc/grpc-js');
  for (const name of [
    'level',
    'classic-level',
    'pino',
    '@node-rs/crc32',
    '@prometheus-io/client',
  ]) {
    expect(packages).not.toContain(name);
  }
  const files = loaded.filter((url) => url.startsWith('file:') && packageOf(url) === undefined);
  const own = files.filter((url) => packageOf(url) === undefined);
  expect(own.filter((url) => !modules.includes(moduleOf(url) ?? ''))).toEqual([]);
});
