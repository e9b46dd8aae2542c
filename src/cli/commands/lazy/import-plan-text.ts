import { printable } from '../../../base/model/printable.ts';
import { counted } from '../../../base/model/quantities.ts';
import type { Plan } from '../../../features/kafka-import/plan/plan.ts';
import { formatColumns } from '../../output/columns.ts';
import { formatBytes } from '../../output/progress.ts';

export function importPlanText(plan: Plan): string {
  const { topics, topicsLeftOut, groups, groupsLeftOut, rights, disks } = plan;
  const table = formatColumns(
    ['TOPIC', 'PARTITIONS', 'REPLICAS', 'SIZE', 'CLEANUP', 'RETENTION-MS', 'COPY'],
    topics.map(({ name, partitionCount, replicationFactor, bytes, isTiered, configs, isBegun }) => [
      name,
      `${partitionCount}`,
      `${replicationFactor}`,
      bytes === undefined ? '?' : `${isTiered ? '~' : ''}${formatBytes(bytes)}`,
      configs['cleanup.policy'] ?? '',
      configs['retention.ms'] ?? '',
      isBegun ? 'goes on' : 'new',
    ]),
  );
  const staying = [
    ...topicsLeftOut.map((name) => `topic ${name}: Varve reserves the names that begin with __`),
    ...topics.flatMap(({ name, leftOut }) =>
      leftOut.map(({ key, value, reason }) => `${key}=${value} of ${name}: ${reason}`),
    ),
    ...groupsLeftOut.map(({ groupId, reason }) => `group ${groupId}: ${reason}`),
    ...(rights?.leftOut ?? []).map((acl) => `an ACL that Varve cannot declare: ${acl}`),
    ...(rights === undefined
      ? ['ACLs, which this user may not list without Describe on the cluster']
      : []),
    ...(rights?.grants.length ? ['ACLs; "varve kafka acls" prints them for "varve apply"'] : []),
    'users, passwords and quotas',
  ];
  const moving = groups.map(
    ({ groupId, offsetCount, hasMembers }) =>
      `${groupId}: ${counted(offsetCount, 'offset')}${hasMembers ? ', and members' : ''}`,
  );
  return [
    table,
    section(
      `groups that move${rights ? '' : '; Kafka hides those that this user may not describe'}`,
      moving,
    ),
    section('does not move', staying),
    `disks: ${disksText(disks)}\n`,
  ].join('\n');
}

const section = (title: string, lines: readonly string[]): string =>
  `${title}:\n${(lines.length > 0 ? lines : ['none']).map((line) => `  ${printable(line)}\n`).join('')}`;

export function disksText(disks: Plan['disks']): string {
  if (disks === undefined)
    return 'not checked, as Kafka tells its sizes only with Describe on the cluster';
  const { neededBytes, roomBytes } = disks;
  const needed = `all replicas take ${formatBytes(neededBytes)}`;
  if (roomBytes === Infinity) return needed;
  return `${neededBytes > roomBytes ? 'too small' : 'enough'}; ${needed}, and there is room for ${formatBytes(roomBytes)}`;
}
