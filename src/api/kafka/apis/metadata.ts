import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { TopicView } from '../../../core/broker/use-cases/topics.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, bool, int16, int32, type MessageOf, string, uuid } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';
import { brokerOf, controllerOf } from '../node-endpoints.ts';
import type { RequestContext } from '../request-context.ts';
import { authorizedOperations, UNKNOWN_OPERATIONS } from '../rights.ts';
import {
  describePartition,
  idBytes,
  idText,
  isTopic,
  isTopicId,
  reachableNodes,
  topicNamed,
  topicWithId,
  unknownTopicError,
} from '../topics.ts';
import { INT32, NO_UUID } from '../wire-types.ts';

const request = {
  topics: array(
    '0+',
    { topicId: uuid('10+'), name: string('0+', { nullable: '10+' }) },
    { nullable: '1+' },
  ),
  allowAutoTopicCreation: bool('4+', { default: true }),
  includeClusterAuthorizedOperations: bool('8-10'),
  includeTopicAuthorizedOperations: bool('8+'),
};

const response = {
  throttleTimeMs: int32('3+'),
  brokers: array('0+', {
    nodeId: int32('0+'),
    host: string('0+'),
    port: int32('0+'),
    rack: string('1+', { nullable: '1+', default: null }),
  }),
  clusterId: string('2+', { nullable: '2+', default: null }),
  controllerId: int32('1+', { default: -1 }),
  topics: array('0+', {
    errorCode: int16('0+'),
    name: string('0+', { nullable: '12+' }),
    topicId: uuid('10+'),
    isInternal: bool('1+'),
    partitions: array('0+', {
      errorCode: int16('0+'),
      partitionIndex: int32('0+'),
      leaderId: int32('0+'),
      leaderEpoch: int32('7+', { default: -1 }),
      replicaNodes: arrayOf('0+', INT32),
      isrNodes: arrayOf('0+', INT32),
      offlineReplicas: arrayOf('5+', INT32),
    }),
    topicAuthorizedOperations: int32('8+', { default: UNKNOWN_OPERATIONS }),
  }),
  clusterAuthorizedOperations: int32('8-10', { default: UNKNOWN_OPERATIONS }),
};

type Request = MessageOf<typeof request>;
type Wanted = NonNullable<Request['topics']>[number];
type Topic = MessageOf<typeof response>['topics'][number];

const NULL_NAME_SINCE = 12;
/** Clients of older versions do not know LISTENER_NOT_FOUND. */
const LISTENER_NOT_FOUND_SINCE = 6;

/** Lists the brokers, and the topics with the leader of each partition. */
export const metadata: Api = api(
  { key: 3, name: 'Metadata', versions: '0-12', flexible: '9+', request, response },
  async (given, context) => {
    const topics = await topicsOf(given, context);
    const { clusterId, departedIds } = context.broker.describeCluster();
    // @platformatic/kafka waits for ever for a coordinator that vanishes from this list before a
    // heartbeat to it has failed. Requests that name no topic get only live brokers, as admin tools
    // call them all.
    const departed = given.topics?.length ? departedIds : [];
    return {
      throttleTimeMs: 0,
      brokers: context.endpoints(departed).map(brokerOf),
      clusterId,
      controllerId: controllerOf(context),
      topics,
      clusterAuthorizedOperations: given.includeClusterAuthorizedOperations
        ? authorizedOperations(context.broker, 'cluster')
        : UNKNOWN_OPERATIONS,
    };
  },
);

async function topicsOf(given: Request, context: RequestContext): Promise<Topic[]> {
  const { broker, version } = context;
  const wanted = given.topics;
  // Version 0 has no null: an empty array means all topics.
  const areAll = wanted === null || (version === 0 && wanted.length === 0);
  if (areAll) return broker.listTopics().map(describing(given, context));
  const mayCreate = context.config.autoCreateTopics && given.allowAutoTopicCreation;
  const missing = (mayCreate ? wanted : []).flatMap(({ name, topicId }) =>
    name !== null && !isById({ topicId }) && topicNamed(broker, name) === undefined ? [name] : [],
  );
  const refusals = await create([...new Set(missing)], context);
  // From here on the metadata includes the topics that were just created.
  const describe = describing(given, context);
  return distinct(wanted).map(({ name, topicId }) => {
    if (name === null || isById({ topicId })) {
      const topic = topicWithId(broker, idText(topicId));
      if (isTopic(topic)) return describe(topic);
      const error = topic?.error ?? Errors.UNKNOWN_TOPIC_ID;
      return unknown(version < NULL_NAME_SINCE ? '' : null, topicId, error);
    }
    const topic = topicNamed(broker, name);
    if (isTopic(topic)) return describe(topic);
    return unknown(name, NO_UUID, topic?.error ?? refusals.get(name) ?? unknownTopicError(name));
  });
}

/** A request by id has no name: some clients send null, Kafka's Java client an empty one. */
const isById = ({ topicId }: Pick<Wanted, 'topicId'>): boolean => isTopicId(topicId);

/** Answers each topic once, however often the request names it. Kafka does the same. */
const distinct = (wanted: readonly Wanted[]): Wanted[] => [
  ...new Map(
    wanted.map((one) => [isById(one) ? ` ${idText(one.topicId)}` : one.name, one]),
  ).values(),
];

/** After these a client hears that the topic is unknown, so it asks again. */
const PASSING: ReadonlySet<ProtocolError> = new Set([
  Errors.TOPIC_ALREADY_EXISTS,
  Errors.THROTTLING_QUOTA_EXCEEDED,
]);

/** Creates topics with the defaults. Returns the errors of those that it could not create. */
async function create(
  names: readonly string[],
  { broker }: RequestContext,
): Promise<Map<string, ProtocolError>> {
  if (names.length === 0) return new Map();
  const asDefault = { partitionCount: -1, replicationFactor: -1, configs: {} };
  try {
    const created = await broker.createTopics(
      names.map((name) => ({ name, ...asDefault })),
      false,
    );
    return new Map(
      created.flatMap(({ name, error }) =>
        error === undefined || PASSING.has(error.error) ? [] : [[name, error.error]],
      ),
    );
  } catch (thrown) {
    const { error } = outcomeOf(thrown);
    return new Map(names.map((name) => [name, error]));
  }
}

const unknown = (name: string | null, topicId: Uint8Array, error: ProtocolError): Topic => ({
  errorCode: codeOf(error),
  name,
  topicId,
  isInternal: false,
  partitions: [],
  topicAuthorizedOperations: UNKNOWN_OPERATIONS,
});

function describing(given: Request, context: RequestContext): (topic: TopicView) => Topic {
  const reachable = reachableNodes(context);
  const isKnown = context.version >= LISTENER_NOT_FOUND_SINCE;
  const error = isKnown ? Errors.LISTENER_NOT_FOUND : Errors.LEADER_NOT_AVAILABLE;
  return ({ name, topicId, isInternal, partitions }) => ({
    errorCode: Errors.NONE.code,
    name,
    topicId: idBytes(topicId),
    isInternal,
    partitions: partitions.map((each, index) => describePartition(each, index, reachable, error)),
    topicAuthorizedOperations: given.includeTopicAuthorizedOperations
      ? authorizedOperations(context.broker, 'topic', name)
      : UNKNOWN_OPERATIONS,
  });
}
