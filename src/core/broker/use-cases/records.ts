import { ApiError, Errors } from '../../../base/model/errors.ts';
import { GAP_CAUSES_LEVEL } from '../../../base/model/features.ts';
import { NO_LEADER_EPOCH, type ProducerId, type TopicId } from '../../../base/model/ids.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import { producerCommand } from '../../access/wording.ts';
import { checkRecordProtection } from '../../controller/topics/deletion-protection.ts';
import { refuseNewProducer } from '../../log/derived/producers/producer-memory.ts';
import { RemoteReadError } from '../../log/remote-logs.ts';
import { liveTopic, metadataLevel } from '../../metadata/image.ts';
import type { PartitionClaim } from '../../replication/partition-lookup.ts';
import type { Context } from '../broker-services.ts';
import {
  FetchOnce,
  type FetchSource,
  type FetchTerms,
  type PartitionFetchRequest,
} from '../fetch/fetch-once.ts';
import {
  type FetchLimits,
  FetchSession,
  type FetchSink,
  type FetchStart,
} from '../fetch/fetch-session.ts';
import type { SessionFetch, SessionRequest } from '../fetch/fetch-session-cache.ts';
import type { SessionReader } from '../fetch/incremental-fetch.ts';
import { whyShardStopped } from '../monitoring/stopped-shards.ts';
import {
  awaitMarkers,
  deleteRecords,
  type EpochEnd,
  isStorageFailure,
  type KnownPartition,
  listOffset,
  type OffsetResult,
  type OffsetSpec,
  offsetForLeaderEpoch,
  refusedOffset,
} from '../offsets/offsets.ts';
import { describeProducers, type ProducersResponse } from '../produce/describe-producers.ts';
import {
  failedProduce,
  type ProduceItem,
  type ProduceOptions,
  type ProduceResult,
} from '../produce/produce.ts';
import { onCluster, onGroup, onTopic, onTopicWithId, onTransactionalId } from './rights.ts';
import {
  allowedItems,
  demand,
  EACH_ITEM,
  refusalOf,
  type UseCaseTable,
  whileCalling,
} from './use-case.ts';

/**
 * A fetch session as a listener holds it. Only `beginFetch` adds a partition, as that needs a
 * right.
 */
export type OpenFetch = Omit<FetchSession, 'begin' | 'refuse' | 'refuseTopics'>;

export interface RecordUseCases {
  /** Appends batches; see `Produce.run`. */
  produce(items: readonly ProduceItem[], options: ProduceOptions): Promise<ProduceResult[]>;
  /** Reads partitions once, as Kafka's Fetch does. */
  fetchOnce(requests: readonly PartitionFetchRequest[], terms: FetchTerms): FetchOnce;
  /** The same in one of Kafka's fetch sessions; undefined if the caller gets none. */
  fetchInSession(
    request: SessionRequest,
    terms: FetchTerms,
    nearby: SessionReader['nearby'],
  ): SessionFetch | undefined;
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
  describeProducers(topic: string, partition: number): ProducersResponse;
  /** A producer id that no producer had before. */
  allocateProducerId(): Promise<ProducerId>;
}

/**
 * How long a deletion of records waits for the other replicas: longer than a slow one stays in
 * sync.
 */
const DELETE_TIMEOUT_MS = 30_000;
/** Markers take milliseconds. A transaction that takes longer counts as open. */
const MARKERS_MS = 500;

export const recordUseCases: UseCaseTable<RecordUseCases> = {
  produce: {
    needs: EACH_ITEM,
    rehearse: (context, items, options) =>
      produceAllowed(context, items, { ...options, isRehearsal: true }),
    run(context, items, options) {
      const { meters, refusals } = context;
      const beganMs = meters.produceBegun(items);
      return produceAllowed(context, items, options).then((results) => {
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
    needs: EACH_ITEM,
    run: startFetch,
  },
  fetchInSession: {
    isSync: true,
    needs: EACH_ITEM,
    run(context, request, terms, nearby) {
      const { fetchSessions, caller, access, metadata, replicas } = context;
      const reader: SessionReader = {
        isolation: terms.isolation,
        nearby,
        nameOf: (id) => liveTopic(replicas.image, id)?.name ?? '',
        lookupInputs: () => [
          caller,
          access.staleness,
          metadata.image,
          replicas.image,
          terms.refusesZstd,
        ],
      };
      return fetchSessions.serve(caller.principal, request, (partitions) =>
        startFetch(context, () => partitions.select(reader), terms),
      );
    },
  },
  openFetch: {
    isSync: true,
    needs: () => [],
    run(context, limits, sink) {
      const { lookup, meters, refusals } = context;
      const session = new FetchSession(limits, context, lookup, {
        send: (fetched) => {
          for (const each of fetched) {
            meters.fetched(each, each.batches);
            refusals.notePartition('Fetch', each, each);
          }
          const tellsGaps = metadataLevel(context.metadata.image) >= GAP_CAUSES_LEVEL;
          return sink.send(
            tellsGaps ? fetched : fetched.map((each) => ({ ...each, compaction: undefined })),
          );
        },
        end: () => sink.end(),
        failed: (error) => sink.failed(error),
      });
      whileCalling(context, () =>
        session.refuseTopics((topic) => refusalOf(context, [onTopic('Read', topic)])),
      );
      return session;
    },
  },
  beginFetch: {
    isSync: true,
    needs: (_, { topic }) => [onTopic('Read', topic)],
    refused: (refusal, session, start) => (session as FetchSession).refuse(start, refusal),
    run: (_, session, start) => (session as FetchSession).begin(start),
  },
  listOffset: {
    needs: (topic) => [onTopic('Describe', topic)],
    refused: ({ error, detail }) => refusedOffset(error, detail),
    run(
      { lookup, logger, caller, metadata, meters: { observer } },
      topic,
      partition,
      spec,
      known = {},
    ) {
      const found = orRefused(
        logger,
        'list an offset',
        listOffset(lookup, topic, partition, spec, known),
      );
      if (spec === 'earliest' && metadataLevel(metadata.image) < GAP_CAUSES_LEVEL)
        return found.then((result) => ({ ...result, harmlessFrom: undefined }));
      if (observer === undefined || spec !== 'latest') return found;
      return found.then((result) => {
        observer.foundEnd(caller, { topic, partition }, result.offset);
        return result;
      });
    },
  },
  offsetForLeaderEpoch: {
    isSync: true,
    needs: (topic) => [onTopic('Describe', topic)],
    refused: (refusal) => ({ ...refusal, leaderEpoch: NO_LEADER_EPOCH, endOffset: -1 }),
    run: ({ lookup }, topic, partition, currentLeaderEpoch, leaderEpoch) =>
      offsetForLeaderEpoch(lookup, { topic, partition }, currentLeaderEpoch, leaderEpoch),
  },
  deleteRecords: {
    needs: (topic) => [onTopic('Delete', topic)],
    refused: ({ error, detail }) => refusedOffset(error, detail),
    changes: (topic, partition, before) => [{ topic, partition, before }],
    async run(context, topic, partition, before) {
      const { clock, lookup, logger, metadata } = context;
      await awaitMarkers(lookup, topic, partition, before, clock.monotonicMs() + MARKERS_MS);
      const deadlineMs = clock.monotonicMs() + DELETE_TIMEOUT_MS;
      const isRepair = whyShardStopped(context, { topic, partition }) !== undefined;
      const refusal = checkRecordProtection(metadata.image, topic);
      if (refusal !== null) return refusedOffset(refusal.error, refusal.detail);
      const deleted = deleteRecords(lookup, topic, partition, before, deadlineMs, isRepair);
      return await orRefused(logger, 'delete records', deleted);
    },
  },
  describeProducers: {
    isSync: true,
    needs: (topic) => [onTopic('Read', topic)],
    refused: (refusal) => ({ ...refusal, producers: [] }),
    run: ({ lookup }, topic, partition) => describeProducers(lookup, { topic, partition }),
  },
  allocateProducerId: {
    needs: () => [],
    async run(context) {
      const { access, caller, producerIds } = context;
      // As in Kafka since 2.8, whoever may write any topic needs no right on the cluster.
      // AlterConfigs on a queue is the right to write its redrive topic.
      const mayWrite = [onTopic('Write', ''), onGroup('AlterConfigs', '')].some((right) =>
        access.has(caller, { ...right, isOnAny: true }),
      );
      if (!mayWrite)
        demand(context, [
          {
            ...onCluster('IdempotentWrite'),
            shownAs: `the cluster, or Write on any topic; to grant it, run: ${producerCommand(caller.principal)}`,
          },
        ]);
      const refusal = refuseNewProducer(context.stateBudget.heap, 'refuseProducerIds');
      if (refusal !== null) throw new ApiError(refusal.error, refusal.detail);
      return await producerIds.next();
    },
  },
};

function produceAllowed(
  context: Context,
  items: readonly ProduceItem[],
  options: ProduceOptions,
): Promise<ProduceResult[]> {
  const id = options.transaction?.transactionalId;
  const ofId = id === undefined ? undefined : refusalOf(context, [onTransactionalId('Write', id)]);
  const ofRights = byTopic<ProduceItem>(
    ({ topic }) => ofId ?? refusalOf(context, [onTopic('Write', topic)]),
  );
  const policyOf = context.features.writePolicies(context);
  return allowedItems(
    items,
    ofRights,
    ({ error, detail }) => failedProduce(error, detail),
    (allowed) => context.produce.run(allowed, options, policyOf),
  );
}

function startFetch(context: Context, source: FetchSource, terms: FetchTerms): FetchOnce {
  const { timers, clock, replicas, meters, refusals } = context;
  const fetch = new FetchOnce(
    timers,
    clock,
    // A fetch looks its partitions up again after its wait, so it meets a revocation then.
    (claim) => {
      const refusal = refusalToRead(context, claim);
      if (refusal === undefined) return replicas.findById(claim);
      return { refusal: { ...refusal, leaderId: -1, leaderEpoch: NO_LEADER_EPOCH } };
    },
    source,
    terms,
    context.fetchReads,
  );
  observeFetch(context, fetch.requests, terms);
  fetch.answered.then(
    (responses) => {
      responses.forEach((response, at) => {
        if (response.source !== undefined) meters.fetched(response.source, response.batches);
        refusals.notePartition('Fetch', response, fetch.requests[at]!);
      });
    },
    // The listener waits for the same promise, and handles its errors.
    () => {},
  );
  return fetch;
}

function observeFetch(
  { meters: { observer }, replicas, caller }: Context,
  requests: readonly PartitionFetchRequest[],
  { isolation }: FetchTerms,
): void {
  if (observer === undefined) return;
  for (const { topic: name, topicId, partition, offset } of requests) {
    const id = Buffer.from(topicId).toString('base64url') as TopicId;
    const topic = name || replicas.image.topics.get(id)?.name;
    if (topic)
      observer.fetching(caller, { topic, partition }, offset, isolation === 'read_uncommitted');
  }
}

/** A request names the partitions of a topic one after the other, so they share one check. */
function byTopic<Item extends { readonly topic: string }>(
  check: (item: Item) => Refusal | undefined,
): (item: Item) => Refusal | undefined {
  let topic: string | undefined;
  let refusal: Refusal | undefined;
  return (item) => {
    if (item.topic !== topic) [topic, refusal] = [item.topic, check(item)];
    return refusal;
  };
}

/** A claim with an empty name means the topic of its id. */
function refusalToRead(context: Context, { topic, topicId }: PartitionClaim): Refusal | undefined {
  if (topic !== '') return refusalOf(context, [onTopic('Read', topic)]);
  const id = Buffer.from(topicId).toString('base64url') as TopicId;
  // The look-up reads the image that the broker has carried out, which can still have a deleted
  // topic.
  return refusalOf(context, onTopicWithId('Read', id)(context.replicas.image));
}

/** A failure of the disk is the outcome of one partition. The rest of the request goes on. */
async function orRefused(
  logger: Logger,
  what: string,
  result: Promise<OffsetResult>,
): Promise<OffsetResult> {
  try {
    return await result;
  } catch (err) {
    if (err instanceof RemoteReadError)
      return refusedOffset(Errors.KAFKA_STORAGE_ERROR, err.message);
    if (!isStorageFailure(err)) throw err;
    logger.error({ err, what }, 'the disk could not do what was asked');
    const error = Errors.KAFKA_STORAGE_ERROR;
    return refusedOffset(error, error.message);
  }
}
