import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fromBinary } from '@bufbuild/protobuf';
import {
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt';
import * as grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { protoPath as healthProto, service as healthService } from 'grpc-health-check';
import { afterEach, describe, expect, test } from 'vitest';
import { protoDirectory } from '../../../../../src/base/rpc/proto-directory.ts';
import { protoText } from '../../../../../src/base/rpc/protobuf/proto-text.ts';
import { packageOf } from '../../../../../src/base/rpc/protobuf/proto-types.ts';
import { until } from '../transport-world.ts';
import { closeOpened, opened, openGrpc } from './grpc-world.ts';

afterEach(closeOpened);

describe('the standard services', () => {
  const SERVING = 1;
  const NOT_SERVING = 2;
  // biome-ignore lint/suspicious/noExplicitAny: clients made at run time have no types
  type AnyClient = any;

  function clientOf(address: string, file: string, name: string): AnyClient {
    const root = grpc.loadPackageDefinition(loadSync(file)) as AnyClient;
    const Service = name.split('.').reduce((scope, part) => scope[part], root);
    const client = new Service(address, grpc.credentials.createInsecure());
    opened.push({ close: async () => client.close() });
    return client;
  }

  const health = (client: AnyClient, service: string): Promise<unknown> =>
    new Promise((resolve) => {
      client.check({ service }, (error: grpc.ServiceError | null, response: { status: unknown }) =>
        resolve(error === null ? response.status : error.code),
      );
    });

  test('tell the health of the server and of each service', async () => {
    const { listener } = await openGrpc();
    const client = clientOf(listener.address, healthProto, 'grpc.health.v1.Health');
    expect(await health(client, '')).toBe(SERVING);
    expect(await health(client, 'test.Service')).toBe(SERVING);
    expect(await health(client, 'test.Nothing')).toBe(grpc.status.NOT_FOUND);
    listener.setServing(false);
    expect(await health(client, '')).toBe(NOT_SERVING);
    expect(await health(client, 'test.Service')).toBe(NOT_SERVING);
    listener.setServing(true);
    expect(await health(client, '')).toBe(SERVING);
  });

  test('know what happened before they were first asked', async () => {
    const { listener } = await openGrpc();
    listener.setServing(false);
    const client = clientOf(listener.address, healthProto, 'grpc.health.v1.Health');
    expect(await health(client, 'test.Service')).toBe(NOT_SERVING);
  });

  test('have all the methods that their libraries know', async () => {
    const { listener } = await openGrpc();
    const client = clientOf(listener.address, healthProto, 'grpc.health.v1.Health');
    expect(Object.keys(healthService)).toEqual(['Check', 'Watch', 'List']);
    const { statuses } = await new Promise<AnyClient>((resolve, reject) => {
      client.list({}, (error: unknown, response: unknown) =>
        error === null ? resolve(response) : reject(error),
      );
    });
    expect(statuses).toEqual({ '': { status: SERVING }, 'test.Service': { status: SERVING } });
  });

  test('tell who watches that the server is closing, and do not hold that up', async () => {
    const { listener } = await openGrpc();
    const client = clientOf(listener.address, healthProto, 'grpc.health.v1.Health');
    const watch = client.watch({ service: '' });
    const told: unknown[] = [];
    watch.on('data', (response: { status: unknown }) => told.push(response.status));
    watch.on('error', (error: grpc.ServiceError) => told.push(error.code));
    await until(() => told.length === 1);
    // The grace is longer than this test may take.
    await listener.close(3_600_000);
    await until(() => told.length === 3);
    expect(told).toEqual([SERVING, NOT_SERVING, grpc.status.UNAVAILABLE]);
  });

  async function openReflection(version: string): Promise<AnyClient> {
    const { listener } = await openGrpc({ reflection: true });
    const file = import.meta.resolve(
      `@grpc/reflection/build/proto/grpc/reflection/${version}/reflection.proto`,
    );
    const client = clientOf(
      listener.address,
      fileURLToPath(file),
      `grpc.reflection.${version}.ServerReflection`,
    );
    return client.serverReflectionInfo();
  }

  for (const version of ['v1', 'v1alpha']) {
    test(`tell what the server serves by reflection ${version}`, async () => {
      const call = await openReflection(version);
      const responses: AnyClient[] = [];
      call.on('data', (response: AnyClient) => responses.push(response));
      call.write({ listServices: '*' });
      call.write({ fileContainingSymbol: 'varve.v1.LogService' });
      await until(() => responses.length === 2);
      call.end();
      await once(call, 'end');
      const names = responses[0].listServicesResponse.service.map((one: AnyClient) => one.name);
      expect(names).toEqual(
        expect.arrayContaining([
          'varve.v1.LogService',
          'varve.v1.AdminService',
          'grpc.health.v1.Health',
        ]),
      );
      expect(responses[1].fileDescriptorResponse.fileDescriptorProto.length).toBeGreaterThan(0);
    });

    test(`describe each public service as the compiler does, by reflection ${version}`, async () => {
      const call = await openReflection(version);
      const request = async (message: object): Promise<AnyClient> => {
        call.write(message);
        return (await once(call, 'data'))[0];
      };
      const compiled = fromBinary(
        FileDescriptorSetSchema,
        readFileSync(join(protoDirectory(), 'descriptors.binpb')),
      ).file;
      const declared = globSync('varve/{v1,records}/**/*.proto', { cwd: protoDirectory() })
        .map(protoText)
        .flatMap((text) =>
          [...text.matchAll(/^service (\w+)/gm)].map(([, name]) => `${packageOf(text)}.${name}`),
        );
      const { listServicesResponse } = await request({ listServices: '*' });
      const names: string[] = listServicesResponse.service.map((one: AnyClient) => one.name);
      expect(names.toSorted()).toEqual([...declared, 'grpc.health.v1.Health'].sort());

      const served = new Map<string, FileDescriptorProto>();
      for (const name of names) {
        const { fileDescriptorResponse } = await request({ fileContainingSymbol: name });
        const encoded: Buffer[] = fileDescriptorResponse.fileDescriptorProto;
        // The listener charges this much memory for a response.
        expect(Buffer.concat(encoded).length).toBeLessThan(64 * 1024);
        for (const file of encoded.map((one) => fromBinary(FileDescriptorProtoSchema, one)))
          served.set(file.name, file);
      }
      call.end();
      await once(call, 'end');

      const messages = [...served.values()].flatMap((file) => file.messageType);
      const maps = messages.flatMap((one) => one.nestedType).filter((one) => one.options?.mapEntry);
      expect(maps.map(({ name }) => name)).toContain('StatusesEntry');
      expect(
        messages.flatMap((one) => one.field).find(({ name }) => name === 'expected_version'),
      ).toMatchObject({ jsonName: 'expectedVersion', proto3Optional: true });
      for (const file of compiled) expect(served.get(file.name)).toEqual(file);
    });
  }
});
