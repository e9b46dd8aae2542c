import {
  InvalidValueError,
  readSetting,
  type Setting,
  setting,
} from '../../../base/config/setting.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { QueueImage } from '../../metadata/queues.ts';

const ISO_DURATION =
  /^by_duration:P(?=.)(?:(\d{1,6})D)?(?:T(?=.)(?:(\d{1,8})H)?(?:(\d{1,9})M)?(?:(\d{1,11}(?:\.\d{0,9})?)S)?)?$/i;

/**
 * How old the first records of a new topic may be: 0 for `latest`, infinite for `earliest`.
 * Undefined for a wrong text.
 */
export function startAgeMs(text: string): number | undefined {
  if (text === 'latest') return 0;
  if (text === 'earliest') return Number.POSITIVE_INFINITY;
  const parts = ISO_DURATION.exec(text);
  if (parts === null) return undefined;
  const [, days = 0, hours = 0, minutes = 0, seconds = 0] = parts;
  return Math.round((((+days * 24 + +hours) * 60 + +minutes) * 60 + +seconds) * 1000);
}

const start: Setting<string> = {
  ...setting.text({
    key: 'share.auto.offset.reset',
    default: 'latest',
    doc: 'Where a share group begins in a topic that is new to it.',
  }),
  parse(text) {
    if (startAgeMs(text) !== undefined) return text;
    const remedy = 'expected earliest, latest, or a duration such as by_duration:PT1H';
    throw new InvalidValueError(start.key, JSON.stringify(text.slice(0, 100)), remedy);
  },
};

/** Kafka's settings of one share group. */
export const shareSettings: {
  readonly [name in keyof ShareSettings]: Setting<ShareSettings[name]>;
} = {
  start,
  attempts: setting.int({
    key: 'share.delivery.count.limit',
    default: 5,
    min: 1,
    max: 1_000_000,
    doc: 'How often a record is delivered before it becomes a dead letter. It is `attempts` of the queue.',
  }),
  lockMs: setting.ms({
    key: 'share.record.lock.duration.ms',
    default: 30_000,
    min: 1_000,
    max: 3_600_000,
    doc: 'How long a member may hold a record without renewing its lock. It is `lockMs` of the queue.',
  }),
  deadLetters: setting.text({
    key: 'errors.deadletterqueue.topic.name',
    default: '',
    doc: 'The topic of the dead letters; empty for GROUP.dead-letters. It is `deadLetters` of the queue.',
  }),
  mayRenew: setting.boolean({
    key: 'share.renew.acknowledge.enable',
    default: true,
    doc: 'Whether members may renew the locks of records.',
  }),
  heartbeatMs: setting.ms({
    key: 'share.heartbeat.interval.ms',
    default: 5_000,
    min: 100,
    max: 600_000,
    doc: 'How often members of this share group tell that they are there.',
  }),
  sessionTimeoutMs: setting.ms({
    key: 'share.session.timeout.ms',
    default: 45_000,
    min: 1_000,
    max: 1_800_000,
    doc: 'How long a silent member of this share group is still listed. Its records do not wait for that.',
  }),
  isolation: setting.oneOf({
    key: 'share.isolation.level',
    default: 'read_committed',
    values: ['read_committed', 'read_uncommitted'],
    doc: 'No effect: members get only committed records, also with `read_uncommitted`.',
  }),
  maxLocks: setting.int({
    key: 'share.partition.max.record.locks',
    default: 10_000,
    min: 100,
    doc: 'No effect: the members hold up to 10,000 records of a partition.',
  }),
  assignmentMs: setting.int({
    key: 'share.assignment.interval.ms',
    default: 0,
    doc: 'No effect: each member gets all partitions at once.',
  }),
};

export interface ShareSettings extends Pick<QueueImage, 'attempts' | 'lockMs' | 'deadLetters'> {
  readonly start: string;
  readonly mayRenew: boolean;
  readonly heartbeatMs: number;
  readonly sessionTimeoutMs: number;
  readonly isolation: string;
  readonly maxLocks: number;
  readonly assignmentMs: number;
}

/**
 * The settings that are part of the queue. While that exists, its record has the values in force.
 */
export const QUEUE_SETTINGS = ['attempts', 'lockMs', 'deadLetters'] as const;

/** The value of a setting among the texts of a group. */
export function valueIn<T>(
  configs: ReadonlyMap<string, string | null> | undefined,
  declared: Setting<T>,
): T {
  const text = configs?.get(declared.key);
  return (typeof text === 'string' ? readSetting(declared, text) : undefined) ?? declared.default;
}

/** The value of one setting that a group has been given, or its default. */
export const shareSetting = <Name extends keyof ShareSettings>(
  image: MetadataImage,
  groupId: string,
  name: Name,
): ShareSettings[Name] => valueIn(image.groupConfigs.get(groupId), shareSettings[name]);
