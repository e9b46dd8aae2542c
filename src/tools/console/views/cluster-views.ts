import { partitionName } from '../../../base/model/ids.ts';
import { formatAddress } from '../../../base/rpc/address.ts';
import type { DescribeBrokerResponse } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { BRIEFLY, orNothing } from '../../../client/admin/briefly.ts';
import { describesAll } from '../../../client/admin/describes-all.ts';
import { isMoving, listPartitions } from '../../../client/admin/partitions.ts';
import { replacedHistories } from '../../../client/admin/replaced-histories.ts';
import type { ClusterSurvey, SurveyedBroker } from '../../../client/api/admin-cluster.ts';
import { errorText } from '../../../client/error-text.ts';
import { VarveError } from '../../../client/errors.ts';
import { silenceText, stateOf } from '../../../client/health/observed.ts';
import { topicPagesWithWaits } from '../../../client/health/waits.ts';
import { measureCopies, sumOfProgress } from '../../operations/copy-progress.ts';
import type {
  BrokerRow,
  BrokerView,
  ClusterView,
  ContactView,
  MovesView,
  PartitionState,
  Usage,
} from '../api.ts';
import type { Session } from '../login/session.ts';
import { isDenial, Refusal } from '../refusal.ts';
import { consoleLink } from './console-link.ts';
import { ALL_TOPICS } from './monitor.ts';
import { type ObservedState, statesOf, troubledOf } from './partition-states.ts';
import { totalOf } from './usage.ts';

const TROUBLED_MAX = 200;
const REPLICAS_MAX = 1_000;

export async function contactView(session: Session): Promise<ContactView> {
  const [survey] = await Promise.all([session.surveyCluster(), session.sampled]);
  const deleted = (await orNothing(session.polling.listDeletedTopics(BRIEFLY))) ?? [];
  const histories = replacedHistories(deleted.filter(({ isNameTaken }) => isNameTaken));
  const consoles = survey.brokers
    .filter(({ isInService, isSilent }) => isInService && !isSilent)
    .map(({ nodeId, host }) => {
      const url = consoleLink(session.monitor.consoleUrls.get(nodeId), host);
      return { nodeId, host, url };
    });
  return { isStale: survey.isStale, silence: silenceText(survey), histories, consoles };
}

export async function clusterView(session: Session): Promise<ClusterView> {
  const { polling: admin, monitor, sampled } = session;
  const [survey] = await Promise.all([session.surveyCluster(), sampled]);
  const partitions: ObservedState[] = [];
  const totals: Usage[] = [];
  let topicCount = 0;
  for await (const { topics, waitOf } of topicPagesWithWaits(admin)) {
    const states = topics.map((topic) => statesOf(survey, topic, waitOf));
    partitions.push(...states.flat());
    totals.push(totalOf(states.flat().map((each) => monitor.usageOf(each))));
    topicCount += topics.filter(({ internal }) => !internal).length;
  }
  const troubled = troubledOf(partitions);
  return {
    isPartial: !(await describesAll(admin, 'topic')),
    metadataVersion: survey.metadataVersion ?? null,
    clusterId: survey.clusterId,
    controllerId: survey.controllerId,
    brokers: await withHidden(
      session,
      survey.brokers.map((broker) => brokerRow(survey, broker, partitions)),
    ),
    topicCount,
    partitionCount: partitions.length,
    troubledCount: troubled.length,
    troubled: troubled.slice(0, TROUBLED_MAX),
    blockedCount: partitions.filter(({ isBlocked }) => isBlocked).length,
    moves: await movesView(session, partitions.filter(isMoving)),
    rates: monitor.rates.of(ALL_TOPICS),
    ...totalOf(totals),
  };
}

async function movesView(
  { polling }: Session,
  moving: readonly PartitionState[],
): Promise<MovesView> {
  const { replicas, ...totals } = await measureCopies(polling, moving);
  const partitions = moving
    .slice(0, TROUBLED_MAX)
    .map((each) => ({ ...each, ...sumOfProgress(replicas.get(partitionName(each)) ?? []) }));
  return { count: moving.length, ...totals, partitions };
}

export async function brokerView(session: Session, nodeId: number): Promise<BrokerView> {
  const survey = await session.surveyCluster();
  const broker = survey.brokers.find((each) => each.nodeId === nodeId);
  if (broker === undefined) throw new Refusal(404, `the cluster has no broker ${nodeId}`);
  const held: ObservedState[] = [];
  for await (const { topics, waitOf } of topicPagesWithWaits(session.polling)) {
    const states = topics.flatMap((topic) => statesOf(survey, topic, waitOf));
    held.push(...states.filter(({ replicaIds }) => replicaIds.includes(nodeId)));
  }
  const { own, warning = '', isDenied = false } = await askBroker(session, broker);
  const sizes = new Map(own?.replicas.map((each) => [partitionName(each), each.sizeBytes]));
  const rows = held
    .map((each) => ({ ...each, bytes: sizes.get(partitionName(each)) ?? null }))
    .sort((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0) || Number(a.isInternal) - Number(b.isInternal));
  const [row] = await withHidden(session, [brokerRow(survey, broker, held)]);
  const known = (bytes: number): number | null => (bytes < 0 ? null : bytes);
  return {
    ...row!,
    isPartial: !(await describesAll(session.polling, 'topic')),
    isDenied,
    warning,
    disk:
      own === undefined
        ? null
        : {
            path: own.path,
            totalBytes: known(own.diskBytes),
            freeBytes: known(own.freeBytes),
            replicaBytes: own.replicaBytes,
          },
    incoming: session.monitor.incoming.of(`${nodeId}`),
    outgoing: session.monitor.outgoing.of(`${nodeId}`),
    partitions: [...troubledOf(rows), ...rows.filter(({ problem }) => problem === null)].slice(
      0,
      REPLICAS_MAX,
    ),
  };
}

async function askBroker(
  session: Session,
  { nodeId, isInService, isSilent }: SurveyedBroker,
): Promise<{
  readonly own?: DescribeBrokerResponse;
  readonly warning?: string;
  readonly isDenied?: true;
}> {
  const unknown = 'Its disk and its present traffic cannot be shown';
  if (!isInService || isSilent)
    return { warning: `${unknown}: it ${isSilent ? 'does not answer' : 'is down'}.` };
  try {
    const admin = session.adminFor('broker', `${nodeId}`);
    return { own: await admin.describeBroker(nodeId, { ...BRIEFLY, withReplicas: true }) };
  } catch (error) {
    if (!VarveError.is(error)) throw error;
    if (isDenial(error)) return { isDenied: true };
    return { warning: `${unknown}: ${errorText(error)}` };
  }
}

/**
 * A broker is not drained while it holds a replica of a deleted topic, or of one that the visitor
 * may not describe. Only the list of all partitions has those.
 */
async function withHidden({ polling }: Session, rows: BrokerRow[]): Promise<BrokerRow[]> {
  if (!rows.some(({ state }) => state === 'drained')) return rows;
  const stored = await listPartitions(polling, { withHidden: true });
  const holders = new Set(stored.flatMap(({ replicaIds }) => replicaIds));
  return rows.map((row) =>
    row.state === 'drained' && holders.has(row.nodeId) ? { ...row, state: 'draining' } : row,
  );
}

function brokerRow(
  survey: ClusterSurvey,
  broker: SurveyedBroker,
  partitions: readonly PartitionState[],
): BrokerRow {
  const { nodeId, rack, isInService, version = null, maxLevel = null } = broker;
  const held = partitions.filter(({ replicaIds }) => replicaIds.includes(nodeId));
  return {
    nodeId,
    address: formatAddress(broker),
    rack,
    isInService,
    version,
    maxLevel,
    state: stateOf(survey, broker, held.length),
    leaders: held.filter(({ leaderId }) => leaderId === nodeId).length,
    replicas: held.length,
    outOfSync: held.filter(({ isrIds }) => !isrIds.includes(nodeId)).length,
  };
}
