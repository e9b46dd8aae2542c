import { replicationFactorOf } from '../../base/model/replication-factor.ts';
import { INHERITED_SETTINGS, snapshotTableOf } from '../../base/model/snapshot-table.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type { Admin } from '../api/admin.ts';
import type {
  CreatedTopic,
  Dependants,
  KeyedTopicOptions,
  TopicDescription,
  TopicMethods,
  TopicSpec,
} from '../api/admin-topics.ts';
import type { CallOptions, Outcome } from '../api/calls.ts';
import { argumentError, VarveError } from '../errors.ts';
import { forceOf, onlyKnown, topicName } from '../options.ts';
import { ofNode } from '../warnings.ts';
import { type AdminCalls, asText, topicOutcome } from './admin-calls.ts';
import { BRIEFLY, orNothing } from './briefly.ts';
import { reconcile } from './existing-topic.ts';
import { readingGroups, warningOfLag } from './lagging-groups.ts';
import { replacedHistories } from './replaced-histories.ts';

const topicNames = {
  name: true,
  partitionCount: true,
  replicationFactor: true,
  configs: true,
} as const;

const PROTECTION = 'deletion.protection';

const keyedNames = ['partitionCount', 'replicationFactor', 'configs', 'force'];

export function topicMethods(calls: AdminCalls, admin: Admin): TopicMethods {
  const deps = { admin, logger: calls.logger };

  /** A service that creates its topic at each start cannot tell what it has got. */
  async function afterDeclaring(
    { topic, isNew }: { readonly topic: CreatedTopic; readonly isNew: boolean },
    options: KeyedTopicOptions,
  ): Promise<CreatedTopic> {
    const { signal } = options;
    const limits = { ...BRIEFLY, ...(signal && { signal }) };
    const deleted = (await orNothing(admin.listDeletedTopics(limits))) ?? [];
    for (const text of replacedHistories(deleted.filter(({ name }) => name === topic.name)))
      calls.logger.warn({}, text);
    return isNew ? topic : only([await reconcile(deps, topic, options, options)]);
  }

  async function protect(name: string, call: CallOptions): Promise<void> {
    try {
      await admin.alterConfigs([{ name, set: { [PROTECTION]: 'true' } }], call).then(only);
    } catch (cause) {
      if (!VarveError.is(cause)) throw cause;
      const message = `${name} exists without ${PROTECTION}; run "varve topic alter ${name} --config ${PROTECTION}=true", as this client could not: ${cause.message}`;
      throw new VarveError(cause.code, message, { cause, retriable: cause.retriable });
    }
  }

  /**
   * Every instance of a service may call this at its start, so a topic of the right kind is not
   * an error.
   */
  async function createKeyed(
    name: string,
    kind: string,
    options: KeyedTopicOptions,
  ): Promise<{ topic: CreatedTopic; configs: NonNullable<TopicSpec['configs']>; isNew: boolean }> {
    const {
      partitionCount = 1,
      replicationFactor = 0,
      configs = {},
      force = false,
      ...call
    } = options;
    if ((configs['key.index'] ?? kind) !== kind)
      throw argumentError(`this call sets key.index=${kind}; leave it out of \`configs\``);
    const spec = { name, partitionCount, replicationFactor };
    const [outcome] = await admin.createTopics(
      [{ ...spec, configs: { ...configs, 'key.index': kind } }],
      { ...call, force },
    );
    if (outcome!.error?.code !== 'TOPIC_ALREADY_EXISTS')
      return { topic: only([outcome!]), configs, isNew: true };
    const existing = await admin.describeTopic(name, call);
    const found = existing.keyIndex ?? 'none';
    const count = existing.partitions.length;
    if (found === kind && count === (options.partitionCount ?? count)) {
      if (`${configs[PROTECTION]}` === 'true' && existing.isProtected === false)
        await protect(name, call);
      return { topic: summaryOf(existing), configs, isNew: false };
    }
    const difference =
      found === kind
        ? `${count} partitions, not ${partitionCount}`
        : `key.index=${found}, not ${kind}`;
    throw new VarveError(
      'TOPIC_ALREADY_EXISTS',
      `topic ${name} exists with ${difference}, and that cannot change; choose another name`,
    );
  }

  /** Replaces each TOPIC_ALREADY_EXISTS with the topic that is there. */
  async function withExisting(
    outcomes: Outcome<CreatedTopic>[],
    specs: readonly TopicSpec[],
    options: CallOptions,
    validateOnly: boolean,
  ): Promise<Outcome<CreatedTopic>[]> {
    const names = outcomes
      .filter(({ error }) => error?.code === 'TOPIC_ALREADY_EXISTS')
      .map(({ name }) => name);
    if (names.length === 0) return outcomes;
    const declared = new Map(specs.map((spec) => [spec.name, spec]));
    const existing = new Map<string, Outcome<CreatedTopic>>();
    for (const { error, ...found } of await admin.describeTopics(names, options)) {
      const [topic, spec] = [summaryOf(found), declared.get(found.name)!];
      const outcome = error
        ? { ...topic, error }
        : await reconcile(deps, topic, spec, { ...options, validateOnly });
      existing.set(found.name, outcome);
    }
    return outcomes.map((outcome) => existing.get(outcome.name) ?? outcome);
  }

  function warned<Response extends Dependants>(response: Response): Response {
    if (response.warning !== undefined) calls.logger.warn({}, ofNode(response.warning));
    return response;
  }

  return {
    async createTopics(topics, options = {}) {
      calls.check('createTopics', options, 'validateOnly', 'ifNotExists', 'force');
      const { ifNotExists = false, validateOnly: _, force: __, ...ofCall } = options;
      if (typeof ifNotExists !== 'boolean')
        throw argumentError('`ifNotExists` must be true or false');
      for (const topic of topics) onlyKnown('a new topic', topic, topicNames);
      const request = {
        topics: topics.map(({ name, partitionCount = 0, replicationFactor = 0, configs = {} }) => ({
          name: topicName(name),
          partitionCount,
          replicationFactor,
          configs: asText(configs),
        })),
        validateOnly: options.validateOnly ?? false,
        force: forceOf(options),
      };
      const call = (some: typeof request.topics, limits: CallOptions) =>
        calls.call(adminMethods.createTopics, { ...request, topics: some }, limits);
      const outcomes = (await calls.withinQuota(request.topics, call, options)).map(topicOutcome);
      return ifNotExists
        ? await withExisting(outcomes, topics, ofCall, request.validateOnly)
        : outcomes;
    },

    async createTopic(topic, options = {}) {
      return only(await admin.createTopics([topic], options));
    },

    async createEventStore(name, options = {}) {
      calls.check('createEventStore', options, ...keyedNames, 'snapshots');
      const { snapshots = false, ...ofEvents } = options;
      const { configs, ...made } = await createKeyed(name, 'events', ofEvents);
      const topic = await afterDeclaring(made, options);
      if (!snapshots) return topic;
      const { signal, timeoutMs } = ofEvents;
      const call = { ...(signal && { signal }), ...(timeoutMs && { timeoutMs }) };
      const [present] = made.isNew ? [] : await admin.describeConfigs([name], call);
      // A producer may not read the settings of a topic that exists. Then those of this call count.
      if (present?.error && present.error.code !== 'TOPIC_AUTHORIZATION_FAILED')
        throw present.error;
      const own =
        present?.error === undefined && present?.entries
          ? present.entries
              .filter(({ source }) => source === 'topic')
              .map(({ name, value }) => [name, value] as const)
          : Object.entries(configs);
      const inherited = own.filter(([key]) => INHERITED_SETTINGS.includes(key));
      await createKeyed(snapshotTableOf(name), 'table', {
        ...ofEvents,
        configs: Object.fromEntries(inherited),
      });
      return topic;
    },

    async createTable(name, options = {}) {
      calls.check('createTable', options, ...keyedNames);
      return await afterDeclaring(await createKeyed(name, 'table', options), options);
    },

    async deleteTopics(names, options = {}) {
      calls.check('deleteTopics', options, 'purge', 'force');
      const force = forceOf(options);
      const { purge = false } = options;
      if (typeof purge !== 'boolean') throw argumentError('`purge` must be true or false');
      const call = (some: readonly string[], limits: CallOptions) =>
        calls.call(adminMethods.deleteTopics, { names: some, purge, force }, limits);
      const topics = await calls.withinQuota(names.map(topicName), call, options);
      return topics.map((topic) => topicOutcome(warned(topic)));
    },

    async deleteTopic(name, options = {}) {
      only(await admin.deleteTopics([name], options));
    },

    async listDeletedTopics(options = {}) {
      calls.check('listDeletedTopics', options);
      return (await calls.call(adminMethods.listDeletedTopics, {}, options)).topics;
    },

    async undeleteTopic(name, options = {}) {
      calls.check('undeleteTopic', options, 'topicId', 'newName', 'configs', 'force');
      const newName = options.newName === undefined ? '' : topicName(options.newName);
      const configs = asText(options.configs ?? {});
      const request = {
        name: topicName(name),
        topicId: chosenId(options),
        newName,
        configs,
        force: forceOf(options),
      };
      const { timeoutMs = calls.timeoutMs, signal } = options;
      // The controller answers, so no broker's metadata can be behind.
      const final = 'UNKNOWN_TOPIC_OR_PARTITION';
      const limits = { timeoutMs, signal, final } as const;
      return warned(await calls.channels.callAny(adminMethods.undeleteTopic, request, limits));
    },

    async purgeTopic(name, options = {}) {
      calls.check('purgeTopic', options, 'topicId');
      const request = { topics: [{ name: topicName(name), topicId: chosenId(options) }] };
      const { topics } = await calls.call(adminMethods.purgeTopics, request, options);
      return warned(only(topics.map(topicOutcome))).topicIds;
    },

    async listTopics(options = {}) {
      calls.check('listTopics', options);
      return (await calls.call(adminMethods.listTopics, {}, options)).topics;
    },

    async describeTopics(names, options = {}) {
      calls.check('describeTopics', options, 'withHidden');
      const request = { names: names.map(topicName), withHidden: options.withHidden };
      const response = await calls.call(adminMethods.describeTopics, request, options);
      return response.topics.map(topicOutcome);
    },

    async describeTopic(name, options = {}) {
      return only(await admin.describeTopics([name], options));
    },

    async createPartitions(topics, options = {}) {
      calls.check('createPartitions', options, 'validateOnly', 'force');
      for (const topic of topics)
        onlyKnown('a topic to grow', topic, { name: true, totalCount: true });
      const force = forceOf(options);
      const { validateOnly = false } = options;
      const call = (some: typeof topics, limits: CallOptions) =>
        calls.call(adminMethods.createPartitions, { topics: some, validateOnly, force }, limits);
      const outcomes = (await calls.withinQuota(topics, call, options)).map(topicOutcome);
      if (outcomes.every(({ error }) => error !== undefined)) return outcomes;
      const limits = { ...BRIEFLY, ...(options.signal && { signal: options.signal }) };
      const groups = (await orNothing(readingGroups(admin, limits))) ?? [];
      return outcomes.map((outcome) => {
        const warning = outcome.error ? undefined : warningOfLag(outcome.name, groups);
        if (warning === undefined) return outcome;
        if (!validateOnly) calls.logger.warn({}, warning);
        return { ...outcome, warning };
      });
    },
  };
}

/** An empty id would choose every topic of a name, so it is refused. */
function chosenId({ topicId }: { readonly topicId?: string }): string {
  if (topicId === undefined) return '';
  if (typeof topicId === 'string' && topicId !== '') return topicId;
  throw argumentError('`topicId` must be an id that `listDeletedTopics` gives');
}

function only<T>(outcomes: readonly Outcome<T>[]): Omit<T, 'error'> {
  const { error, ...result } = outcomes[0]!;
  if (error !== undefined) throw error;
  return result;
}

const summaryOf = ({ name, topicId, partitions }: TopicDescription): CreatedTopic => ({
  name,
  topicId,
  partitionCount: partitions.length,
  replicationFactor: partitions[0] ? replicationFactorOf(partitions[0]) : 0,
});
