import { type SettingGroup, setting } from '../../base/config/setting.ts';
import { type TierRates, tierRateSettings } from '../../core/replication/dynamic-settings.ts';

/** The settings of a node for tiered storage. */
export interface TierConfig extends TierRates {
  readonly url: string;
  readonly keyFile: string;
  readonly cacheBytes: number;
  readonly deleteDelayMs: number;
  readonly taskIntervalMs: number;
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
    doc: 'A file of `varve backup keygen`, with which all objects are encrypted. All nodes need it, from the first upload on. If it has several keys, the first encrypts, and all decrypt.',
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
  ...tierRateSettings,
};
