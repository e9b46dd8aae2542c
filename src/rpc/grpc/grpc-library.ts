import { createRequire } from 'node:module';
import type * as grpc from '@grpc/grpc-js';
import type { Clock } from '../../env/ports.ts';
import { areTimersFake, checkNextTick, isInTestRunner, loadHttp2 } from '../../env/real-time.ts';
import { requireInRealTime } from '../../env/real-time-require.ts';

/** The package grpc-js, or a copy of it. */
export type GrpcLibrary = typeof grpc & {
  /** The clock of its deadlines, if that is not the global `Date`. */
  readonly clock?: Pick<Clock, 'wallMs'>;
};

/** Undefined until an application needs it: a test would otherwise load grpc-js twice. */
let shared: GrpcLibrary | undefined;
/** Undefined until a test needs it. */
let forTests: GrpcLibrary | undefined;

/**
 * grpc-js uses the global timers, and hangs when they are fake. So tests get a copy of it that is
 * bound to the real ones. All other applications get the ordinary package.
 */
export function loadGrpcLibrary(): GrpcLibrary {
  if (forTests === undefined && (areTimersFake() || isInTestRunner())) expectFakeTimers();
  return grpcLibraryInUse();
}

/** The library for a new channel or listener. Throws where its calls would hang. */
export function checkedGrpcLibrary(): GrpcLibrary {
  const library = loadGrpcLibrary();
  checkTimers(library);
  return library;
}

/** For the path of each call, which is too hot to look for a test runner. */
export const grpcLibraryInUse = (): GrpcLibrary => forTests ?? loadShared();

/** Channels and listeners that are made from now on work under fake timers. */
export function expectFakeTimers(): void {
  forTests ??= realTimeCopy() ?? loadShared();
}

/** Throws where a call would hang. */
export function checkTimers(library: GrpcLibrary): void {
  checkNextTick();
  if (library !== shared || !areTimersFake()) return;
  const remedy =
    forTests === shared
      ? 'do not bundle varve and @grpc/grpc-js into the test'
      : "import 'varve/testing' before the client connects";
  throw new Error(`fake timers stop this connection: ${remedy}, or use real timers`);
}

function loadShared(): GrpcLibrary {
  shared ??= createRequire(import.meta.url)('@grpc/grpc-js') as GrpcLibrary;
  return shared;
}

function realTimeCopy(): GrpcLibrary | undefined {
  // The copy would load it later, perhaps under fake timers.
  loadHttp2();
  const copy = requireInRealTime('@grpc/grpc-js', import.meta.url);
  return copy && Object.create(copy.exports as object, { clock: { value: copy.clock } });
}
