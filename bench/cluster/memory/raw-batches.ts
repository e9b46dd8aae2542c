import { nodeEnv } from '../../../src/base/env/node-env.ts';
import { produceMethod } from '../../../src/base/rpc/api/log-service.ts';
import {
  Acks,
  type ProducedPartition,
  type ProducePartition,
} from '../../../src/base/rpc/generated/varve/v1/log.codec.ts';
import { GrpcTransport } from '../../../src/base/rpc/grpc/grpc-transport.ts';
import { openStream } from '../../../src/base/rpc/method.ts';
import { BatchBuilder } from '../../../src/core/records/batch-builder.ts';
import type { BatchProducer } from '../../../src/core/records/seal-batch.ts';
import { sleep } from '../../load/clock.ts';
import { PARTITIONS, type Scene, TOPIC } from './state-load.ts';

const ATTEMPTS = 60;

export function batchOfOne(timestampMs: number, producer?: BatchProducer): Uint8Array {
  const builder = new BatchBuilder({ compression: 0, ...(producer && { producer }) });
  builder.append({ key: null, value: null, timestampMs });
  return builder.build();
}

/**
 * Appends the batches to each partition in one request, where clients would need one for each.
 * Returns the base offsets, and -1 for a partition that lacks the memory.
 */
export async function appendToAll(
  { nodes, client }: Scene,
  batches: readonly Uint8Array[],
): Promise<number[]> {
  const content = { topic: TOPIC, topicId: new Uint8Array(0), records: Buffer.concat(batches) };
  const offsets = new Map<number, number>();
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const { partitions } = await client.admin().describeTopic(TOPIC);
    const requests = nodes.ids
      .filter((id) => nodes.isRunning(id))
      .map((id) =>
        produce(
          nodes.address(id),
          partitions.flatMap(({ leaderId }, partition) =>
            leaderId === id && !offsets.has(partition) ? { ...content, partition } : [],
          ),
        ),
      );
    for (const { partition, error, baseOffset } of (await Promise.all(requests)).flat()) {
      if (error === undefined) offsets.set(partition, baseOffset);
      else if (error.message.includes('state.heap.bytes')) offsets.set(partition, -1);
    }
    if (offsets.size === PARTITIONS) return [...offsets.values()];
    await sleep(1_000);
  }
  throw new Error(`only ${offsets.size} partitions answer`);
}

async function produce(
  address: string,
  partitions: readonly ProducePartition[],
): Promise<readonly ProducedPartition[]> {
  if (partitions.length === 0) return [];
  const transport = new GrpcTransport({ onUnexpectedError: console.error }, nodeEnv());
  const channel = transport.connect(address, { maxMessageBytes: 4 * 1024 * 1024 });
  const { promise, resolve } = Promise.withResolvers<readonly ProducedPartition[]>();
  const stream = openStream(channel, produceMethod, {
    onMessage: (response) => response.partitions.length > 0 && resolve(response.partitions),
    onDrain() {},
    onEnd() {},
    onClose: () => resolve([]),
  });
  stream.send({ correlationId: 1, acks: Acks.all, timeoutMs: 30_000, partitions });
  return await promise.finally(() => channel.close());
}
