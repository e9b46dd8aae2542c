import { type SettingGroup, setting } from '../config/setting.ts';

export interface GatewayConfig {
  readonly memoryBytes: number;
  readonly drainMs: number;
}

export const gatewaySettings: SettingGroup<GatewayConfig> = {
  memoryBytes: setting.bytes({
    key: 'gateway.memory.bytes',
    default: 256 * 1024 * 1024,
    min: 1024 * 1024,
    doc: 'Memory for the callers of Read, Consume and Take: 64 KiB for each, 320 bytes for each partition of a reader, and the records that the node holds for them. When it is full, the user who takes most of it gets no new members, and loses those that were silent longest. Members and workers with unfinished records go last, if the node holds less than 128 KiB for them.',
  }),
  drainMs: setting.ms({
    key: 'gateway.drain.ms',
    default: 5_000,
    min: 0,
    max: 30_000,
    doc: 'How long a node of a cluster waits at its stop for callers of Consume and Take to finish their records, whatever their leases. It takes no new members or workers meanwhile. This comes before shutdown.timeout.ms.',
  }),
};
