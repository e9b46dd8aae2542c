import { type SettingGroup, setting } from '../../base/config/setting.ts';

export interface GatewayConfig {
  readonly memoryBytes: number;
  readonly drainMs: number;
}

export const gatewaySettings: SettingGroup<GatewayConfig> = {
  memoryBytes: setting.bytes({
    key: 'gateway.memory.bytes',
    default: 256 * 1024 * 1024,
    min: 1024 * 1024,
    doc: 'Memory for the callers of Read, Consume and Take: 64 KiB for each, 320 bytes for each partition of a reader, and in the rest, records that the node has fetched and not yet handed out, or keeps for a retry. When it is full, the node drops such records, unless a caller has at most 64 KiB of them. If the callers alone fill it, the user who takes most gets no new members, and loses to other users those that were silent longest. Those with unfinished records go last.',
  }),
  drainMs: setting.ms({
    key: 'gateway.drain.ms',
    default: 5_000,
    min: 0,
    max: 30_000,
    doc: 'How long a node of a cluster waits at its stop for callers of Consume and Take to finish their records, whatever their leases. Jobs that run longer stay with their callers. The node takes no new members or workers meanwhile. This comes before shutdown.timeout.ms.',
  }),
};
