import { withTimeout } from '../../../base/env/abortable.ts';
import { nodeCaller } from '../../../base/model/caller.ts';
import { ApiError } from '../../../base/model/errors.ts';
import { partitionName } from '../../../base/model/ids.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { type Problem, problem } from '../../../base/model/problems.ts';
import type {
  ClusterConfirmation,
  ClusterEvent,
  DescribeBrokerRequest,
  DescribeBrokerResponse,
  ListBrokerProblemsResponse,
  ListClusterEventsResponse,
  QuorumSurvey,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { QuorumDescription } from '../../controller/api/quorum-api.ts';
import { isCordoned } from '../../controller/brokers/cordon.ts';
import type { Finding } from '../../controller/repair/situation.ts';
import { type MetadataImage, usersFirst } from '../../metadata/image.ts';
import { awaitedVotersOf } from '../../metadata/repair.ts';
import type { Context } from '../broker-services.ts';
import { expiringBackups } from '../monitoring/expiring-backups.ts';
import { ownProblems, ownWaits, strayProblems } from '../monitoring/own-problems.ts';
import { memoryProblems } from '../monitoring/state-memory.ts';
import { describeLogDirs } from '../replicas/describe-logs.ts';
import { type Need, onCluster, onGroup, onTopic } from './rights.ts';
import type { UseCaseTable } from './use-case.ts';

/** Long enough for an election, and shorter than a client waits for one broker. */
const CONFIRM_MS = 3_000;

/** What operators ask when something is wrong. None of it needs a controller to answer. */
export interface IncidentUseCases {
  /**
   * Catches up with the controller, if it can. A node knows a dead controller as its leader for a
   * while.
   */
  confirmMetadata(): Promise<ClusterConfirmation>;
  describeBroker(request: DescribeBrokerRequest): Promise<DescribeBrokerResponse>;
  listBrokerProblems(): Promise<ListBrokerProblemsResponse>;
  listClusterEvents(): ListClusterEventsResponse;
}

export const incidentUseCases: UseCaseTable<IncidentUseCases> = {
  confirmMetadata: {
    needs: () => [],
    async run(context) {
      const quorum = await catchUp(context);
      const { nodeId, metadata, access, caller } = context;
      const { image } = metadata;
      const shown = access.shows(caller, onCluster('Describe')) ? [...image.brokers.values()] : [];
      return {
        nodeId,
        current: quorum !== undefined,
        quorum: quorum && surveyOf(quorum, image),
        cordonedIds: shown.map(({ nodeId: id }) => id).filter((id) => isCordoned(image, id)),
        machines: shown.flatMap(({ nodeId: id, machine }) =>
          machine ? { nodeId: id, machine } : [],
        ),
      };
    },
  },
  describeBroker: {
    needs: () => [onCluster('Describe')],
    async run({ nodeId, logs, partitionMeters, access, caller, consoleUrl }, { withReplicas }) {
      const {
        path,
        totalBytes: diskBytes,
        freeBytes,
        partitions,
      } = (await describeLogDirs(logs))[0]!;
      return {
        nodeId,
        path,
        diskBytes,
        freeBytes,
        ...partitionMeters.totals,
        consoleUrl: consoleUrl?.() || undefined,
        replicaBytes: partitions.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0),
        replicas: (withReplicas ? partitions : [])
          .filter(({ topic }) => access.shows(caller, onTopic('Describe', topic)))
          .map(({ topic, partition, sizeInBytes: sizeBytes }) => ({ topic, partition, sizeBytes })),
      };
    },
  },
  listBrokerProblems: {
    needs: () => [],
    async run(context) {
      const { logs, access, caller } = context;
      // Without appends, nothing else may have looked at the free space for long.
      if (!logs.isStalled) await logs.space();
      const isVisible = (topic: string) => access.shows(caller, onTopic('Describe', topic));
      // Who drains or replaces a broker must learn of all that waits for it.
      const waiting = ownWaits(context, (topic) =>
        access.shows(caller, { ...onTopic('Describe', topic), or: onCluster('Describe') }),
      );
      const mayName = (name: string) =>
        isVisible(name) && access.shows(caller, onGroup('Describe', name));
      const found = (await context.repairFindings()).filter(
        ({ partitions }) => partitions !== undefined || access.shows(caller, onCluster('Describe')),
      );
      const problems = [
        ...ownProblems(context, isVisible),
        ...(await strayProblems(context, access.shows(caller, onCluster('Describe')))),
        ...expiringBackups(
          context.replicas.image,
          context.nodeId,
          access.shows(caller, onCluster('Describe')),
        ),
        ...memoryProblems(context, mayName),
        ...(context.settingProblems?.() ?? []),
        ...found.flatMap((finding) => shownFinding(finding, isVisible)),
      ];
      return { problems, waiting };
    },
  },
  listClusterEvents: {
    isSync: true,
    needs: () => [onCluster('Describe')],
    run: ({ events, access, caller }) => ({
      events: events
        .after(0)
        .flatMap((event) => visible(event, (need) => access.shows(caller, need))),
    }),
  },
};

/** A finding about partitions is shown to those who may see one. */
function shownFinding(
  { kind, cause, nextStep, nodeIds = [], partitions: all }: Finding,
  isVisible: (topic: string) => boolean,
): Problem[] {
  if (all === undefined) return [problem(kind, { cause, nextStep, nodeIds })];
  const partitions = [...Map.groupBy(all, ({ topic }) => topic)]
    .filter(([topic]) => isVisible(topic))
    .sort(([a], [b]) => usersFirst(a, b))
    .flatMap(([, ofTopic]) => ofTopic.map(partitionName));
  if (partitions.length === 0) return [];
  return [
    problem(kind, { cause: `${nameList(partitions)}: ${cause}`, nextStep, nodeIds, partitions }),
  ];
}

/** Resolves with the controller's view of the quorum, or undefined if no controller answers. */
async function catchUp(context: Context): Promise<QuorumDescription | undefined> {
  const { metadata, controller, quorum, timers } = context;
  if (metadata.leaderId === null) return undefined;
  const ask = async (late: AbortSignal): Promise<QuorumDescription | undefined> => {
    // The voters come first: the metadata say that a vote is vacant before it is withdrawn.
    const described = await quorum.describeQuorum(nodeCaller);
    await metadata.reached(await controller.currentPosition(late), late);
    return described.leaderId === null ? undefined : described;
  };
  return await withTimeout(CONFIRM_MS, timers, ask, undefined).catch((error: unknown) => {
    if (error instanceof ApiError) return undefined;
    throw error;
  });
}

function surveyOf({ members }: QuorumDescription, image: MetadataImage): QuorumSurvey {
  const voterIds = members.flatMap(({ nodeId, role }) => (role === 'voter' ? nodeId : []));
  const owed = image.repair?.owedVote;
  const owingIds = owed && !voterIds.includes(owed.heirId) ? [owed.fromId] : [];
  return {
    voterIds,
    // A new controller counts everybody as heard at first, but knows nobody's log.
    unheardIds: members.flatMap((each) => (each.isHeardOf && each.matchIndex ? [] : each.nodeId)),
    vacantIds: [...new Set([...awaitedVotersOf(image), ...owingIds])].filter(
      (id) => !voterIds.includes(id),
    ),
  };
}

/** For an event whose changes name partitions. */
export function withVisiblePartitions<Event extends Pick<ClusterEvent, 'changes'>>(
  event: Event,
  has: (need: Need) => boolean,
): Event {
  const topicOf = (name: string): string => name.slice(0, name.lastIndexOf('-'));
  const changes = event.changes.filter(({ name }) => has(onTopic('Describe', topicOf(name))));
  return { ...event, changes };
}

/** The part of an event that a caller may see. */
function visible(event: ClusterEvent, has: (need: Need) => boolean): ClusterEvent[] {
  const { kind, subject } = event;
  if (kind.startsWith('leaders') || kind === 'replicas-moving')
    return [withVisiblePartitions(event, has)];
  if (kind === 'queue-reset')
    return has(onGroup('Describe', subject)) ? [withVisiblePartitions(event, has)] : [];
  if (kind === 'partitions-added') return has(onTopic('Describe', subject || '*')) ? [event] : [];
  if (kind === 'topic-settings')
    return has(onTopic('DescribeConfigs', subject || '*')) ? [event] : [];
  if (kind === 'group-settings')
    return has(onGroup('DescribeConfigs', subject || '*')) ? [event] : [];
  // A newer controller may know kinds whose rights this broker does not.
  return /^(broker-(fenced|unfenced|removed|degraded|recovered|replaced)|vote-(passing|settled))$/.test(
    kind,
  ) ||
    (kind === 'broker-settings' && has(onCluster('DescribeConfigs')))
    ? [event]
    : [];
}
