import { createRequire } from 'node:module';
import type * as grpc from '@grpc/grpc-js';
import type { Clock } from '../../env/ports.ts';
import { doTimersRun } from '../../env/real-time.ts';

/** The version whose private fields `grpc-internals.ts` uses, and the one in package.json. */
export const GRPC_JS_VERSION = '1.14.7';

/** The package grpc-js, or what `varve/testing` gives in its place. */
export type GrpcLibrary = typeof grpc & {
  /** The clock of its deadlines, if that is not the global `Date`. */
  readonly clock?: Pick<Clock, 'wallMs'>;
  /** Throws where a call would hang. */
  checkTimers?(): void;
};

/** Global, because a test may load Varve again after it has imported `varve/testing`. */
const GIVEN = Symbol.for(`varve.grpc-js@${GRPC_JS_VERSION}`);

let library: GrpcLibrary | undefined;

const givenLibrary = (): GrpcLibrary | undefined => Reflect.get(globalThis, GIVEN);

/** Loads it at the first call. */
export function grpcLibrary(): GrpcLibrary {
  library ??= givenLibrary() ?? installedGrpcJs();
  return library;
}

/** Channels and listeners that are made from now on use this library. */
export function giveGrpcLibrary(given: GrpcLibrary): void {
  Reflect.set(globalThis, GIVEN, given);
  library = given;
}

export function installedGrpcJs(): GrpcLibrary {
  checkGrpcJsVersion();
  return createRequire(import.meta.url)('@grpc/grpc-js') as GrpcLibrary;
}

export function checkGrpcJsVersion(): void {
  const { version } = createRequire(import.meta.url)('@grpc/grpc-js/package.json');
  if (version === GRPC_JS_VERSION) return;
  throw new Error(
    `varve works only with @grpc/grpc-js ${GRPC_JS_VERSION}, but has found ${version}: exclude varve from the override of that package`,
  );
}

/** For the start of a client or listener: grpc-js would hang on timers that stand still. */
export async function requireRunningTimers(): Promise<void> {
  if (givenLibrary() !== undefined || (await doTimersRun())) return;
  throw new Error("fake timers would stop Varve: import 'varve/testing' first, or use real timers");
}
