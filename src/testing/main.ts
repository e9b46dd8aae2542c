// biome-ignore-all lint/performance/noBarrelFile: this is what `varve/testing` exports

import '../env/supported-node.ts';
// Before grpc-js: see `loadHttp2PastFakes`.
import '../env/real-time.ts';
import { expectFakeTimers } from '../rpc/grpc/grpc-library.ts';

export type { CaughtUpOptions } from './caught-up.ts';
export { startBroker, TestBroker, type TestBrokerOptions } from './test-broker.ts';
export type { SkipOptions } from './test-clock.ts';
export { startCluster, type TestCluster, type TestClusterOptions } from './test-cluster.ts';
export type { AdminAuth, TestOptions, TestTopics } from './test-options.ts';

// A test may install them at any time, also while a broker runs.
expectFakeTimers();
