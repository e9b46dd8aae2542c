import {
  checkGrpcJsVersion,
  type GrpcLibrary,
  installedGrpcJs,
} from '../base/rpc/grpc/grpc-library.ts';
import { areTimersFake, checkNextTick, loadHttp2PastFakes } from './fake-timers.ts';
import { requireInRealTime } from './real-time-require.ts';

/** grpc-js uses the global timers, and hangs when they are fake. This copy has the real ones. */
export function realTimeGrpc(): GrpcLibrary {
  checkGrpcJsVersion();
  loadHttp2PastFakes();
  const copy = requireInRealTime('@grpc/grpc-js', import.meta.url);
  const extras = copy
    ? { clock: copy.clock, checkTimers: checkNextTick }
    : { checkTimers: checkTimersOfBundle };
  return Object.assign(Object.create(copy?.exports ?? installedGrpcJs()), extras);
}

/** A bundle has no files to make a copy from. */
function checkTimersOfBundle(): void {
  checkNextTick();
  if (!areTimersFake()) return;
  throw new Error(
    'fake timers stop this connection: do not bundle varve and @grpc/grpc-js into the test, or use real timers',
  );
}
