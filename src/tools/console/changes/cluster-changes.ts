import * as v from 'valibot';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { counted } from '../../../base/model/quantities.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { ReassignmentRequest } from '../../../client/api/admin-replicas.ts';
import { moveImpacts, replacementImpacts } from '../../operations/assess-impact.ts';
import { planBrokerSettings } from '../../operations/broker-plan.ts';
import { hasLoss, type Impact } from '../../operations/impact.ts';
import { withUnit } from '../../operations/setting-text.ts';
import type { TopicOutcome } from '../../operations/topic-plan.ts';
import { validated } from '../../operations/validation.ts';
import type { ClusterChange } from '../api.ts';
import { list, nodeId, partition, text, topic } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change, DRY_RUN, type Means, succeeded, warningsOf } from './change.ts';
import type { Plan } from './confirmations.ts';

export const clusterChanges: Readonly<Record<ClusterChange, Change>> = {
  reassign: change({ topic, partition, replicaIds: list(nodeId, 100) }, (move, session) => {
    const verb = move.replicaIds.length === 0 ? 'Cancels the move of' : 'Moves';
    return planMoves(session, { partitions: [move] }, `${verb} ${partitionName(move)}.`);
  }),

  electPreferred: change(
    { topic: v.optional(topic), partition: v.optional(partition) },
    ({ topic, partition = 0 }, { admin }) => {
      const places = topic === undefined ? [] : [{ topic, partition }];
      return {
        summary: `Lets the first replica lead ${places.map(partitionName)[0] ?? 'each partition'}, if it is in sync.`,
        apply: () => elect(admin, places, false),
      };
    },
  ),

  electUnclean: change({ topic, partition }, (place, { admin }) => ({
    summary: `Lets a replica lead ${partitionName(place)} that may be behind. Messages that only other replicas have are lost.`,
    typed: partitionName(place),
    apply: () => elect(admin, [place], true),
  })),

  recreatePartition: change({ topic, partition }, async (place, { admin }) => {
    const name = partitionName(place);
    const { lostIds } = await admin.recreatePartition(place, DRY_RUN);
    return {
      summary: `Gives up all messages of ${name}, even if broker ${lostIds.join(', ')} comes back.`,
      typed: name,
      async apply() {
        const { replicaIds } = await admin.recreatePartition(place);
        return `${name} was recreated on broker ${replicaIds.join(', ')}.`;
      },
    };
  }),

  setBrokerSetting: change(
    { nodeId: v.optional(nodeId), name: text(1, 256), value: v.optional(text(0, 4096)) },
    async ({ nodeId, name, value }, { admin, asking }) => {
      const wanted = {
        nodeId,
        ...(value === undefined ? { unset: [name] } : { set: { [name]: value } }),
      };
      const { impacts, run } = await planBrokerSettings(asking, wanted, admin);
      const what = `${name} for ${nodeId === undefined ? 'all brokers' : `broker ${nodeId}`}`;
      const summary =
        value === undefined
          ? `Removes the override of ${what}.`
          : `Sets ${what} to ${withUnit(name, value)}.`;
      return {
        summary,
        ...warningsOf(impacts, 'all topics'),
        apply: () => run().then(() => `Changed ${what}.`),
      };
    },
  ),

  drainBroker: change({ nodeId }, ({ nodeId }, session) =>
    planMoves(
      session,
      { drainedIds: [nodeId] },
      `Moves all replicas of broker ${nodeId} to others. It gets no new ones.`,
    ),
  ),

  removeBroker: change({ nodeId }, ({ nodeId }, { admin }) => ({
    summary: `Removes broker ${nodeId} from the cluster.`,
    apply: () => admin.unregisterBroker(nodeId).then(() => `Removed broker ${nodeId}.`),
  })),

  replaceBroker: change({ nodeId }, async ({ nodeId }, { admin, asking }) => {
    const impacts = await replacementImpacts(asking, nodeId);
    return {
      summary: `Gives up the data directory of broker ${nodeId}, so that it can start with an empty one.`,
      ...warningsOf(impacts, `broker ${nodeId}`),
      typed: `broker ${nodeId}`,
      apply: (force = false) =>
        admin
          .replaceBroker(nodeId, { force: force || hasLoss(impacts) })
          .then(() => `Node ${nodeId} can start empty now.`),
    };
  }),

  addVoter: change({ nodeId }, ({ nodeId }, { admin }) => ({
    summary: `Makes node ${nodeId} a voter of the quorum.`,
    apply: () => admin.addVoter(nodeId).then(() => `Node ${nodeId} is a voter.`),
  })),

  removeVoter: change({ nodeId }, ({ nodeId }, { admin }) => ({
    summary: `Takes node ${nodeId} out of the quorum. Fewer voters may survive fewer failures.`,
    apply: () => admin.removeVoter(nodeId).then(() => `Node ${nodeId} has left the quorum.`),
  })),

  transferLeadership: change({ nodeId }, ({ nodeId }, { admin }) => ({
    summary: `Makes node ${nodeId} the leader of the quorum, and so the controller.`,
    apply: () => admin.transferLeadership(nodeId).then(() => `Node ${nodeId} leads the quorum.`),
  })),

  upgradeCluster: change({}, async (_, { admin }) => {
    const { previousVersion: from, metadataVersion: to } = await admin.upgradeCluster(DRY_RUN);
    if (from === to) throw new Refusal(409, `the cluster is up to date: metadata version ${to}`);
    return {
      summary: `Raises the metadata version from ${from} to ${to}. Older versions of Varve cannot join afterwards.`,
      typed: 'upgrade',
      apply: () => admin.upgradeCluster().then(() => `The metadata version is ${to}.`),
    };
  }),
};

export async function planMoves(
  { admin, asking }: Means,
  request: ReassignmentRequest,
  summary: string,
): Promise<Plan> {
  const { preview, losses, force } = await validated((confirmed) =>
    admin.reassignPartitions(request, { ...DRY_RUN, force: confirmed }),
  );
  const impacts = [...losses, ...(await moveImpacts(asking, preview))];
  return planOfMoves(summary, preview, impacts, () => admin.reassignPartitions(request, { force }));
}

export const planOfMoves = (
  summary: string,
  moves: NonNullable<TopicOutcome['moves']>,
  impacts: readonly Impact[],
  begin: () => Promise<readonly unknown[]>,
): Plan => ({
  summary,
  ...warningsOf(impacts, 'move'),
  table: [
    ['Partition', 'Planned replicas'],
    ...moves.map((move) => [partitionName(move), move.replicaIds.join(', ')]),
  ],
  apply: async () => `Began to move ${counted((await begin()).length, 'partition')}.`,
});

async function elect(
  admin: Admin,
  places: readonly TopicPartition[],
  unclean: boolean,
): Promise<string> {
  const outcomes = await admin.electLeaders(places, { unclean });
  const elected = succeeded(outcomes.filter(({ error }) => error?.code !== 'ELECTION_NOT_NEEDED'));
  return `${counted(elected.length, 'partition')} got a new leader.`;
}
