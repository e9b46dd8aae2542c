import { partitionName } from '../../../base/model/ids.ts';
import { replicationFactorOf } from '../../../base/model/replication-factor.ts';
import { BRIEFLY, orNothing } from '../../../client/admin/briefly.ts';
import { measureLogs } from '../../../client/admin/measure-logs.ts';
import { oldestOf } from '../../../client/admin/transaction-scan.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { TopicDescription } from '../../../client/api/admin-topics.ts';
import { errorText } from '../../../client/error-text.ts';
import { VarveError } from '../../../client/errors.ts';
import { findWaits, topicPagesWithWaits } from '../../../client/health/waits.ts';
import { promisesOf } from '../../operations/impact.ts';
import type {
  GroupView,
  Output,
  PartitionState,
  Retention,
  TopicRow,
  TopicSummary,
  TopicView,
  TransactionsView,
  Usage,
} from '../api.ts';
import type { Session } from '../login/session.ts';
import { Refusal } from '../refusal.ts';
import { statesOf, worstOf } from './partition-states.ts';
import { lagOf, totalOf, usageOf } from './usage.ts';

const TRANSACTIONS_MAX = 500;
const RETENTION_KEYS = ['cleanup.policy', 'retention.ms', 'retention.bytes'];

export async function topicsView(session: Session): Promise<TopicRow[]> {
  const { polling: admin, monitor, sampled } = session;
  const [survey] = await Promise.all([session.surveyCluster(), sampled]);
  const rows: TopicRow[] = [];
  for await (const { topics, waitOf } of topicPagesWithWaits(admin)) {
    const retentions = await retentionsOf(admin, topics);
    for (const [at, topic] of topics.entries()) {
      const partitions = statesOf(survey, topic, waitOf).map((each) => ({
        ...each,
        ...monitor.usageOf(each),
      }));
      rows.push({ ...summaryOf(topic, partitions), retention: retentions[at] ?? null });
    }
  }
  return rows;
}

export async function topicView(session: Session, name: string): Promise<TopicView> {
  const { monitor } = session;
  const admin = session.adminFor('topic', name);
  const survey = await session.surveyCluster();
  const topic = await admin.describeTopic(name);
  const states = statesOf(survey, topic, await findWaits(admin, [topic]));
  const logs = await measureLogs(admin, states);
  const partitions = states.map((state) => {
    const log = logs.get(partitionName(state));
    return {
      ...state,
      ...usageOf(log, monitor.usageOf(state).rate),
      startOffset: log?.logStartOffset ?? null,
      endOffset: log?.logEndOffset ?? null,
    };
  });
  const holds = await orNothing(admin.listRetentionHolds({ ...BRIEFLY, topics: [name] }));
  const heldBy = holds?.map(({ queue }) => queue) ?? [];
  const view = {
    ...summaryOf(topic, partitions),
    heldBy,
    partitions,
    rates: monitor.rates.of(name),
  };
  const remote = [...logs.values()].flatMap(({ remoteBytes }) => remoteBytes ?? []);
  if (remote.length === 0) return view;
  const { problems = [] } =
    (await orNothing(admin.describeTiers({ ...BRIEFLY, topics: [name] }))) ?? {};
  return { ...view, tiers: { remoteBytes: remote.reduce((a, b) => a + b), problems } };
}

export async function groupsView({
  polling: admin,
  monitor,
  sampled,
}: Session): Promise<Output<'groups'>> {
  const [{ groups, errors }] = await Promise.all([admin.listGroups(BRIEFLY), sampled]);
  return {
    groups: groups.map((listing) => {
      const group = monitor.groups.of(listing.groupId);
      return {
        ...listing,
        memberCount: group?.members.length ?? null,
        topics: [...new Set(group?.partitions.map(({ topic }) => topic))],
        ...(group === undefined ? { lag: null, missing: 0 } : lagOf(group)),
      };
    }),
    warnings: errors.map((error) => `Some groups are missing: ${errorText(error)}`),
  };
}

export async function groupView(session: Session, groupId: string): Promise<GroupView> {
  const admin = session.adminFor('group', groupId);
  const group = await admin
    .describeGroup(groupId, { ...BRIEFLY, withEvents: true })
    .catch((error: unknown) => {
      if (!VarveError.is(error) || !error.retriable) throw error;
      throw new Refusal(503, `the coordinator of this group cannot be asked: ${errorText(error)}`);
    });
  return { ...group, ...lagOf(group), lags: session.monitor.lags.of(groupId) };
}

export async function transactionsView(session: Session): Promise<TransactionsView> {
  const survey = await session.scanTransactions(session.polling, BRIEFLY);
  const { coordinated, stray, doubt, errors } = survey;
  const warnings = errors.map((error) => `Some transactions are missing: ${errorText(error)}`);
  if (doubt !== '') warnings.push(`It is not known whether transactions hang: ${doubt}`);
  if (Math.max(coordinated.length, stray.length) > TRANSACTIONS_MAX)
    warnings.push(`Only the oldest ${TRANSACTIONS_MAX} are shown.`);
  return {
    coordinated: coordinated.slice(0, TRANSACTIONS_MAX),
    stray: stray.slice(0, TRANSACTIONS_MAX),
    oldest: oldestOf(survey),
    warnings,
  };
}

async function retentionsOf(
  admin: Admin,
  topics: readonly TopicDescription[],
): Promise<(Retention | null)[]> {
  const described = await admin.describeConfigs(
    topics.map(({ name }) => name),
    { keys: RETENTION_KEYS },
  );
  const limit = (value: number): number | null => (Number.isFinite(value) ? value : null);
  return described.map(({ error, entries }) => {
    if (error !== undefined) return null;
    const { keptMs, keptBytes, isCompacted } = promisesOf(
      new Map(entries.map(({ name, value }) => [name, value])),
    );
    return { ms: limit(keptMs), bytes: limit(keptBytes), isCompacted };
  });
}

const summaryOf = (
  { name, internal }: TopicDescription,
  partitions: readonly (PartitionState & Usage)[],
): TopicSummary => ({
  name,
  isInternal: internal,
  partitionCount: partitions.length,
  replicationFactor: Math.min(...partitions.map(replicationFactorOf)),
  problem: worstOf(partitions),
  ...totalOf(partitions),
});
