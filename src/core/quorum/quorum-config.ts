import { type SettingGroup, setting } from '../../base/config/setting.ts';
import { DEFAULT_RAFT_CONFIG, type RaftConfig } from '../raft/raft-config.ts';

export interface QuorumConfig extends QuorumTiming {
  readonly snapshotIntervalEntries: number;
}

/** Has no effect while there is only one voter. */
export interface QuorumTiming {
  readonly electionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
}

/** The settings of Raft that are not about time. */
export type RaftLimits = Partial<Omit<RaftConfig, `${string}Ticks`>>;

export const DEFAULT_TIMING: QuorumTiming = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };

export const quorumSettings: SettingGroup<QuorumConfig> = {
  snapshotIntervalEntries: setting.int({
    key: 'metadata.snapshot.interval.entries',
    default: 10_000,
    min: 1,
    doc: 'After this many changes of the metadata, or 20 MiB of them, a snapshot takes their place on disk. A start reads at most about as many.',
  }),
  electionTimeoutMs: setting.ms({
    key: 'controller.quorum.election.timeout.ms',
    default: DEFAULT_TIMING.electionTimeoutMs,
    min: 10,
    max: 2 ** 31 - 1,
    doc: 'A voter that hears of no leader for this long, or by chance up to twice as long, asks to be elected. The same on all voters.',
  }),
  heartbeatIntervalMs: setting.ms({
    key: 'controller.quorum.heartbeat.interval.ms',
    default: DEFAULT_TIMING.heartbeatIntervalMs,
    min: 1,
    max: 2 ** 30,
    doc: 'How often the leader of the metadata quorum sends heartbeats; half as often while the metadata do not change. It never waits longer than half of the election timeout.',
  }),
};

/** Ticks in a heartbeat interval. Random election timeouts differ by whole ticks. */
const HEARTBEAT_TICKS = 2;

/** Converts times to the length of a tick and to numbers of ticks. */
export function raftTiming({ electionTimeoutMs, heartbeatIntervalMs }: QuorumTiming): {
  readonly tickMs: number;
  readonly raft: RaftConfig;
} {
  const intervalMs = Math.min(heartbeatIntervalMs, electionTimeoutMs / 2);
  const tickMs = intervalMs / HEARTBEAT_TICKS;
  const electionTicks = Math.ceil(electionTimeoutMs / tickMs);
  const quietHeartbeatTicks = Math.min(2 * HEARTBEAT_TICKS, Math.floor(electionTicks / 2));
  return {
    tickMs,
    raft: {
      ...DEFAULT_RAFT_CONFIG,
      electionTicks,
      heartbeatTicks: HEARTBEAT_TICKS,
      quietHeartbeatTicks,
    },
  };
}
