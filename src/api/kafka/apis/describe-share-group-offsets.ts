import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, int64, type MessageOf, string, uuid } from '../fields.ts';
import { groupByTopic } from '../group-by-topic.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import type { RequestContext } from '../request-context.ts';
import { idBytesOf, refusalIn, topicNamed } from '../topics.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  groups: array('0+', {
    groupId: string('0+'),
    topics: array(
      '0+',
      { topicName: string('0+'), partitions: arrayOf('0+', INT32) },
      { nullable: '0+' },
    ),
  }),
};

const response = {
  throttleTimeMs: int32('0+'),
  groups: array('0+', {
    groupId: string('0+'),
    topics: array('0+', {
      topicName: string('0+'),
      topicId: uuid('0+'),
      partitions: array('0+', {
        partitionIndex: int32('0+'),
        startOffset: int64('0+'),
        leaderEpoch: int32('0+'),
        lag: int64('1+', { default: -1 }),
        errorCode: int16('0+'),
        errorMessage: string('0+', { nullable: '0+', default: null }),
      }),
    }),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', default: null }),
  }),
};

type Asked = MessageOf<typeof request>['groups'][number];

const UNKNOWN = { startOffset: -1, leaderEpoch: -1, lag: -1 };

async function described({ groupId, topics: asked }: Asked, { broker }: RequestContext) {
  try {
    const known = await broker.listShareOffsets(groupId);
    const byName = new Map(known.map((each) => [`${each.topic} ${each.partition}`, each]));
    const wanted =
      asked ??
      groupByTopic(known).map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map(({ partition }) => partition),
      }));
    const topics = wanted.map(({ topicName, partitions }) => {
      const found = topicNamed(broker, topicName);
      return {
        topicName,
        topicId: idBytesOf(found),
        partitions: partitions.map((partitionIndex) => ({
          ...(byName.get(`${topicName} ${partitionIndex}`) ?? UNKNOWN),
          partitionIndex,
          ...errorFields(refusalIn(found)),
        })),
      };
    });
    return { groupId, topics, ...errorFields(undefined) };
  } catch (thrown) {
    return { groupId, topics: [], ...errorFields(outcomeOf(thrown)) };
  }
}

/** The oldest unfinished offsets of share groups, and their lags. Each group is answered once. */
export const describeShareGroupOffsets: Api = api(
  {
    key: 90,
    name: 'DescribeShareGroupOffsets',
    versions: '0-1',
    flexible: '0+',
    request,
    response,
  },
  async (given, context) => {
    const groups = [];
    for (const asked of new Map(given.groups.map((each) => [each.groupId, each])).values())
      groups.push(await described(asked, context));
    return { throttleTimeMs: 0, groups };
  },
);
