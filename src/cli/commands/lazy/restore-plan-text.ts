import { aclText } from '../../../base/model/acl.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { printable } from '../../../base/model/printable.ts';
import { counted } from '../../../base/model/quantities.ts';
import type { Plan } from '../../../features/backup/restore.ts';
import { formatColumns } from '../../output/columns.ts';
import { formatAge, formatBytes } from '../../output/progress.ts';

const PROGRESS = {
  backup: 'as in the backup',
  cluster: 'as in the cluster',
  none: 'without offsets',
  start: 'at the first record',
  end: 'behind the last record',
};

/** A table for each kind of thing that the restore touches. */
export function planText(plan: Plan, nowMs: number, title?: string): string {
  const { backup, olderBackups, asOfMs } = plan;
  const older = olderBackups.length === 0 ? '' : ` with ${olderBackups.join(' and ')}`;
  const tables: [string[], (string | number)[][]][] = [
    [
      ['TOPIC', 'PARTITIONS', 'REPLICAS', 'OFFSETS', 'SIZE', 'LEFT OUT'],
      plan.topics.map((topic) => [
        topic.name,
        topic.partitions.length,
        topic.replicationFactor,
        topic.records,
        formatBytes(topic.bytes),
        leftOut(topic),
      ]),
    ],
    [
      ['GROUP', 'GOES ON', 'LAG'],
      plan.groups.map(({ group, progress, lag }) => [
        group,
        PROGRESS[progress],
        progress === 'none' ? '-' : lag,
      ]),
    ],
    [
      ['QUEUE', 'TOPIC', 'GOES ON', 'JOBS'],
      plan.queues.map(({ queue, topic, progress, jobs }) => [
        queue,
        topic,
        PROGRESS[progress],
        jobs,
      ]),
    ],
    [
      ['SCHEDULED FOR', 'RECORDS', 'OVERDUE', 'UNCERTAIN'],
      plan.schedules.map(({ topic, records, overdue, uncertain }) => [
        topic,
        records,
        overdue,
        uncertain,
      ]),
    ],
    [
      ['STORE', 'ERASED AFTER THE BACKUP'],
      plan.topics
        .filter(({ keysErasedSince }) => keysErasedSince.length > 0)
        .map(({ name, keysErasedSince }) => [name, printable(nameList(keysErasedSince))]),
    ],
    [['USER', 'IS'], plan.users.map(({ user, fate }) => [user, fate])],
    [['ACL', 'IS'], plan.rights.map(({ acl, fate }) => [aclText(acl), fate])],
    [['SETTING', 'VALUE'], Object.entries(plan.settings)],
  ];
  return [
    `plan: ${title ?? `backup ${backup}${older}, as of`} ${new Date(asOfMs).toISOString()}, ${formatAge(Math.max(0, nowMs - asOfMs))} ago\n`,
    ...(plan.promotion
      ? [
          `this promotes the standby: it stops following for good, copies about ${formatBytes(plan.promotion.bytes)}, and opens to clients\n`,
        ]
      : []),
    ...tables
      .filter(([, rows]) => rows.length > 0)
      .map(([header, rows]) => formatColumns(header, rows)),
    '',
  ].join('\n');
}

const leftOut = ({ laterRecords, erasedKeys }: Plan['topics'][number]): string =>
  [
    ...(laterRecords > 0 ? [counted(laterRecords, 'later record')] : []),
    ...(erasedKeys > 0 ? [counted(erasedKeys, 'erased key')] : []),
  ].join(', ') || '-';
