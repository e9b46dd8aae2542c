import { type SettingGroup, setting } from '../config/setting.ts';

/** The settings of a node for tiered storage. */
export interface TierConfig {
  readonly url: string;
  readonly keyFile: string;
  readonly cacheBytes: number;
  readonly deleteDelayMs: number;
  readonly taskIntervalMs: number;
  readonly copyBytesPerSecond: number;
  readonly fetchBytesPerSecond: number;
}

const MIB = 1024 * 1024;

export const tierSettings: SettingGroup<TierConfig> = {
  url: setting.text({
    key: 'remote.storage.url',
    default: '',
    doc: 'Where topics with `remote.storage.enable` keep their old records: s3://BUCKET/PREFIX, or the absolute path of a folder that all nodes share. The AWS_* variables give the credentials, as for backups. Empty: all records stay on the disks.',
  }),
  keyFile: setting.text({
    key: 'remote.storage.key.file',
    default: '',
    doc: 'A file of `varve backup keygen`, with which all objects are encrypted. All nodes need the same key, from the first upload on.',
  }),
  cacheBytes: setting.bytes({
    key: 'remote.storage.cache.bytes',
    default: 128 * MIB,
    min: MIB,
    doc: 'Memory for what was read from the bucket. A replay reads up to 16 MiB ahead in each partition.',
  }),
  deleteDelayMs: setting.ms({
    key: 'remote.storage.delete.delay.ms',
    default: 6 * 3_600_000,
    doc: 'An object that is no longer needed stays in the bucket at least this long, and about twice as long at most. Only the time counts in which the cluster owns the bucket.',
  }),
  taskIntervalMs: setting.ms({
    key: 'remote.log.manager.task.interval.ms',
    default: 1_000,
    min: 10,
    max: 60_000,
    doc: 'How often a broker looks for segments to upload and to evict.',
  }),
  copyBytesPerSecond: setting.bytes({
    key: 'remote.log.manager.copy.max.bytes.per.second',
    default: 0,
    doc: 'Most bytes of records that this broker uploads in a second; 0 for no limit.',
  }),
  fetchBytesPerSecond: setting.bytes({
    key: 'remote.log.manager.fetch.max.bytes.per.second',
    default: 0,
    doc: 'Most bytes that this broker loads from the bucket for replays in a second. Reads of up to 128 KiB and look-ups do not count. 0: no limit while the broker is not busy; a busy one slows down to 25 MiB, plus twice what it uploads.',
  }),
};
