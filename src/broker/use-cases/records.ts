import { GROUPS_TOPIC } from '../../metadata/image.ts';
import { QUEUE_STATE_TOPIC } from '../../metadata/queues.ts';
import { Errors } from '../../model/errors.ts';
import type { ProducerId } from '../../model/ids.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { describeProducers, type ProducersAnswer } from '../describe-producers.ts';
import { FetchOnce, type FetchQuestion, type FetchTerms } from '../fetch-once.ts';
import {
  type FetchLimits,
  FetchSession,
  type FetchSink,
  type FetchStart,
} from '../fetch-session.ts';
import {
  deleteRecords,
  type EpochEnd,
  isStorageFailure,
  type KnownPartition,
  listOffset,
  type OffsetResult,
  type OffsetSpec,
  offsetForLeaderEpoch,
  refusedOffset,
} from '../offsets.ts';
import type { ProduceItem, ProduceOptions, ProduceResult } from '../produce.ts';
import { onCluster, onTopic } from './rights.ts';
import type { UseCaseTable } from './use-case.ts';

/** A fetch session as a listener holds it. Only `beginFetch` adds a partition, as that needs a right. */
export type OpenFetch = Omit<FetchSession, 'begin'>;

export interface RecordUseCases {
  /** Appends batches; see `Produce.run`. */
  produce(items: readonly ProduceItem[], options: ProduceOptions): Promise<ProduceResult[]>;
  /** Reads partitions once, as Kafka's Fetch does. */
  fetchOnce(questions: readonly FetchQuestion[], terms: FetchTerms): FetchOnce;
  /** Opens a session that reads partitions into `sink`, as a gRPC stream does. */
  openFetch(limits: FetchLimits, sink: FetchSink): OpenFetch;
  beginFetch(session: OpenFetch, start: FetchStart): void;
  listOffset(
    topic: string,
    partition: number,
    spec: OffsetSpec,
    known?: KnownPartition,
  ): Promise<OffsetResult>;
  offsetForLeaderEpoch(
    topic: string,
    partition: number,
    currentLeaderEpoch: number,
    leaderEpoch: number,
  ): EpochEnd;
  deleteRecords(topic: string, partition: number, before: number): Promise<OffsetResult>;
  describeProducers(topic: string, partition: number): ProducersAnswer;
  /** A producer id that no producer had before. */
  allocateProducerId(): Promise<ProducerId>;
}

/** How long a deletion of records waits for the other replicas: longer than a slow one stays in sync. */
const DELETE_TIMEOUT_MS = 30_000;

export const recordUseCases: UseCaseTable<RecordUseCases> = {
  produce: {
    needs: (items) => items.map(({ topic }) => onTopic('Write', topic)),
    run({ produce, meters, refusals }, items, options) {
      const beganMs = meters.produceBegun(items);
      return produce.run(items, options).then((results) => {
        meters.produceEnded(beganMs, results);
        results.forEach((result, at) => {
          refusals.notePartition('Produce', result, items[at]!);
        });
        return results;
      });
    },
  },
  fetchOnce: {
    isSync: true,
    needs: (questions) => questions.map(({ topic }) => onTopic('Read', topic)),
    run({ timers, clock, replicas, meters, refusals }, questions, terms) {
      const fetch = new FetchOnce(
        timers,
        clock,
        (claim) => replicas.findById(claim),
        questions,
        terms,
      );
      fetch.answered.then(
        (answers) => {
          answers.forEach((answer, at) => {
            if (answer.source !== undefined) meters.fetched(answer.source, answer.batches);
            refusals.notePartition('Fetch', answer, questions[at]!);
          });
        },
        // The listener waits for the same promise, and handles its errors.
        () => {},
      );
      return fetch;
    },
  },
  openFetch: {
    isSync: true,
    needs: () => [],
    run: ({ timers, memory, lookup, meters, refusals }, limits, sink) =>
      new FetchSession(limits, { timers, memory }, lookup, {
        send: (fetched) => {
          for (const each of fetched) {
            meters.fetched(each, each.batches);
            refusals.notePartition('Fetch', each, each);
          }
          return sink.send(fetched);
        },
        end: () => sink.end(),
        failed: (error) => sink.failed(error),
      }),
  },
  beginFetch: {
    isSync: true,
    needs: (_, { topic }) => [onTopic('Read', topic)],
    run: (_, session, start) => (session as FetchSession).begin(start),
  },
  listOffset: {
    needs: (topic) => [onTopic('Describe', topic)],
    run: ({ lookup, logger }, topic, partition, spec, known = {}) =>
      orRefused(logger, 'list an offset', listOffset(lookup, topic, partition, spec, known)),
  },
  offsetForLeaderEpoch: {
    isSync: true,
    needs: (topic) => [onTopic('Describe', topic)],
    run: ({ lookup }, topic, partition, currentLeaderEpoch, leaderEpoch) =>
      offsetForLeaderEpoch(lookup, { topic, partition }, currentLeaderEpoch, leaderEpoch),
  },
  deleteRecords: {
    needs: (topic) => [onTopic('Delete', topic)],
    run({ clock, groups, queues, lookup, logger }, topic, partition, before) {
      const deadlineMs = clock.monotonicMs() + DELETE_TIMEOUT_MS;
      const isRepair =
        (topic === GROUPS_TOPIC && groups.hasFailed(partition)) ||
        (topic === QUEUE_STATE_TOPIC && queues.coordinator.hasFailed(partition));
      const deleted = deleteRecords(lookup, topic, partition, before, deadlineMs, isRepair);
      return orRefused(logger, 'delete records', deleted);
    },
  },
  describeProducers: {
    isSync: true,
    needs: (topic) => [onTopic('Read', topic)],
    run: ({ lookup }, topic, partition) => describeProducers(lookup, { topic, partition }),
  },
  allocateProducerId: {
    needs: () => [onCluster('IdempotentWrite')],
    run: ({ producerIds }) => producerIds.next(),
  },
};

/** A failure of the disk is the outcome of one partition. The rest of the request goes on. */
async function orRefused(
  logger: Logger,
  what: string,
  result: Promise<OffsetResult>,
): Promise<OffsetResult> {
  try {
    return await result;
  } catch (err) {
    if (!isStorageFailure(err)) throw err;
    logger.error({ err, what }, 'the disk could not do what was asked');
    const error = Errors.KAFKA_STORAGE_ERROR;
    return refusedOffset(error, error.message);
  }
}
