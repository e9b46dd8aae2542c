import { type SettingGroup, setting } from '../../base/config/setting.ts';

/** The settings of a topic for tiered storage. They are Kafka's. */
export interface TopicTierConfig {
  readonly isTiered: boolean;
  /** Negative: no limit beside that of the whole log. */
  readonly localRetentionMs: number;
  readonly localRetentionBytes: number;
  readonly isCopyDisabled: boolean;
  readonly deletesOnDisable: boolean;
}

export const topicTierSettings: SettingGroup<TopicTierConfig> = {
  isTiered: setting.boolean({
    key: 'remote.storage.enable',
    default: false,
    doc: 'Leaders upload closed segments to `remote.storage.url`, and readers get them from there once they have left the disks. Segments then close after an hour, and at 64 MiB unless the topic has its own `segment.bytes`.',
  }),
  localRetentionMs: setting.ms({
    key: 'local.retention.ms',
    default: -2,
    min: -2,
    doc: 'Uploaded segments whose records are all older leave the disks. -1 and -2: they stay as long as `retention.ms` says. A disk that runs short gives them up earlier.',
  }),
  localRetentionBytes: setting.bytes({
    key: 'local.retention.bytes',
    default: -2,
    min: -2,
    doc: 'The oldest uploaded segments of a partition leave a disk while at least this much remains there. -1 and -2: only `retention.bytes` counts.',
  }),
  isCopyDisabled: setting.boolean({
    key: 'remote.log.copy.disable',
    default: false,
    doc: 'Stops the uploads. What the bucket has stays readable, and new records stay on the disks.',
  }),
  deletesOnDisable: setting.boolean({
    key: 'remote.log.delete.on.disable',
    default: false,
    doc: 'Allows `remote.storage.enable=false`, which deletes the records that have left the disks.',
  }),
};

const SEGMENT_BYTES = 64 * 1024 * 1024;

/** Only closed segments leave a disk, so a tiered topic has smaller ones by default. */
export const tieredSegmentBytes = (usual: {
  readonly segmentBytes: number;
  readonly maxMessageBytes: number;
}): number => Math.min(usual.segmentBytes, Math.max(SEGMENT_BYTES, usual.maxMessageBytes));
