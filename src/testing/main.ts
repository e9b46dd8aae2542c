// biome-ignore-all lint/performance/noBarrelFile: this is what `varve/testing` exports

import '../base/env/supported-node.ts';
import { giveRealTime } from '../base/env/real-time.ts';
import { giveGrpcLibrary } from '../base/rpc/grpc/grpc-library.ts';
import { timePastFakes } from './fake-timers.ts';
import { realTimeGrpc } from './real-time-grpc.ts';

export type { CaughtUpOptions } from './caught-up.ts';
export { startBroker, TestBroker, type TestBrokerOptions } from './test-broker.ts';
export type { SkipOptions } from './test-clock.ts';
export { startCluster, type TestCluster, type TestClusterOptions } from './test-cluster.ts';
export type { AdminAuth, TestOptions, TestTopics } from './test-options.ts';

// A test may install fake timers at any time, also while a broker runs.
giveRealTime(timePastFakes());
giveGrpcLibrary(realTimeGrpc());
