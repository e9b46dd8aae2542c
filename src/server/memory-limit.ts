import { brokerSettings } from '../broker/broker-config.ts';
import { type GivenSettings, parseSettings } from '../config/parse-settings.ts';
import type { Setting } from '../config/setting.ts';
import { gatewaySettings } from '../gateway/gateway-config.ts';
import { grpcSettings } from '../grpc/grpc-config.ts';
import { kafkaSettings } from '../kafka/kafka-config.ts';
import { logSettings } from '../log/log-config.ts';
import type { Logger } from '../telemetry/logger.ts';
import { tierSettings } from '../tier/tier-config.ts';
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
/** Of the remaining heap. Requests, growing maps and the garbage collector need the rest. */
const STATE_HEAP_SHARE = 0.7;
const STATE_OFF_HEAP_SHARE = 1 / 8;
const STATE_TLS_SHARE = 0.3;
const MIN_STATE_MIB = 8;

/** A request that is larger than one of these would be refused for ever. */
const ON_WRITE_PATH = [brokerSettings.requestMemoryBytes, logSettings.unwrittenMaxBytes];
const BUFFERS: readonly Setting<number>[] = [
  ...ON_WRITE_PATH,
  gatewaySettings.memoryBytes,
  logSettings.decompressedMaxBytes,
  logSettings.cleanerDedupeBufferBytes,
  tierSettings.cacheBytes,
  logSettings.journalBytes,
  logSettings.tailCacheBytes,
  brokerSettings.scheduleMemoryBytes,
];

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
    fitted.set(setting.key, { text: `${bytes}`, origin: 'the memory limit' });
  };
  const share = Math.max(MIN_SHARE, (limitBytes - BASE_BYTES) / (USUAL_BYTES - BASE_BYTES));
  if (share < 1) {
    const { maxRequestBytes } = kafkaSettings;
    const largest = Math.max(
      sizeOf(grpcSettings.maxMessageBytes),
      given.has(maxRequestBytes.key) ? sizeOf(maxRequestBytes) : 0,
    );
    for (const buffer of BUFFERS) {
      const least = ON_WRITE_PATH.includes(buffer)
        ? 2 * largest
        : buffer === logSettings.decompressedMaxBytes
          ? 16 * MIB
          : 0;
      lower(buffer, Math.max(least, Math.floor((share * buffer.default) / MIB) * MIB));
    }
    const { fetchSessionPartitionsMax } = brokerSettings;
    lower(fetchSessionPartitionsMax, Math.floor(share * fetchSessionPartitionsMax.default));
    lower(maxRequestBytes, Math.floor(sizeOf(brokerSettings.requestMemoryBytes) / 2));
    logger.info({ limitBytes, ...lowered }, 'default buffer sizes follow the memory limit');
  }
  const neededBytes = BUFFERS.reduce((sum, buffer) => sum + sizeOf(buffer), BASE_BYTES);
  if (neededBytes > limitBytes) {
    const explicit = BUFFERS.filter(({ key }) => given.has(key)).map(({ key }) => key);
    logger.warn(
      { limitBytes, neededBytes, explicit },
      'the buffers exceed the memory limit, so the node may be killed under load; raise the limit, or lower the explicit settings',
    );
  }
  return fitted;
}

/** Derives the budget for state from the memory of the process. Explicit settings stay. */
export function fitState(given: GivenSettings, memory: ProcessMemory): GivenSettings {
  const derived = (bytes: number) => ({
    text: `${Math.max(MIN_STATE_MIB, Math.floor(bytes / MIB)) * MIB}`,
    origin: 'the memory limit',
  });
  return new Map([
    [stateSettings.heapBytes.key, derived(STATE_HEAP_SHARE * (memory.heapBytes - BASE_HEAP_BYTES))],
    [stateSettings.offHeapBytes.key, derived(STATE_OFF_HEAP_SHARE * memory.realBytes)],
    [stateSettings.tlsBytes.key, derived(STATE_TLS_SHARE * memory.realBytes)],
    ...given,
  ]);
}
