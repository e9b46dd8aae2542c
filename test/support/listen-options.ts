import { nodeEnv } from '../../src/base/env/node-env.ts';
import { RequestMemory } from '../../src/base/rpc/memory/request-memory.ts';
import type { ListenOptions } from '../../src/base/rpc/transport.ts';

/** Memory for requests, in real time unless timers are given. */
export const memoryOf = (limitBytes: number, timers = nodeEnv().timers): RequestMemory =>
  new RequestMemory(limitBytes, timers);

/** Limits of a listener that no test reaches by accident. */
export const roomyListener: ListenOptions = {
  maxMessageBytes: 16 * 1024 * 1024,
  maxStreamsPerConnection: 100,
  maxConnections: 1000,
  maxConnectionsPerAddress: 1000,
  handshakeTimeoutMs: 600_000,
  connectionIdleMs: 600_000,
  messageTimeoutMs: 600_000,
  stalledReaderMs: 600_000,
  memory: memoryOf(Number.POSITIVE_INFINITY),
  onRefused: () => {},
};
