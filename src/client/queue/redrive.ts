import type { TopicPartition } from '../../model/ids.ts';
import { DeadLetterHeader, FENCE_HEADER } from '../../records/dead-letter-headers.ts';
import { ERASE_HEADER } from '../../records/erase-marker.ts';
import type { Queue } from '../../rpc/generated/varve/v1/admin.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { CallOptions, Outcome } from '../api/calls.ts';
import type { ConsumerOptions } from '../api/consumer.ts';
import type { ProducerOptions } from '../api/producer.ts';
import type { ConsumerRecord } from '../api/records.ts';
import type { Consumer } from '../consumer/consumer.ts';
import { headerText } from '../consumer/record-headers.ts';
import { type FailedRecord, VarveError } from '../errors.ts';
import type { Producer } from '../producer/producer.ts';
import { RequestHeader } from '../request/request-headers.ts';

export const LATE_MARKERS =
  'the redrive returns erase markers, which may follow later events of their keys; a worker must delete only what came from offsets below that of the marker';

type DeadLetter = ConsumerRecord<Uint8Array, Uint8Array>;

const placeOf = ({ partition, offset }: DeadLetter): string => `${partition}/${offset}`;

/** The dependencies of a client that a redrive uses. */
export interface RedriveClient {
  consumer(options: ConsumerOptions): Consumer;
  producer(options: ProducerOptions): Producer;
  admin(): {
    deleteRecords(
      partitions: readonly (TopicPartition & { readonly beforeOffset: number })[],
      options: CallOptions,
    ): Promise<Outcome<object>[]>;
  };
}

/**
 * Copies dead letters to the queue's redrive topic, and then deletes them. Returns their number.
 * From `metadata.version` 6 on the brokers do that.
 */
export async function redrive(
  client: RedriveClient,
  findQueue: () => Promise<Queue>,
  limit: number,
  call: CallOptions & { readonly timeoutMs: number },
  logger: Logger,
): Promise<number> {
  let { name, deadLetters, redriveTopic, redriveFence } = await findQueue();
  // The end is fixed, so jobs that die again meanwhile stay dead.
  const consumer = client.consumer({
    topics: [deadLetters],
    from: 'earliest',
    until: 'end',
    // Another redrive, or the late call of an interrupted one, may delete dead letters meanwhile.
    onOutOfRange: 'earliest',
  });
  const producer = client.producer({ deliveryTimeoutMs: call.timeoutMs });
  /** The dead letters that are copied and not yet deleted. */
  const copied = new Set<string>();
  let count = 0;
  let hasWarned = false;

  async function copy(deadLetter: DeadLetter): Promise<void> {
    if (copied.has(placeOf(deadLetter))) return;
    const { key, value } = deadLetter;
    // A released broker does not tell that a job is redriven, so workers would skip a late request.
    const headers = deadLetter.headers.filter(({ key }) => key !== RequestHeader.deadline);
    if (!hasWarned && value === null && headers.some(({ key }) => key === ERASE_HEADER)) {
      hasWarned = true;
      logger.warn({ queue: name }, LATE_MARKERS);
    }
    const fence = { key: FENCE_HEADER, value: Buffer.from(redriveFence) };
    await producer.send({ topic: redriveTopic, key, value, headers: [...headers, fence] });
    copied.add(placeOf(deadLetter));
  }

  /**
   * False if a purge may have removed erased events from the dead letters that were read so far.
   */
  async function moveAll(): Promise<boolean> {
    for await (const { topic, partition, records } of consumer.batches()) {
      call.signal?.throwIfAborted();
      const chosen = records.slice(0, limit - count);
      const foreign = chosen.find((record) => headerText(record, DeadLetterHeader.queue) !== name);
      if (foreign !== undefined) throw foreignRecord(name, foreign, count);
      const outcomes = await Promise.allSettled(chosen.map(copy));
      const failed = outcomes.find((each) => each.status === 'rejected');
      if (failed !== undefined) {
        const { reason } = failed;
        if (!VarveError.is(reason) || reason.code !== 'POLICY_VIOLATION') throw reason;
        const queue = await findQueue();
        if (queue.redriveFence === redriveFence) throw reason;
        redriveFence = queue.redriveFence;
        await consumer.seek({ topic, partition, offset: chosen[0]!.offset });
        // Leaving the loop also drops what the consumer has fetched of other partitions.
        return false;
      }
      const moved = { topic, partition, beforeOffset: chosen.at(-1)!.offset + 1 };
      const { error } = (await client.admin().deleteRecords([moved], call))[0]!;
      if (error !== undefined) throw error;
      for (const deadLetter of chosen) copied.delete(placeOf(deadLetter));
      count += chosen.length;
      if (count === limit) break;
    }
    return true;
  }

  try {
    for (;;) if (await moveAll()) return count;
  } catch (cause) {
    if (!VarveError.is(cause) || cause.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw cause;
    const message = `${deadLetters} or ${redriveTopic} was deleted; create queue ${name} again, which creates them and keeps its jobs`;
    throw new VarveError(cause.code, message, { cause });
  } finally {
    await Promise.all([consumer.close(), producer.close()]);
  }
}

/**
 * A redrive deletes what it has copied, so it must not touch records that others have put there.
 */
const foreignRecord = (
  queue: string,
  { topic, partition, offset }: FailedRecord,
  count: number,
): VarveError =>
  new VarveError(
    'INVALID_ARGUMENT',
    `the record at offset ${offset} of ${topic}-${partition} is not a dead letter of queue ${queue}, so the redrive has stopped after ${count} letters; save what the topic has up to that record, and delete that with \`admin.deleteRecords\` or kafka-delete-records`,
    { record: { topic, partition, offset } },
  );
