import {
  ChannelCredentials,
  Client,
  connectivityState,
  Metadata,
  Server,
  ServerCredentials,
} from '@grpc/grpc-js';
import type { Clock } from '../../env/ports.ts';
import { areTimersFake, checkNextTick, isInTestRunner } from '../../env/real-time.ts';
import { requireInRealTime } from '../../env/real-time-require.ts';

/** The parts of grpc-js that use timers, and those that they check with `instanceof`. */
export interface GrpcLibrary {
  readonly ChannelCredentials: typeof ChannelCredentials;
  readonly Client: typeof Client;
  readonly connectivityState: typeof connectivityState;
  readonly Metadata: typeof Metadata;
  readonly Server: typeof Server;
  readonly ServerCredentials: typeof ServerCredentials;
  /** The clock of its deadlines, if that is not the global `Date`. */
  readonly clock?: Pick<Clock, 'wallMs'>;
}

const shared: GrpcLibrary = {
  ...{ ChannelCredentials, Client, connectivityState },
  ...{ Metadata, Server, ServerCredentials },
};

/** Undefined until a test needs it. */
let forTests: GrpcLibrary | undefined;

/**
 * grpc-js uses the global timers, and hangs when they are fake. So tests get a copy of it that is
 * bound to the real ones. All other programs get the ordinary package.
 */
export function grpcLibrary(): GrpcLibrary {
  if (forTests === undefined && (areTimersFake() || isInTestRunner())) expectFakeTimers();
  const library = forTests ?? shared;
  checkTimers(library);
  return library;
}

/** Channels and listeners that are made from now on work under fake timers. */
export function expectFakeTimers(): void {
  forTests ??= realTimeCopy() ?? shared;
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

function realTimeCopy(): GrpcLibrary | undefined {
  const copy = requireInRealTime('@grpc/grpc-js', import.meta.url);
  return copy && Object.create(copy.exports as object, { clock: { value: copy.clock } });
}
