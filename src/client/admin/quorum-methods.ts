import { adminMethods } from '../../base/rpc/api/services.ts';
import type { QuorumMember, QuorumMethods } from '../api/admin-quorum.ts';
import { type AdminCalls, checkedNodeId } from './admin-calls.ts';

export function quorumMethods(calls: AdminCalls): QuorumMethods {
  return {
    async describeQuorum(options = {}) {
      calls.check('describeQuorum', options);
      const response = await calls.call(adminMethods.describeQuorum, {}, options);
      const members = response.members.map(
        ({ voter, ...member }): QuorumMember => ({ ...member, role: voter ? 'voter' : 'observer' }),
      );
      return { ...response, members };
    },

    async addVoter(nodeId, options = {}) {
      calls.check('addVoter', options);
      await calls.call(adminMethods.addVoter, { nodeId: checkedNodeId(nodeId) }, options);
    },

    async removeVoter(nodeId, options = {}) {
      calls.check('removeVoter', options, 'force');
      const request = { nodeId: checkedNodeId(nodeId), force: options.force ?? false };
      await calls.call(adminMethods.removeVoter, request, options);
    },

    async transferLeadership(nodeId, options = {}) {
      calls.check('transferLeadership', options);
      await calls.call(adminMethods.transferLeadership, { nodeId: checkedNodeId(nodeId) }, options);
    },
  };
}
