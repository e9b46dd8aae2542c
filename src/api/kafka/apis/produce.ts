import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import {
  failedProduce,
  type ProduceItem,
  type ProduceResult,
} from '../../../core/broker/produce/produce.ts';
import { type Api, api } from '../api.ts';
import {
  array,
  int16,
  int32,
  int64,
  type MessageOf,
  records,
  string,
  taggedStruct,
} from '../fields.ts';
import { codeOf, textOf } from '../kafka-errors.ts';
import { leaderEndpoints, nodeEndpoints } from '../node-endpoints.ts';
import { onlyBatch } from '../only-batch.ts';
import type { RequestContext } from '../request-context.ts';
import { inVersion } from '../transaction-errors.ts';

const request = {
  transactionalId: string('3+', { nullable: '3+', default: null }),
  acks: int16('0+'),
  timeoutMs: int32('0+'),
  topicData: array('0+', {
    name: string('0-12'),
    partitionData: array('0+', {
      index: int32('0+'),
      records: records('0+', { nullable: '0+' }),
    }),
  }),
};

const response = {
  responses: array('0+', {
    name: string('0-12'),
    partitionResponses: array('0+', {
      index: int32('0+'),
      errorCode: int16('0+'),
      baseOffset: int64('0+'),
      logAppendTimeMs: int64('2+', { default: -1 }),
      logStartOffset: int64('5+', { default: -1 }),
      recordErrors: array('8+', {
        batchIndex: int32('8+'),
        batchIndexErrorMessage: string('8+', { nullable: '8+', default: null }),
      }),
      errorMessage: string('8+', { nullable: '8+', default: null }),
      currentLeader: taggedStruct(
        '10+',
        { leaderId: int32('10+', { default: -1 }), leaderEpoch: int32('10+', { default: -1 }) },
        0,
      ),
    }),
  }),
  throttleTimeMs: int32('1+'),
  nodeEndpoints: nodeEndpoints('10+'),
};

type Request = MessageOf<typeof request>;
type Topic = MessageOf<typeof response>['responses'][number];
type PartitionResponse = Topic['partitionResponses'][number];

const NO_ID = new Uint8Array(0);
const QUOTA = 'producer_byte_rate';
const SECOND_PROTOCOL = 12;
/** The text is the same for all invalid records, and would make a large response. */
const EXPLAINED_RECORDS = 100;
const KNOWN_SINCE = { abortable: 11 };

/**
 * Appends batches exactly as the client sent them. Versions below 3 carry older record formats and
 * are not served. They are advertised all the same, because librdkafka before 2.11 compresses only
 * if they are; it never sends them.
 */
export const produce: Api = api(
  {
    key: 0,
    name: 'Produce',
    carriesRecords: true,
    versions: '3-12',
    advertised: '0-12',
    flexible: '9+',
    overlaps: true,
    quota: QUOTA,
    request,
    response,
  },
  async (given, context) => {
    // Before the commit, so that the requests behind this one meet the debt.
    const throttleTimeMs = context.charge(QUOTA, bytesIn(given));
    const refusal = given.acks < -1 || given.acks > 1 ? Errors.INVALID_REQUIRED_ACKS : null;
    const results = refusal === null ? await append(given, context) : null;
    let next = 0;
    const errors: ProtocolError[] = [];
    const responses = given.topicData.map(({ name, partitionData }) => ({
      name,
      partitionResponses: partitionData.map(({ index }) => {
        const result =
          results === null ? failedProduce(refusal!, refusal!.message) : results[next++]!;
        errors.push(result.error);
        return responseOf(index, result, context.version);
      }),
    }));
    if (given.acks === 0) {
      // With acks=0 there is no response. Only a closed connection tells the client that a batch
      // was not stored.
      if (errors.some((error) => error !== Errors.NONE)) context.close('acks=0 and not stored');
      return null;
    }
    return { responses, throttleTimeMs, nodeEndpoints: leaderEndpoints(responses, context) };
  },
);

function bytesIn({ topicData }: Request): number {
  let bytes = 0;
  for (const { partitionData } of topicData)
    for (const { records: pieces } of partitionData) bytes += pieces?.[0]?.length ?? 0;
  return bytes;
}

async function append(given: Request, context: RequestContext): Promise<ProduceResult[]> {
  const items: ProduceItem[] = [];
  /** The error for each partition whose batch was refused; null for one that was passed on. */
  const places: (ProtocolError | null)[] = [];
  for (const { name, partitionData } of given.topicData) {
    for (const { index, records: pieces } of partitionData) {
      const batch = onlyBatch(pieces?.[0], context.version);
      if (!(batch instanceof Uint8Array)) {
        places.push(batch);
        continue;
      }
      places.push(null);
      items.push({ topic: name, partition: index, topicId: NO_ID, records: batch });
    }
  }
  const { transactionalId } = given;
  const adds = context.version >= SECOND_PROTOCOL;
  const done = await context.broker.produce(items, {
    acks: given.acks === -1 ? 'all' : 'leader',
    timeoutMs: given.timeoutMs,
    pipelinesFirst: true,
    transaction: transactionalId === null ? undefined : { transactionalId, adds },
  });
  let next = 0;
  return places.map((refusal) =>
    refusal === null ? done[next++]! : failedProduce(refusal, refusal.message),
  );
}

function responseOf(index: number, result: ProduceResult, version: number): PartitionResponse {
  const { error, leaderId, leaderEpoch } = result;
  return {
    index,
    errorCode: codeOf(inVersion(error, version, KNOWN_SINCE)),
    baseOffset: result.baseOffset,
    logAppendTimeMs: result.logAppendTimeMs,
    logStartOffset: result.logStartOffset,
    recordErrors: (result.invalidRecords ?? []).map((batchIndex, at) => ({
      batchIndex,
      batchIndexErrorMessage: at < EXPLAINED_RECORDS ? result.detail : null,
    })),
    errorMessage: textOf(error, result.detail),
    currentLeader:
      error === Errors.NOT_LEADER_OR_FOLLOWER && leaderId !== -1 ? { leaderId, leaderEpoch } : null,
  };
}
