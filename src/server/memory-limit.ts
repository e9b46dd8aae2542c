import { gatewaySettings } from '../api/gateway/gateway-config.ts';
import { grpcSettings } from '../api/grpc/grpc-config.ts';
import { kafkaSettings } from '../api/kafka/kafka-config.ts';
import { type GivenSettings, parseSettings } from '../base/config/parse-settings.ts';
import type { Setting } from '../base/config/setting.ts';
import type { Logger } from '../base/telemetry/logger.ts';
import { brokerSettings } from '../core/broker/broker-config.ts';
import { logSettings } from '../core/log/log-config.ts';
import { tierSettings } from '../features/tiers/tier-config.ts';
import type { ProcessMemory } from './process-memory.ts';
import { stateSettings } from './state-config.ts';

const MIB = 1024 ** 2;
/** The defaults are made for a node with this much. */
const USUAL_BYTES = 2048 * MIB;
/** For the code, the heap, and buffers that wait for the garbage collector. */
const BASE_BYTES = 256 * MIB;
const MIN_SHARE = 1 / 16;
/** The heap of a node without state. */
const BASE_HEAP_BYTES = 40 * MIB;
const MIN_STATE_BYTES = 8 * MIB;

/**
 * All default limits together are at most this many times the node's memory. The buffers, which
 * requests can fill within seconds, are not overbooked. The kinds of state are: no node is expected
 * to be full of jobs, indexes and TLS connections while every buffer is full, too.
 */
export const OVERBOOKING = 1.5;

interface Buffer {
  readonly setting: Setting<number>;
  /** How many requests of the largest size it must hold, or they would be refused for ever. */
  readonly requests?: number;
}

interface State {
  readonly setting: Setting<number>;
  bytesOf(memory: ProcessMemory): number;
}

/** How a node divides its memory. */
export const MEMORY_TABLE: { readonly buffers: Buffer[]; readonly state: State[] } = {
  /** Below `USUAL_BYTES`, their defaults shrink with what is left beside `BASE_BYTES`. */
  buffers: [
    { setting: brokerSettings.requestMemoryBytes, requests: 3 },
    { setting: logSettings.unwrittenMaxBytes, requests: 2 },
    { setting: gatewaySettings.memoryBytes },
    { setting: logSettings.decompressedMaxBytes, requests: 1 },
    { setting: logSettings.cleanerDedupeBufferBytes },
    { setting: tierSettings.cacheBytes },
    { setting: logSettings.journalBytes },
    { setting: logSettings.tailCacheBytes },
    { setting: brokerSettings.scheduleMemoryBytes },
    { setting: brokerSettings.keyCacheBytes },
  ],
  state: [
    // Requests, growing maps and the garbage collector need the rest of the heap.
    { setting: stateSettings.heapBytes, bytesOf: (m) => 0.7 * (m.heapBytes - BASE_HEAP_BYTES) },
    { setting: stateSettings.offHeapBytes, bytesOf: (m) => m.realBytes / 8 },
    { setting: stateSettings.tlsBytes, bytesOf: (m) => 0.3 * m.realBytes },
  ],
};

const wholeMib = (bytes: number): number => Math.floor(bytes / MIB) * MIB;
const derived = (value: number) => ({ text: `${value}`, origin: 'the memory limit' });

/**
 * Shrinks the default sizes of buffers to a container's memory limit, so that a node under load
 * refuses requests before the kernel kills it. Explicit settings stay, with a warning if they do not
 * fit.
 *
 * @param limitBytes 0, or a huge number, if there is no limit
 */
export function fitMemory(given: GivenSettings, limitBytes: number, logger: Logger): GivenSettings {
  if (limitBytes === 0) return given;
  const fitted = new Map(given);
  const sizeOf = (size: Setting<number>): number => parseSettings({ size }, fitted).size;
  const lowered: Record<string, number> = {};
  const lower = (setting: Setting<number>, bytes: number): void => {
    if (given.has(setting.key) || bytes >= setting.default) return;
    lowered[setting.key] = bytes;
    fitted.set(setting.key, derived(bytes));
  };
  const share = Math.max(MIN_SHARE, (limitBytes - BASE_BYTES) / (USUAL_BYTES - BASE_BYTES));
  if (share < 1) {
    const { maxRequestBytes } = kafkaSettings;
    const largest = Math.max(
      sizeOf(grpcSettings.maxMessageBytes),
      given.has(maxRequestBytes.key) ? sizeOf(maxRequestBytes) : 0,
    );
    for (const { setting, requests = 0 } of MEMORY_TABLE.buffers)
      lower(setting, Math.max(requests * largest, wholeMib(share * setting.default)));
    const { fetchSessionPartitionsMax } = brokerSettings;
    lower(fetchSessionPartitionsMax, Math.floor(share * fetchSessionPartitionsMax.default));
    lower(maxRequestBytes, Math.floor(sizeOf(brokerSettings.requestMemoryBytes) / 3));
    logger.info({ limitBytes, ...lowered }, 'default buffer sizes follow the memory limit');
  }
  const buffers = MEMORY_TABLE.buffers.map(({ setting }) => setting);
  const neededBytes = buffers.reduce((sum, buffer) => sum + sizeOf(buffer), BASE_BYTES);
  if (neededBytes > limitBytes) {
    const explicit = buffers.filter(({ key }) => given.has(key)).map(({ key }) => key);
    logger.warn(
      { limitBytes, neededBytes, explicit },
      'the buffers exceed the memory limit, so the node may be killed under load; raise the limit, or lower the explicit settings',
    );
  }
  return fitted;
}

/** Derives the budget for state from the memory of the process. Explicit settings stay. */
export function fitState(given: GivenSettings, memory: ProcessMemory): GivenSettings {
  const sizes = MEMORY_TABLE.state.map(
    ({ setting, bytesOf }) =>
      [setting.key, derived(Math.max(MIN_STATE_BYTES, wholeMib(bytesOf(memory))))] as const,
  );
  return new Map([...sizes, ...given]);
}
