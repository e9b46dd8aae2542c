import { crc32c } from '../../base/codec/crc32c.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { REUSED_ID, sequenceOf } from '../../base/model/fingerprints.ts';
import { producerId } from '../../base/model/ids.ts';
import { PRINCIPAL_SETTING } from '../../base/model/topic-kinds.ts';
import { produceMethod } from '../../base/rpc/api/log-service.ts';
import { MAX_RECORDS } from '../../base/rpc/api/record-service.ts';
import { MAX_SERIAL, scheduleMethod } from '../../base/rpc/api/schedule-service.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type {
  SendRequest,
  SendResponse,
} from '../../base/rpc/generated/varve/records/v1/records.ts';
import {
  Acks,
  type ProducePartition,
  type ProduceRequest,
  type ProduceResponse,
} from '../../base/rpc/generated/varve/v1/log.codec.ts';
import type { Method } from '../../base/rpc/method.ts';
import type { TopicMetadata } from '../../client/cluster/cluster-metadata.ts';
import type { Deadline } from '../../client/deadline.ts';
import { errorOfMessage, VarveError } from '../../client/errors.ts';
import {
  APPENDS,
  type KeyItem,
  type KeyResult,
  type StreamKind,
} from '../../client/keys/key-stream.ts';
import { noPartition, StickyPartitioner } from '../../client/producer/partitioner.ts';
import { MAX_RECORD_OVERHEAD_BYTES } from '../../client/producer/producer-batch.ts';
import { principalBytes } from '../../core/records/principal-header.ts';
import type { BatchProducer } from '../../core/records/seal-batch.ts';
import { type Call, demandOn, notNegative, TIMEOUT_MS, topicOf, writeLimits } from './call.ts';
import { hasDeduplicationIds, sendDeduplicated } from './send-deduplicated.ts';
import { BATCH_BYTES, planSend, type SendPlan } from './send-plan.ts';
import { invalid, recreated } from './statuses.ts';
import { hashOf, randomNumber, sendId } from './tokens.ts';

type Id = ReturnType<typeof sendId.read>;

const LOWERED =
  'the id was used, and max.message.bytes was lowered since it was given, so a repeat cannot be recognised; an earlier attempt may have stored these records; send no records to get a new id';

/** Lets the client's router bring finished batches to their leaders. */
const PRODUCES: StreamKind<
  KeyItem & { readonly entry: ProducePartition },
  KeyResult & { readonly baseOffset: number }
> = {
  ...APPENDS,
  method: produceMethod as Method<unknown, unknown>,
  maxItems: 1,
  // The router counts from 0, which `Produce` keeps for its grants of credit.
  requestOf: ([item]): ProduceRequest => ({
    correlationId: item!.correlationId + 1,
    acks: Acks.all,
    timeoutMs: TIMEOUT_MS / 2,
    partitions: [item!.entry],
  }),
  responsesOf: ({ correlationId, partitions }: ProduceResponse) =>
    partitions.map(({ error, baseOffset }) => ({
      correlationId: correlationId - 1,
      error,
      baseOffset,
    })),
};

/** What the batches and delayed records of one request are numbered with. */
interface Serial extends Pick<Id, 'producerId' | 'serial' | 'salt'> {
  readonly fingerprint?: number;
}

/**
 * The serial of an id becomes the producer epoch, so the leaders recognise a repeat through any
 * node. A request without an id borrows one, so that the node's own repeats store nothing twice.
 */
export class Sends {
  /** Each serves one request at a time, so there are as many as have ever run at once. */
  readonly #spare: Serial[] = [];

  /** @param bytes the request as it came */
  async send(call: Call, request: SendRequest, bytes: Uint8Array): Promise<SendResponse> {
    demandOn(call, 'topic', request.topic, 'Write');
    const id = request.id === '' ? undefined : sendId.read(request.id);
    const wantsId = id !== undefined || request.records.length === 0;
    const topic = await checkedTopic(call, request, id);
    const positions =
      request.records.length === 0
        ? []
        : await this.#store(call, topic, request, id, bytes).catch((error: unknown) => {
            throw explained(error, topic.name, (id?.batchBytes ?? 0) > batchBytesOf(call, topic));
          });
    return { positions, nextId: wantsId ? await nextId(call, topic, id) : '' };
  }

  async #store(
    call: Call,
    topic: TopicMetadata,
    request: SendRequest,
    id: Id | undefined,
    bytes: Uint8Array,
  ): Promise<SendPlan['positions']> {
    if (hasDeduplicationIds(request)) return await sendDeduplicated(call, topic, request);
    // The salt of the id is in these bytes, so nobody else can test a guess of the records.
    if (id !== undefined)
      return await store(call, topic, request, { fingerprint: crc32c(bytes), ...id }, id);
    const own = this.#spare.pop() ?? (await firstSerial(call));
    let isSpent = own.serial === MAX_SERIAL;
    try {
      return await store(call, topic, request, own);
    } catch (error) {
      if (!isFenced(error)) throw error;
      isSpent = true;
      throw new ApiError(Errors.STALE_METADATA, "somebody else has used this node's producer id");
    } finally {
      if (!isSpent) this.#spare.push({ ...own, serial: own.serial + 1 });
    }
  }
}

async function store(
  call: Call,
  topic: TopicMetadata,
  request: SendRequest,
  own: Serial,
  id?: Id,
): Promise<SendPlan['positions']> {
  const { clock, random } = call.node.env;
  const { serial, fingerprint } = own;
  const count = topic.partitions.length;
  const keyless = id
    ? (id.producerId + id.serial) % id.partitions
    : new StickyPartitioner(random).pick(null, count, (at) => topic.partitions[at]!.leaderId >= 0);
  // If the limit has sunk since the id was given, no leader takes the larger batches.
  const batchBytes = Math.min(id?.batchBytes ?? BATCH_BYTES, batchBytesOf(call, topic));
  const hasId = id !== undefined;
  const nameOf = (index: number): string => `${own.salt.toString(36)}.${serial}.${index}`;
  const nowMs = clock.wallMs();
  const hasKeys = request.records.some(({ key, partition }) => key && partition === undefined);
  /** Of the partitions that have a part of the request. */
  const nextSequences = new Map<number, number>();

  // Leaders refuse the batches of an outdated count, unless they have them. So each attempt finds
  // the same records left over, and routes those by the next count.
  const storeBy = async (
    partitionCount: number,
    records: SendRequest['records'],
    step: number,
  ): Promise<SendPlan['positions']> => {
    // No refused batch may look like a repeat of a later one.
    const isPlain = fingerprint === undefined && step === 0;
    const first = isPlain ? 0 : sequenceOf((fingerprint ?? 0) + step * MAX_RECORDS);
    const producerIn = (partition: number): BatchProducer => ({
      id: producerId(own.producerId),
      epoch: serial,
      baseSequence: nextSequences.get(partition) ?? first,
    });
    const terms = { partitionCount, keyless, batchBytes, producerIn, hasId, nameOf, nowMs };
    const plan = planSend({ topic: request.topic, records }, terms);
    checkSizes(call, topic, plan);
    if (plan.delayed.length > 0) await schedule(call, topic, plan, own);
    const refused = await produce(call, topic, plan, hasKeys ? partitionCount : 0, hasId);
    if (refused.length === 0) return plan.positions;
    const left = new Set<unknown>();
    for (const [partition, batches] of plan.batches) {
      const positions = batches.flatMap((batch) => batch.positions);
      if (refused.includes(partition)) for (const position of positions) left.add(position);
      else nextSequences.set(partition, producerIn(partition).baseSequence + positions.length);
    }
    const rest = records.filter((_, at) => left.has(plan.positions[at]));
    const moved = (await storeBy(countAfter(call, topic, partitionCount), rest, step + 1)).values();
    return plan.positions.map((position) => (left.has(position) ? moved.next().value! : position));
  };
  return await storeBy(id?.partitions ?? count, request.records, 0);
}

/** The number of partitions that followed `count`, which a leader has just refused. */
function countAfter({ client }: Call, known: TopicMetadata, count: number): number {
  const { growths = [], partitions } = client.deps.metadata.topic(known.name) ?? known;
  return growths.find(({ ends }) => ends.length > count)?.ends.length ?? partitions.length;
}

/** A leader would refuse a batch only after others of the request are stored. */
function checkSizes(call: Call, { name }: TopicMetadata, { batches }: SendPlan): void {
  const { node, client } = call;
  let largest = 0;
  for (const own of batches.values())
    for (const { bytes } of own) largest = Math.max(largest, bytes.length);
  const check = (most: number, setting: string): void => {
    if (largest > Math.max(0, most))
      throw new VarveError(
        'MESSAGE_TOO_LARGE',
        `a record is larger than the ${most} bytes that ${name} takes at once (${setting})`,
      );
  };
  const ofTopic = node.maxBatchBytes(name) - addedBytesOf(call, name);
  check(ofTopic, 'the smaller of segment.bytes and max.message.bytes');
  // A larger one would end the stream that other calls share.
  check(client.deps.keys.deps.limits.maxBatchBytes, 'grpc.message.max.bytes');
}

const addedBytesOf = ({ node, caller }: Call, topic: string): number =>
  node.topic(topic)?.configs.get(PRINCIPAL_SETTING) === 'true'
    ? principalBytes(caller.principal)
    : 0;

/** It leaves room for what a leader adds to each record, even if all are empty. */
function batchBytesOf(call: Call, { name }: TopicMetadata): number {
  const growth = 1 + addedBytesOf(call, name) / MAX_RECORD_OVERHEAD_BYTES;
  const ofTopic = Math.floor(call.node.maxBatchBytes(name) / growth);
  return Math.min(BATCH_BYTES, ofTopic, call.client.deps.keys.deps.limits.maxBatchBytes);
}

async function checkedTopic(
  call: Call,
  request: SendRequest,
  id: Id | undefined,
): Promise<TopicMetadata> {
  if (id !== undefined && id.user !== hashOf(call.caller.principal))
    throw new ApiError(
      Errors.TOPIC_AUTHORIZATION_FAILED,
      `the id was given to another user than ${call.caller.principal}`,
    );
  let last = (id?.partitions ?? 1) - 1;
  for (const { partition = 0 } of request.records)
    last = Math.max(last, notNegative('partition', partition));
  const topic = await topicOf(call, request.topic, last);
  if (id !== undefined && id.topic !== hashOf(topic.topicId)) throw recreated(topic.name);
  if (last >= topic.partitions.length) throw noPartition(topic, last);
  return topic;
}

/**
 * Completes the plan's positions.
 *
 * @param partitionCount by which its keys were routed; 0 for no check
 * @returns the partitions that have stored nothing, as the topic has got more of them
 */
async function produce(
  call: Call,
  known: TopicMetadata,
  { batches }: SendPlan,
  partitionCount: number,
  hasId: boolean,
): Promise<number[]> {
  const { name: topic, topicId, topicIdBytes } = known;
  const { keys } = call.client.deps;
  const refused: number[] = [];
  // One batch at a time: a new leader may have only the first, and refuses an append that is in
  // part a repeat.
  const storeIn = async (partition: number, deadline: Deadline): Promise<void> => {
    for (const [at, { bytes: records, positions }] of batches.get(partition)!.entries()) {
      const entry = { topic, partition, partitionCount, topicId: topicIdBytes, records };
      const item = { topic, partition, partitionCount, correlationId: 0, topicId, entry };
      const sent = { item, bytes: records.length, isInDoubt: false };
      try {
        let { baseOffset: offset } = await keys.router.call(PRODUCES, sent, deadline);
        for (const position of positions) position.offset = offset++;
      } catch (error) {
        if (!VarveError.is(error) || !keys.router.isMisrouted(item, error)) throw error;
        // Its sequence is taken, so a repeat could not tell it from the batch that replaces it.
        if (at > 0) throw splitByGrowth(topic, hasId);
        refused.push(partition);
        return;
      }
    }
  };
  // After an error, no attempt may go on, as it could overtake the caller's next request.
  const outcomes = await keys.run('write', `a send to ${topic}`, writeLimits(call), (deadline) =>
    Promise.allSettled([...batches.keys()].map((partition) => storeIn(partition, deadline))),
  );
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  return refused;
}

function splitByGrowth(topic: string, hasId: boolean): ApiError {
  const detail = `${topic} has got more partitions while a part of the request was stored; send it again`;
  return hasId
    ? invalid(`${detail} with a new id, which stores that part twice`)
    : new ApiError(Errors.STALE_METADATA, detail);
}

async function schedule(
  { client, caller }: Call,
  topic: TopicMetadata,
  { delayed: entries }: SendPlan,
  { producerId, serial, fingerprint }: Serial,
): Promise<void> {
  const { error, refusals } = await client.deps.channels.callAny(
    scheduleMethod,
    {
      topic: topic.name,
      topicId: topic.topicIdBytes,
      producerId,
      serial,
      entries,
      fingerprint,
    },
    { timeoutMs: TIMEOUT_MS, signal: caller.signal },
  );
  // That broker lags, or the repeat finds the topic gone.
  if (error !== undefined) throw new ApiError(Errors.STALE_METADATA, error.message);
  const [first] = refusals;
  if (first !== undefined)
    throw errorOfMessage(first.error!, `delayed record ${first.index + 1} of ${entries.length}`);
}

async function nextId(call: Call, topic: TopicMetadata, id: Id | undefined): Promise<string> {
  const goesOn = id !== undefined && id.serial < MAX_SERIAL;
  return sendId.write({
    ...(goesOn ? { ...id, serial: id.serial + 1 } : await firstSerial(call)),
    user: hashOf(call.caller.principal),
    topic: hashOf(topic.topicId),
    partitions: topic.partitions.length,
    batchBytes: batchBytesOf(call, topic),
  });
}

async function firstSerial({ node, client, caller }: Call): Promise<Serial> {
  const { producerId } = await client.deps.channels.callAny(
    adminMethods.allocateProducerId,
    {},
    { timeoutMs: TIMEOUT_MS, signal: caller.signal },
  );
  return { producerId, serial: 0, salt: randomNumber(node.env.random) };
}

const isFenced = (error: unknown): boolean =>
  VarveError.is(error) &&
  (error.code === 'OUT_OF_ORDER_SEQUENCE_NUMBER' || error.code === 'INVALID_PRODUCER_EPOCH');

function explained(error: unknown, topic: string, isLowered: boolean): unknown {
  if (!VarveError.is(error)) return error;
  const { code, message } = error;
  if (code === 'INCONSISTENT_TOPIC_ID') return recreated(topic);
  if (isFenced(error)) return invalid(isLowered ? LOWERED : REUSED_ID);
  if (code === 'MESSAGE_TOO_LARGE') return new VarveError(code, `${message}; send smaller records`);
  return error;
}
