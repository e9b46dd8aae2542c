import type { Admin } from '../api/admin.ts';
import type { GroupMethods } from '../api/admin-groups.ts';
import { onlyKnown } from '../options.ts';
import type { AdminCalls } from './admin-calls.ts';
import type { GroupAdmin } from './group-admin.ts';
import { groupResetWarnings } from './reset-warnings.ts';

export function groupMethods(calls: AdminCalls, admin: Admin, groups: GroupAdmin): GroupMethods {
  return {
    async listGroups(options = {}) {
      calls.check('listGroups', options);
      return await groups.list(options);
    },

    async describeGroup(groupId, options = {}) {
      calls.check('describeGroup', options, 'withEvents');
      return await groups.describe(groupId, options);
    },

    async resetGroupOffsets(groupId, resets, options = {}) {
      calls.check('resetGroupOffsets', options, 'validateOnly');
      for (const reset of resets) {
        onlyKnown('a reset of offsets', reset, {
          topic: true,
          partition: true,
          to: true,
          metadata: true,
        });
      }
      const outcomes = await groups.resetOffsets(groupId, resets, options);
      const done = outcomes.filter(({ error }) => error === undefined);
      for (const text of await groupResetWarnings(admin, groupId, done))
        calls.logger.warn({}, text);
      return outcomes;
    },

    async deleteGroupOffsets(groupId, partitions, options = {}) {
      calls.check('deleteGroupOffsets', options);
      return await groups.deleteOffsets(groupId, partitions, options);
    },

    async deleteGroup(groupId, options = {}) {
      calls.check('deleteGroup', options);
      return await groups.delete(groupId, options);
    },
  };
}
