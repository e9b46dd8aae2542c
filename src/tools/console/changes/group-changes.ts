import * as v from 'valibot';
import { partitionName } from '../../../base/model/ids.ts';
import { counted } from '../../../base/model/quantities.ts';
import { groupResetWarnings } from '../../../client/admin/reset-warnings.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { GroupChange } from '../api.ts';
import { group, offsetOrTime, partition, topic } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change, DRY_RUN, warningsOf } from './change.ts';

const to = v.union(
  [v.picklist(['earliest', 'latest']), offsetOrTime],
  'must be earliest, latest, an offset or a time',
);

export const groupChanges: Readonly<Record<GroupChange, Change>> = {
  resetOffsets: change(
    { group, topic: v.optional(topic), partition: v.optional(partition), to },
    async ({ group, topic, partition, to }, { admin }) => {
      const topics = topic === undefined ? await topicsOf(admin, group) : [topic];
      const resets = topics.map((topic) => ({
        topic,
        to,
        ...(partition === undefined ? {} : { partition }),
      }));
      const planned = await admin.resetGroupOffsets(group, resets, DRY_RUN);
      const rows = planned.map(({ offset, previousOffset: now, ...place }) => [
        partitionName(place),
        ...(now < 0 ? ['none', offset, 'starts here'] : [now, offset, effectOf(offset - now)]),
      ]);
      const texts = await groupResetWarnings(admin, group, planned);
      const impacts = texts.map((text) => ({ text, deletes: false }));
      return {
        ...(impacts.length > 0 && warningsOf(impacts, group)),
        summary: `Sets the offsets of ${group} in ${counted(planned.length, 'partition')}.`,
        table: [['Partition', 'Now', 'After', 'Effect'], ...rows],
        async apply() {
          // The offsets of the preview, although "latest" may have moved on since.
          const shown = planned.map(({ topic, partition, offset }) => ({
            topic,
            partition,
            to: { offset },
          }));
          await admin.resetGroupOffsets(group, shown);
          return `Reset the offsets of ${group}.`;
        },
      };
    },
  ),

  deleteOffsets: change({ group, topic }, async ({ group, topic }, { admin }) => {
    const { partitions } = await admin.describeGroup(group);
    const committed = partitions.filter((each) => each.topic === topic && each.offset >= 0);
    if (committed.length === 0) throw new Refusal(404, `group ${group} has no offsets of ${topic}`);
    return {
      summary: `Lets ${group} forget how far it has read ${topic}.`,
      table: [
        ['Partition', 'Offset'],
        ...committed.map((each) => [partitionName(each), each.offset]),
      ],
      typed: topic,
      async apply() {
        const places = committed.map(({ partition }) => ({ topic, partition }));
        await admin.deleteGroupOffsets(group, places);
        return `Deleted the offsets of ${topic}.`;
      },
    };
  }),

  deleteGroup: change({ group }, async ({ group }, { admin }) => {
    const { partitions } = await admin.describeGroup(group);
    return {
      summary: `Deletes ${group} and its offsets in ${counted(partitions.length, 'partition')}.`,
      // A group id may contain characters that cannot be typed.
      typed: 'delete',
      async apply() {
        await admin.deleteGroup(group);
        return `Deleted ${group}.`;
      },
    };
  }),
};

async function topicsOf(admin: Admin, group: string): Promise<string[]> {
  const { partitions } = await admin.describeGroup(group);
  if (partitions.length > 0) return [...new Set(partitions.map((each) => each.topic))];
  throw new Refusal(409, `group ${group} has read nothing yet; name a topic`);
}

function effectOf(moved: number): string {
  if (moved === 0) return 'stays';
  return `${moved > 0 ? 'skips' : 'rereads'} ${counted(Math.abs(moved), 'message')}`;
}
