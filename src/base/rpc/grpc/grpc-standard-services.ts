import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Server } from '@grpc/grpc-js';
import type { AnyDefinition } from '@grpc/proto-loader';
import type * as grpcReflection from '@grpc/reflection';
import type * as grpcHealth from 'grpc-health-check';
import { readOwnFile } from '../../env/own-file.ts';
import { protoDirectory } from '../proto-directory.ts';
import { ProtobufReader } from '../protobuf/protobuf.ts';
import { addLazyServices, type MethodShape } from './grpc-lazy-service.ts';

/** The services that every gRPC server is expected to have. */
export interface StandardServices {
  setServing(serving: boolean): void;
}

/**
 * Adds health (grpc.health.v1, for the whole server and for each service) and, optionally,
 * reflection. Their libraries are slow to load, so each is loaded by the first call of its service.
 */
export function addStandardServices(
  server: Server,
  serviceNames: () => readonly string[],
  reflection: boolean,
): StandardServices {
  const require = createRequire(import.meta.url);
  let serving = true;
  let health: grpcHealth.HealthImplementation | undefined;
  const tellHealth = (): void => {
    if (health === undefined) return;
    for (const name of new Set(['', ...serviceNames()]))
      health.setStatus(name, serving ? 'SERVING' : 'NOT_SERVING');
  };
  addLazyServices(server, healthMethods, (library) => {
    const { HealthImplementation }: typeof grpcHealth = require('grpc-health-check');
    health = new HealthImplementation();
    tellHealth();
    health.addToServer(library);
  });
  if (reflection) {
    addLazyServices(server, reflectionMethods, (library) => {
      const { ReflectionService }: typeof grpcReflection = require('@grpc/reflection');
      // The library reads only `fileDescriptorProtos` from the entries of a package definition.
      const api = { fileDescriptorProtos: fileDescriptors() } as AnyDefinition;
      new ReflectionService({ api }).addToServer(library);
    });
  }
  return {
    setServing: (now) => {
      serving = now;
      tellHealth();
    },
  };
}

/**
 * The descriptor of each public `.proto` file, as compiled by `npm run generate`. protobufjs can
 * derive descriptors too, but renames fields and map entries, so tools such as grpcurl reject them.
 */
function fileDescriptors(): Uint8Array[] {
  // A `FileDescriptorSet`, whose only field is the list of files.
  const reader = new ProtobufReader(readOwnFile(join(protoDirectory(), 'descriptors.binpb')));
  const files: Uint8Array[] = [];
  while (reader.hasMore) {
    reader.tag();
    files.push(reader.bytes());
  }
  return files;
}

export const isHealth = (path: string): boolean => path.startsWith('/grpc.health.v1.Health/');

const unary = { requestStream: false, responseStream: false } as const;

const healthMethods: readonly MethodShape[] = [
  { path: '/grpc.health.v1.Health/Check', ...unary },
  { path: '/grpc.health.v1.Health/List', ...unary },
  { path: '/grpc.health.v1.Health/Watch', requestStream: false, responseStream: true },
];

const reflectionMethods: readonly MethodShape[] = ['v1', 'v1alpha'].map((version) => ({
  path: `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
  requestStream: true,
  responseStream: true,
}));
