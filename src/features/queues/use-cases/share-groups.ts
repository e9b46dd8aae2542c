import { errorOf, type Refusal } from '../../../base/model/refusal.ts';
import type { QueueStart } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { mutationQuota, TOPICS_OF_A_QUEUE } from '../../../core/broker/access/mutation-quota.ts';
import { onCluster, onGroup, onTopic } from '../../../core/broker/use-cases/rights.ts';
import { allowedItems, demand, refusalOf } from '../../../core/broker/use-cases/use-case.ts';
import type { ShareHeartbeat } from '../../../core/group/share-members.ts';
import type { FeatureContext, FeatureUseCases } from '../../feature-services.ts';
import type { Asker, ShareGroups, ShareHeartbeatResponse } from '../broker/share/share-groups.ts';
import type { ShareRequest, ShareResponse } from '../broker/share/share-messages.ts';

/** `ShareGroups` and `ShareSessions` document these. */
export interface ShareUseCases {
  heartbeatShare(beat: ShareHeartbeat): Promise<ShareHeartbeatResponse>;
  continueShareSession(request: ShareRequest): Promise<ShareResponse>;
  readonly describeShareGroup: ShareGroups['describe'];
  readonly listShareGroups: ShareGroups['list'];
  readonly listShareOffsets: ShareGroups['offsets'];
  resetShareOffsets(
    groupId: string,
    starts: readonly QueueStart[],
  ): Promise<(Refusal | undefined)[]>;
  deleteShareOffsets(groupId: string, topics: readonly string[]): Promise<(Refusal | undefined)[]>;
  deleteShareGroup(groupId: string): Promise<void>;
}

const askerOf = (context: FeatureContext): Asker => ({
  caller: context.caller,
  demand: (need) => demand(context, [need]),
  chargeNewQueue() {
    const refusal = mutationQuota(context, false).take(TOPICS_OF_A_QUEUE);
    if (refusal !== undefined) throw errorOf(refusal);
  },
});

const toRead = (context: FeatureContext, topic: string): Refusal | undefined =>
  refusalOf(context, [onTopic('Read', topic)]);

export const shareUseCases: FeatureUseCases<ShareUseCases> = {
  heartbeatShare: {
    needs: ({ groupId, subscribedTopicNames }) => [
      onGroup('Read', groupId),
      ...(subscribedTopicNames ?? []).map((topic) => onTopic('Describe', topic)),
    ],
    run: (context, beat) =>
      context.shareGroups.heartbeat({ ...beat, caller: context.caller }, askerOf(context)),
  },
  continueShareSession: {
    // A session remembers its partitions, so the right to read is asked for each of them, at each
    // request.
    needs: ({ groupId }) => [onGroup('Read', groupId)],
    async run(context, request) {
      const group = onGroup('Read', request.groupId);
      // The request names its topics by id.
      const shownAs = 'the topic with this id';
      const response = await context.shareSessions.serve(request, {
        ...context.caller,
        refusalOn: (topic) => refusalOf(context, [group, { ...onTopic('Read', topic), shownAs }]),
        onRightsChange: (listener) => context.access.onChange(listener),
      });
      // Clients expect this refusal for the whole request, also if the right has ended during its
      // wait.
      demand(context, [group]);
      return response;
    },
  },
  describeShareGroup: {
    needs: (groupId) => [onGroup('Describe', groupId)],
    async run(context, groupId) {
      const group = await context.shareGroups.describe(groupId);
      const topics = new Set(group.members.flatMap((member) => member.subscribedTopicNames));
      const shownAs = 'a topic of the group';
      demand(
        context,
        [...topics].map((topic) => ({ ...onTopic('Describe', topic), shownAs })),
      );
      return group;
    },
  },
  listShareGroups: {
    needs: () => [],
    shows: ({ groupId }) => ({ ...onGroup('Describe', groupId), or: onCluster('Describe') }),
    run: ({ shareGroups }) => shareGroups.list(),
  },
  listShareOffsets: {
    needs: (groupId) => [onGroup('Describe', groupId)],
    shows: ({ topic }) => onTopic('Describe', topic),
    run: ({ shareGroups }, groupId) => shareGroups.offsets(groupId),
  },
  resetShareOffsets: {
    needs: (groupId) => [onGroup('Read', groupId)],
    changes: (group, starts) => starts.map((start) => ({ group, ...start })),
    run: (context, groupId, starts) =>
      allowedItems(
        starts,
        ({ topic }) => toRead(context, topic),
        (refusal): Refusal | undefined => refusal,
        (allowed) => context.shareGroups.reset(groupId, allowed, askerOf(context)),
      ),
  },
  deleteShareOffsets: {
    needs: (groupId) => [onGroup('Delete', groupId)],
    changes: (group, topics) => topics.map((topic) => ({ group, topic })),
    run: (context, groupId, topics) =>
      allowedItems(
        topics,
        (topic) => toRead(context, topic),
        (refusal): Refusal | undefined => refusal,
        (allowed) => context.shareGroups.removeTopics(groupId, allowed, context.caller),
      ),
  },
  deleteShareGroup: {
    needs: (groupId) => [onGroup('Delete', groupId)],
    changes: (group) => [{ group }],
    run: ({ shareGroups, caller }, groupId) => shareGroups.delete(groupId, caller),
  },
};
