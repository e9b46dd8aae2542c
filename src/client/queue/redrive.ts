import type { TopicPartition } from '../../model/ids.ts';
import { DeadLetterHeader, FENCE_HEADER } from '../../records/dead-letter-headers.ts';
import { ERASE_HEADER } from '../../records/erase-marker.ts';
import type { Queue } from '../../rpc/generated/varve/v1/admin.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { CallOptions, Outcome } from '../api/calls.ts';
import type { ConsumerOptions } from '../api/consumer.ts';
import type { ProducerOptions } from '../api/producer.ts';
import type { Consumer } from '../consumer/consumer.ts';
import { headerText } from '../consumer/record-headers.ts';
import { type FailedRecord, VarveError } from '../errors.ts';
import type { Producer } from '../producer/producer.ts';

const LATE_MARKERS =
  'the redrive returns erase markers, which may follow later events of their keys; a worker must delete only what came from offsets below that of the marker';

/** The parts of a client that a redrive uses. */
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
 */
export async function redrive(
  client: RedriveClient,
  findQueue: () => Promise<Queue>,
  limit: number,
  call: CallOptions & { readonly timeoutMs: number },
  logger: Logger,
): Promise<number> {
  const progress = { count: 0, limit };
  for (let queue = await findQueue(); ; ) {
    try {
      await moveLetters(client, queue, progress, call, logger);
      return progress.count;
    } catch (error) {
      if (!VarveError.is(error) || error.code !== 'POLICY_VIOLATION') throw error;
      // A purge may have removed erased events from the letters, so they must be read again.
      const { redriveFence } = queue;
      queue = await findQueue();
      if (queue.redriveFence === redriveFence) throw error;
    }
  }
}

async function moveLetters(
  client: RedriveClient,
  { name, deadLetters, redriveTopic, redriveFence }: Queue,
  progress: { count: number; readonly limit: number },
  call: CallOptions & { readonly timeoutMs: number },
  logger: Logger,
): Promise<void> {
  // The end is fixed, so jobs that die again meanwhile stay dead.
  const consumer = client.consumer({
    topics: [deadLetters],
    from: 'earliest',
    until: 'end',
    // Another redrive, or the late call of an interrupted one, may delete letters meanwhile.
    onOutOfRange: 'earliest',
  });
  const producer = client.producer({ deliveryTimeoutMs: call.timeoutMs });
  const fence = { key: FENCE_HEADER, value: Buffer.from(redriveFence) };
  let hasWarned = false;
  try {
    for await (const { topic, partition, records } of consumer.batches()) {
      call.signal?.throwIfAborted();
      const chosen = records.slice(0, progress.limit - progress.count);
      const foreign = chosen.find((record) => headerText(record, DeadLetterHeader.queue) !== name);
      if (foreign !== undefined) throw foreignRecord(name, foreign, progress.count);
      if (
        !hasWarned &&
        chosen.some(
          ({ value, headers }) => value === null && headers.some(({ key }) => key === ERASE_HEADER),
        )
      ) {
        hasWarned = true;
        logger.warn({ queue: name }, LATE_MARKERS);
      }
      await producer.sendBatch(
        chosen.map(({ key, value, headers }) => ({
          topic: redriveTopic,
          key,
          value,
          headers: [...headers, fence],
        })),
      );
      const copied = { topic, partition, beforeOffset: chosen.at(-1)!.offset + 1 };
      const { error } = (await client.admin().deleteRecords([copied], call))[0]!;
      if (error !== undefined) throw error;
      progress.count += chosen.length;
      if (progress.count === progress.limit) break;
    }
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
    `the record at offset ${offset} of ${topic}-${partition} is no dead letter of queue ${queue}, so the redrive has stopped after ${count} letters; save what the topic has up to that record, and delete that with \`admin.deleteRecords\` or kafka-delete-records`,
    { record: { topic, partition, offset } },
  );
