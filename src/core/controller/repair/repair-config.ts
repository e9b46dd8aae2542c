import { readSetting, type SettingGroup, setting } from '../../../base/config/setting.ts';
import type { MetadataImage } from '../../metadata/image.ts';

export interface RepairConfig {
  readonly repairMode: 'off' | 'restore' | 'balance';
  readonly repairDelayMs: number;
}

export const repairSettings: SettingGroup<RepairConfig> = {
  repairMode: setting.oneOf({
    key: 'cluster.repair',
    default: 'restore',
    values: ['off', 'restore', 'balance'],
    doc: 'What the controller does by itself. With restore it refills empty disks, and rebuilds the replicas and the vote of a node that stays away. With balance it also evens out the brokers. With off, health only advises.',
  }),
  repairDelayMs: setting.ms({
    key: 'cluster.repair.delay.ms',
    default: 15 * 60_000,
    min: 1_000,
    max: 2 ** 31 - 1,
    doc: 'A node that is away for this long counts as gone, and is replaced. Set it above the longest planned stop. A node gets replicas automatically after a fifteenth of it in service, and after a minute at most.',
  }),
};

/** The dynamic settings count before those with which the active controller was started. */
export function repairConfigOf(image: MetadataImage, own: RepairConfig): RepairConfig {
  const read = <Name extends keyof RepairConfig>(name: Name): RepairConfig[Name] => {
    const declared = repairSettings[name];
    const text = image.brokerConfigs.get(null)?.get(declared.key);
    return (text === undefined ? undefined : readSetting(declared, text)) ?? own[name];
  };
  return {
    repairMode: read('repairMode'),
    repairDelayMs: read('repairDelayMs'),
  };
}
