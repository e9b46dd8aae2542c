import * as v from 'valibot';
import { OPERATIONS, RESOURCES } from '../../base/model/acl.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { BRIEFLY } from '../../client/admin/briefly.ts';
import type { Client } from '../../client/api/client.ts';
import type { ClientEnv } from '../../client/client-env.ts';
import type { ChangeName, NodeView, Output, Some, UserApi } from './api.ts';
import { type Call, call } from './call.ts';
import { accessChanges } from './changes/access-changes.ts';
import { type Change, requireController, succeeded } from './changes/change.ts';
import { clusterChanges } from './changes/cluster-changes.ts';
import { deadLetterChanges } from './changes/dead-letter-changes.ts';
import { groupChanges } from './changes/group-changes.ts';
import { jobChanges } from './changes/job-changes.ts';
import { queueChanges } from './changes/queue-changes.ts';
import { rebalanceChanges } from './changes/rebalance-changes.ts';
import { rehearsedPlan } from './changes/rehearse.ts';
import { scheduleChanges } from './changes/schedule-changes.ts';
import { topicChanges } from './changes/topic-changes.ts';
import { transactionChanges } from './changes/transaction-changes.ts';
import {
  aclName,
  group,
  jobId,
  list,
  nodeId,
  offset,
  offsetOrTime,
  oneOf,
  partition,
  queue,
  scheduleId,
  text,
  topic,
  user,
} from './inputs.ts';
import type { Session } from './login/session.ts';
import { exportMessages, readMessage, readMessages } from './records/messages.ts';
import { messageOf, WHOLE } from './records/record-view.ts';
import { Refusal } from './refusal.ts';
import { brokerView, clusterView, contactView } from './views/cluster-views.ts';
import { queueActivity } from './views/queue-activity.ts';
import { deadLettersView, findJob, jobsView, queuesView } from './views/queue-views.ts';
import { schedulesView } from './views/schedules-view.ts';
import { groupsView, groupView, topicsView, topicView, transactionsView } from './views/views.ts';

export interface CallContext {
  readonly node: NodeView;
  readonly env: ClientEnv;
  readonly logger: Logger;
  readonly session: Session;
  readonly who: { readonly principal: string; readonly host: string };
  /** Opens a client of the visitor that first asks this broker. */
  connect(nodeId: number, isPolling: boolean): Promise<Client>;
  /** Opens a client whose changes the nodes check, but do not make. Undefined if they cannot. */
  openRehearsal(who: CallContext['who']): Promise<Client | undefined>;
  /** Aborts when the browser no longer waits for the response. */
  readonly signal: AbortSignal;
}

/** The most users, ACLs, quotas or workers in one response. */
const ROWS_MAX = 500;

const some = <Row>(rows: readonly Row[]): Some<Row> => ({
  rows: rows.slice(0, ROWS_MAX),
  hasMore: rows.length > ROWS_MAX,
});

const has = (name: string | undefined, part: string): boolean =>
  name?.toLowerCase().includes(part.toLowerCase()) ?? false;

export const changes: Readonly<Record<ChangeName, Change>> = {
  ...topicChanges,
  ...scheduleChanges,
  ...groupChanges,
  ...queueChanges,
  ...jobChanges,
  ...deadLetterChanges,
  ...transactionChanges,
  ...clusterChanges,
  ...rebalanceChanges,
  ...accessChanges,
};
/** The changes that leaders and coordinators make without the controller. */
const ofLeaders = {
  produce: true,
  ...scheduleChanges,
  ...groupChanges,
  ...jobChanges,
  // A redrive looks for the controller by itself.
  redrive: true,
  ...transactionChanges,
};
const changeNames = Object.keys(changes) as ChangeName[];
const offsets = v.optional(
  v.record(
    v.pipe(v.string(), v.regex(/^\d{1,10}$/, 'is not a partition')),
    offset,
    'must be offsets by partition',
  ),
);
const sought = v.optional(text(1, 1024));

export const calls: { readonly [Name in keyof UserApi]: Call<Output<Name>, CallContext> } = {
  cluster: call({}, (_, { session }) => clusterView(session)),
  health: call({}, (_, { session }) => session.polling.checkHealth()),
  contact: call({}, (_, { session }) => contactView(session)),
  events: call({}, (_, { session }) => session.polling.listClusterEvents()),
  broker: call({ nodeId }, ({ nodeId }, { session }) => brokerView(session, nodeId)),
  quorum: call({}, (_, { session }) => session.polling.describeQuorum()),
  topics: call({}, (_, { session }) => topicsView(session)),
  deletedTopics: call({}, (_, { session }) => session.polling.listDeletedTopics()),
  topic: call({ topic }, ({ topic }, { session }) => topicView(session, topic)),
  groups: call({}, (_, { session }) => groupsView(session)),
  group: call({ group }, ({ group }, { session }) => groupView(session, group)),
  queues: call({}, (_, { session }) => queuesView(session)),
  queue: call({ queue }, ({ queue }, { session }) =>
    session.adminFor('queue', queue).describeQueue(queue),
  ),
  transactions: call({}, (_, { session }) => transactionsView(session)),

  topicSettings: call({ topic }, async ({ topic }, { session }) => {
    const admin = session.adminFor('topicSettings', topic);
    const [configs] = succeeded(await admin.describeConfigs([topic]));
    return configs!.entries;
  }),

  schedules: call(
    { topic, cursor: v.optional(text(1, 512)), id: v.optional(scheduleId) },
    ({ topic, ...page }, { session, signal }) =>
      schedulesView(session.adminFor('schedules', topic), topic, { ...page, signal }),
  ),

  jobs: call(
    { queue, state: oneOf(['waiting', 'running', 'retrying']), cursor: v.optional(jobId) },
    ({ queue, ...page }, { session, signal }) =>
      jobsView(session.adminFor('jobs', queue), queue, { ...page, signal }),
  ),

  job: call({ queue, id: jobId }, async ({ queue, id }, { session }) =>
    messageOf(await findJob(session.admin, queue, id), WHOLE),
  ),

  deadLetters: call(
    { queue, cursor: v.optional(text(1, 65_536)) },
    ({ queue, cursor }, { session, env, signal }) =>
      deadLettersView(queue, cursor, {
        client: session.clientFor('deadLetters', queue),
        env,
        signal,
      }),
  ),

  queueActivity: call({ queue }, ({ queue }, { session, env, signal }) =>
    queueActivity(queue, { client: session.clientFor('queueActivity', queue), env, signal }),
  ),

  workers: call({ queue }, async ({ queue }, { session }) =>
    some(await session.adminFor('workers', queue).listWorkers(queue, BRIEFLY)),
  ),

  brokerSettings: call({ nodeId }, async ({ nodeId }, { session, connect }) => {
    const { brokers } = await session.surveyCluster();
    const broker = brokers.find((each) => each.nodeId === nodeId);
    if (!broker?.isInService) throw new Refusal(404, `broker ${nodeId} is not in service`);
    if (broker.isSilent) throw new Refusal(503, `broker ${nodeId} does not answer`);
    const client = await connect(nodeId, session.isRepeat('brokerSettings', nodeId));
    try {
      return (await client.admin().describeBrokerConfigs()).entries;
    } finally {
      await client.close();
    }
  }),

  messages: call(
    {
      topic,
      partition: v.optional(partition),
      order: v.picklist(['newest', 'oldest'], 'must be newest or oldest'),
      from: v.optional(offsetOrTime),
      key: sought,
      text: sought,
      field: v.optional(
        v.pipe(text(1, 1024), v.regex(/^[^=]+=/, 'must be PATH=VALUE, such as customer.id=7')),
      ),
      cursor: offsets,
      since: offsets,
    },
    (query, { session, env, signal }) =>
      readMessages(query, { client: session.clientFor('messages', query.topic), env, signal }),
  ),

  message: call({ topic, partition, offset }, (place, { session: { client }, env, signal }) =>
    readMessage(place, { client, env, signal }),
  ),

  exportMessages: call(
    { topic, places: list(v.strictObject({ partition, offset }), 50) },
    ({ topic, places }, { session: { client }, env, signal }) =>
      exportMessages(topic, places, { client, env, signal }),
  ),

  users: call({ part: sought }, async ({ part = '' }, { session }) => {
    const users = await session.adminFor('users').listUsers();
    return some(users.filter(({ name }) => has(name, part)));
  }),

  acls: call(
    { user: v.optional(user), resource: v.optional(oneOf(RESOURCES)), name: v.optional(aclName) },
    async ({ user: principal, resource, name }, { session }) => {
      const filter = { principal, resource, name, pattern: 'match' };
      return some(await session.adminFor('acls').listAcls(filter, { limit: ROWS_MAX + 1 }));
    },
  ),

  quotas: call({ part: sought }, async ({ part = '' }, { session }) => {
    const quotas = await session.adminFor('quotas').listQuotas();
    return some(
      quotas.filter(({ user, clientId, ip }) =>
        [user, clientId, ip].some((name) => has(name, part)),
      ),
    );
  }),

  explain: call(
    {
      user: v.optional(user),
      host: v.optional(text(1, 64)),
      name: v.optional(aclName),
      operation: oneOf(OPERATIONS),
      resource: oneOf(RESOURCES),
    },
    ({ resource, name, ...who }, { session }) => {
      if (name === undefined && resource !== 'cluster') throw new Refusal(400, 'name is missing');
      const field = resource === 'transactional-id' ? 'transactionalId' : resource;
      const request = { ...who, [field]: resource === 'cluster' || name };
      return session.adminFor('explain', who.user ?? '').explainAccess(request);
    },
  ),

  preview: call(
    {
      change: v.picklist(changeNames, `must be one of ${changeNames.join(', ')}`),
      input: v.unknown(),
    },
    async ({ change, input }, { node, session, who, openRehearsal }) => {
      if (node.isReadOnly) throw new Refusal(403, 'console.read.only forbids changes');
      if (!Object.hasOwn(ofLeaders, change)) await requireController(session);
      const plan = await rehearsedPlan(changes[change], input, session, () => openRehearsal(who));
      const { apply: _, ...preview } = plan;
      return { ...preview, token: session.confirmations.offer(plan) };
    },
  ),

  confirm: call({ token: text(1, 64) }, async ({ token }, { session, logger, who }) => ({
    done: await session.confirmations.confirm(token, ({ summary: change }) => {
      const { principal, host: peer } = who;
      logger.info({ change, principal, peer }, 'a change was confirmed in the console');
    }),
  })),
};
