import { errorOf, refuse } from '../../../base/model/refusal.ts';
import type {
  AlterQueueRequest,
  AlterQueueResponse,
  CreateQueueRequest,
  CreateQueueResponse,
  DeleteQueueRequest,
  DeleteQueueResponse,
  DescribeQueueRequest,
  DescribeQueueResponse,
  ListRetentionHoldsRequest,
  ListRetentionHoldsResponse,
  Queue,
  ResetQueueRequest,
  ResetQueueResponse,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import { mutationQuota, TOPICS_OF_A_QUEUE } from '../../../core/broker/access/mutation-quota.ts';
import { checkDeniedLetters } from '../../../core/broker/use-cases/idle-denials.ts';
import {
  type Needs,
  onDeadLetters,
  onGroup,
  onTopic,
  onTopicsOfQueue,
} from '../../../core/broker/use-cases/rights.ts';
import { watchRights } from '../../../core/broker/use-cases/use-case.ts';
import { type MetadataImage, topicByName } from '../../../core/metadata/image.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import { deadLettersOf } from '../../../core/metadata/queues.ts';
import type { FeatureUseCases } from '../../feature-services.ts';
import type { OpenWorker, WorkerSink } from '../broker/worker-session.ts';
import { changesRecords, setsFilter } from '../controller/alter-queue.ts';
import { describeQueue } from '../controller/queues.ts';
import { backlogsBefore, settleFilter } from './queue-filters.ts';
import { startsOf } from './queue-starts.ts';
import { checkKeptJobs, checkNoJobs, checkNoJobsIn, checkNoSkippedJobs } from './remaining-jobs.ts';
import { listRetentionHolds } from './retention-holds.ts';

/**
 * The use cases of queues. `admin.proto` and `queue.proto` document them. A queue has the rights of
 * a group.
 */
export interface QueueUseCases {
  createQueue(request: CreateQueueRequest): Promise<CreateQueueResponse>;
  alterQueue(request: AlterQueueRequest): Promise<AlterQueueResponse>;
  resetQueue(request: ResetQueueRequest): Promise<ResetQueueResponse>;
  deleteQueue(request: DeleteQueueRequest): Promise<DeleteQueueResponse>;
  /** All queues if no name is given. */
  findQueues(names: readonly string[]): Queue[];
  /** Like `findQueues`, without those in which this broker sees no trouble. */
  findTroubledQueues(names: readonly string[]): Promise<Queue[]>;
  describeQueue(request: DescribeQueueRequest): Promise<DescribeQueueResponse>;
  listRetentionHolds(request: ListRetentionHoldsRequest): ListRetentionHoldsResponse;
  openWorker(queue: string, sink: WorkerSink): OpenWorker;
}

/** What a share consumer needs in Kafka. */
export const toWorkOn = (queue: string): Needs => [onGroup('Read', queue), onTopicsOfQueue(queue)];

/**
 * The records of its topics can end among the dead letters, so the caller must be allowed to read
 * them, also those that the queue keeps.
 */
const toSetUp = (name: string, topics: readonly string[], deadLetters = ''): Needs => [
  onGroup('AlterConfigs', name),
  ...topics.map((topic) => onTopic('Read', topic)),
  (image) => onTopicsOfQueue(name)(image).filter((right) => topicByName(image, right.name)),
  ({ queues }) =>
    onDeadLetters(deadLetters || queues.get(name)?.deadLetters || deadLettersOf(name)),
];

const toList = {
  // To leave out a queue that was asked for would say that it does not exist.
  needs: (names: readonly string[]) => names.map((name) => onGroup('Describe', name)),
  shows: ({ name }: Queue) => onGroup('Describe', name),
};

const queuesNamed = ({ queues }: MetadataImage, names: readonly string[]): QueueImage[] =>
  [...new Set(names.length === 0 ? queues.keys() : names)]
    .sort()
    .flatMap((name) => queues.get(name) ?? []);

/** For the audit log: the fields that a request has set. */
const given = (fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value?.length !== 0));

export const queueUseCases: FeatureUseCases<QueueUseCases> = {
  createQueue: {
    needs: ({ name, topics, deadLetters }) => [
      ...toSetUp(name, topics, deadLetters),
      // A queue that exists keeps its topic, whichever the request names.
      ({ queues }) => {
        const kept = queues.get(name)?.deadLetters;
        return kept && deadLetters && kept !== deadLetters ? onDeadLetters(kept) : [];
      },
    ],
    changes: ({
      name,
      topics,
      deadLetters,
      validateOnly,
      rate,
      concurrency,
      perKey,
      priorities,
    }) =>
      validateOnly
        ? []
        : [
            {
              queue: name,
              topics,
              deadLetters,
              ...given({ rate, concurrency, perKey, priorities }),
            },
          ],
    async run(context, request) {
      const { controller, caller, metadata } = context;
      const { name, filter, validateOnly } = request;
      const known = metadata.image.queues.get(name);
      const backlogs = filter ? await backlogsBefore(context, name) : [];
      const starts = await startsOf(context, request);
      const quota = mutationQuota(context, validateOnly || known !== undefined);
      const refusal = quota.take(TOPICS_OF_A_QUEUE);
      if (refusal !== undefined) throw errorOf(refusal);
      const declared = controller.createQueue({ ...request, starts, backlogs }, caller);
      const response = await quota.settle(declared, () => TOPICS_OF_A_QUEUE);
      // An earlier attempt or another instance may have made the change, so any change ever counts.
      // A service must also start during an outage. Its next start then ends the former filter.
      if (!validateOnly && response.hasEarlierFilters) await settleFilter(context, response.queue!);
      return response;
    },
  },
  alterQueue: {
    needs: (request) =>
      changesRecords(request)
        ? toSetUp(request.name, request.addTopics, request.deadLetters)
        : [onGroup('AlterConfigs', request.name)],
    changes: ({
      name,
      validateOnly,
      starts: _,
      fromEarliest: __,
      backlogs: ___,
      settledFilter: ____,
      force: _____,
      dropJobs,
      ...changes
    }) => (validateOnly ? [] : [{ queue: name, ...given(changes), ...(dropJobs && { dropJobs }) }]),
    async run(context, request) {
      const { controller, caller, metadata } = context;
      const { name, removeTopics, dropJobs, deadLetters, validateOnly } = request;
      if (removeTopics.length > 0 && !dropJobs) await checkNoJobsIn(context, name, removeTopics);
      await checkKeptJobs(context, request);
      const backlogs = request.filter ? await backlogsBefore(context, name) : [];
      const createsTopic = !!deadLetters && !topicByName(metadata.image, deadLetters);
      const quota = mutationQuota(context, validateOnly || !createsTopic);
      const refusal = quota.take(1);
      if (refusal !== undefined) throw errorOf(refusal);
      const change = { ...request, backlogs, settledFilter: undefined };
      const response = await quota.settle(controller.alterQueue(change, caller), () => 1);
      if (validateOnly || !setsFilter(request)) return response;
      const unknown = await settleFilter(context, response.queue!);
      if (unknown === undefined) return response;
      const detail = `queue ${name} has its new filter, but the former one goes on in ${unknown}, as no leader has told which jobs wait there; repeat the change`;
      throw errorOf(refuse('LEADER_NOT_AVAILABLE', detail));
    },
  },
  resetQueue: {
    // Kafka asks the same of a reset of a share group.
    needs: ({ name, starts }) => [
      onGroup('Read', name),
      ...Array.from(new Set(starts.map(({ topic }) => topic)), (topic) => onTopic('Read', topic)),
    ],
    changes: ({ name, validateOnly }) => (validateOnly ? [] : [{ queue: name }]),
    async run(context, request) {
      if (request.force === false) await checkNoSkippedJobs(context, request);
      return await context.controller.resetQueue(request, context.caller);
    },
  },
  deleteQueue: {
    needs: ({ name }) => [onGroup('Delete', name)],
    changes: ({ name, force }) => [{ queue: name, ...(force && { force }) }],
    async run(context, request) {
      if (!request.force) {
        await checkNoJobs(context, request.name);
        await checkDeniedLetters(context, request.name);
      }
      return await context.controller.deleteQueue(request, context.caller);
    },
  },
  findQueues: {
    isSync: true,
    ...toList,
    run: ({ replicas: { image } }, names) =>
      queuesNamed(image, names).map((queue) => describeQueue(image, queue)),
  },
  findTroubledQueues: {
    ...toList,
    async run({ queues, replicas: { image } }, names) {
      const troubled: Queue[] = [];
      for (const queue of queuesNamed(image, names))
        if (!(await queues.isSound(queue.name))) troubled.push(describeQueue(image, queue));
      return troubled;
    },
  },
  describeQueue: {
    needs: ({ name }) => [onGroup('Describe', name)],
    async run({ queues, access, caller, metadata: { image } }, { name }) {
      // Keys are part of the records.
      const showsKeys =
        image.queues.get(name)?.controls?.perKey !== undefined &&
        [onGroup('Read', name), ...onTopicsOfQueue(name)(image)].every((need) =>
          access.shows(caller, need),
        );
      const partitions = await queues.describe(name);
      return { partitions, backlogs: showsKeys ? await queues.backlogs(name) : [] };
    },
  },
  listRetentionHolds: {
    isSync: true,
    needs: () => [],
    run: (context, request) => ({ holds: listRetentionHolds(context, request) }),
  },
  openWorker: {
    isSync: true,
    needs: toWorkOn,
    run(context, queue, sink) {
      const worker = context.queues.openWorker(queue, context.caller, sink);
      watchRights(context, toWorkOn(queue), (error) => worker.fail(error));
      return worker;
    },
  },
};
