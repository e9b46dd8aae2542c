import { partitionName } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type {
  DescribeTiersResponse,
  VerifyTierResponse,
} from '../../base/rpc/generated/varve/v1/admin.ts';
import type { Admin } from '../api/admin.ts';
import type { DamagedObject, TierMethods, TierStatus } from '../api/admin-tiers.ts';
import { errorText } from '../error-text.ts';
import { argumentError, orError, VarveError } from '../errors.ts';
import { topicName, wholeNumber } from '../options.ts';
import type { AdminCalls } from './admin-calls.ts';
import { BRIEFLY } from './briefly.ts';

type Response = DescribeTiersResponse & { readonly nodeId: number };

export function tierMethods(calls: AdminCalls, admin: Admin): TierMethods {
  return {
    async describeTiers({ topics = [], ...options } = {}) {
      calls.check('describeTiers', options, 'topics');
      if (!Array.isArray(topics)) throw argumentError('`topics` is a list of names');
      const { brokers } = await admin.describeCluster(options);
      calls.channels.learn(brokers);
      const failures: VarveError[] = [];
      const limits = { ...BRIEFLY, ...options };
      const ask = async ({ nodeId }: { readonly nodeId: number }): Promise<Response> => {
        const asked = calls.channels.callNode(
          nodeId,
          adminMethods.describeTiers,
          { topics },
          limits,
        );
        const response = await orError(asked, limits.signal);
        if (!VarveError.is(response)) return { nodeId, ...response };
        failures.push(response);
        const problem = `no answer: ${errorText(response)}`;
        return { nodeId, hasUrl: false, url: '', problem, purgedTopics: 0, replicas: [] };
      };
      const responses = await Promise.all(brokers.map(ask));
      if (failures.length > 0 && failures.length === responses.length) throw failures[0];
      return statusOf(responses);
    },

    async verifyTier({ topic, partition }, { quick = false, ...options } = {}) {
      calls.check('verifyTier', options, 'quick');
      topicName(topic);
      wholeNumber('partition', partition, { min: 0 });
      const damaged: DamagedObject[] = [];
      let bytes = 0;
      const needed = new Map<string, boolean>();
      for (let fromOffset: number | undefined = 0; fromOffset !== undefined;) {
        const found: VerifyTierResponse = await calls.call(
          adminMethods.verifyTier,
          { topic, partition, fromOffset, quick },
          options,
        );
        damaged.push(...found.damaged);
        bytes += found.bytes;
        for (const id of found.keyIds)
          needed.set(id, needed.get(id) || found.neededKeyIds.includes(id));
        fromOffset = found.nextOffset;
      }
      damaged.sort((a, b) => a.fromOffset - b.fromOffset);
      const keys = Array.from(needed, ([id, isNeeded]) => ({ id, isNeeded }));
      return { bytes, damaged, ...(keys.length > 0 && { keys }) };
    },

    async adoptBucket({ force, ...options } = {}) {
      calls.check('adoptBucket', options, 'force');
      return (await calls.call(adminMethods.adoptBucket, { force: force === true }, options))
        .adopted;
    },
  };
}

function statusOf(responses: readonly Response[]): TierStatus {
  const replicas = responses.flatMap((response) => response.replicas);
  const chosen = Array.from(
    Map.groupBy(replicas, partitionName).values(),
    (all) => all.find(({ isLeader }) => isLeader) ?? all[0]!,
  );
  const troubles = [
    ...responses.flatMap(({ nodeId, problem }) =>
      problem === '' ? [] : { who: `node ${nodeId}`, problem },
    ),
    ...replicas.flatMap((each) =>
      each.problems.map((problem) => ({ who: partitionName(each), problem })),
    ),
    ...chosen.flatMap((each) =>
      each.isLeader ? [] : { who: partitionName(each), problem: 'no leader has answered' },
    ),
  ];
  return {
    hasUrl: responses.some(({ hasUrl }) => hasUrl),
    urls: [...new Set(responses.flatMap(({ url }) => url || []))],
    partitions: chosen
      .map(({ isLeader: _, problems: __, ...partition }) => partition)
      .sort((a, b) => a.topic.localeCompare(b.topic, 'en') || a.partition - b.partition),
    purgedTopics: Math.max(0, ...responses.map(({ purgedTopics }) => purgedTopics)),
    problems: Array.from(
      Map.groupBy(troubles, ({ problem }) => problem),
      ([problem, alike]) => `${nameList([...new Set(alike.map(({ who }) => who))])}: ${problem}`,
    ),
  };
}
