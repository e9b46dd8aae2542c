import type { UseCases } from '../../../../../src/api/broker-api.ts';
import { offset } from '../../../../../src/base/model/ids.ts';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { splitBatches } from '../../../../../src/core/records/validate-batch.ts';
import type { Isolation } from '../../../../../src/core/replication/partition.ts';
import type { ProducerEpoch } from '../../../../../src/core/transaction/transaction-state.ts';
import { recordsIn } from '../../log/log-world.ts';
import { BrokerWorld, item } from '../broker-world.ts';

export function transactionalBatch(
  producer: ProducerEpoch,
  baseSequence: number,
  value: string,
): Uint8Array {
  const builder = new BatchBuilder({
    compression: 0,
    isTransactional: true,
    producer: { id: producer.producerId, epoch: producer.producerEpoch, baseSequence },
  });
  builder.append({ key: Buffer.from('k'), value: Buffer.from(value), timestampMs: 1 });
  return builder.build().slice();
}

/** One broker with the topic `orders` of two partitions. */
export class TransactionWorld {
  readonly world: BrokerWorld;

  constructor(world: BrokerWorld) {
    this.world = world;
  }

  static async open(settings: Record<string, string> = {}): Promise<TransactionWorld> {
    const world = await BrokerWorld.open({ 'offsets.topic.num.partitions': '1', ...settings });
    await world.createTopic('orders', 2);
    return new TransactionWorld(world);
  }

  get api(): UseCases {
    return this.world.useCases;
  }

  partition(index = 0, topic = 'orders') {
    return this.world.broker.services.replicas.partition(topic, index)!;
  }

  /** A producer of the second protocol, or of the first. */
  async producer(transactionalId = 'billing', { adds = true, timeoutMs = 60_000 } = {}) {
    const { world } = this;
    await world.run(this.api.findTransactionCoordinator(transactionalId));
    const sequences = new Map<string, number>();
    const producer = {
      epoch: await world.run(this.api.initTransactions(transactionalId, null, timeoutMs)),
      /** Resolves with the name of the error. */
      send: async (value: string, partition = 0, topic = 'orders'): Promise<string> => {
        const key = `${topic} ${partition} ${producer.epoch.producerEpoch}`;
        const sequence = sequences.get(key) ?? 0;
        sequences.set(key, sequence + 1);
        const items = [item(topic, partition, transactionalBatch(producer.epoch, sequence, value))];
        const transaction = { transactionalId, adds };
        const [result] = await this.api.produce(items, {
          acks: 'all',
          timeoutMs: 5000,
          transaction,
        });
        return result!.error.name;
      },
      commitOffset: async (
        at: number,
        member = { memberId: '', generation: -1 },
      ): Promise<string> => {
        await this.api.findCoordinator('readers');
        const offsets = [
          {
            partition: { topic: 'orders', partition: 0 },
            offset: at,
            leaderEpoch: -1,
            metadata: '',
          },
        ];
        const request = { ...member, instanceId: null, offsets };
        const [error] = await this.api.commitTransactionOffsets('readers', request, {
          transactionalId,
          adds,
          ...producer.epoch,
        });
        return error!.name;
      },
      /** Resolves at the decision. */
      end: async (commits: boolean): Promise<void> => {
        producer.epoch = await this.api.endTransaction(transactionalId, {
          ...producer.epoch,
          commits,
          raisesEpoch: adds,
        });
      },
      /** Also waits for the markers. */
      finish: async (commits: boolean): Promise<void> => {
        await world.run(producer.end(commits));
        await world.pass(200);
      },
    };
    return producer;
  }

  async values(index = 0, isolation: Isolation = 'read_committed'): Promise<string[]> {
    const partition = this.partition(index);
    const batches: Uint8Array[] = [];
    for (let from = offset(0); from < partition.readableEnd(isolation);) {
      const read = await this.world.run(
        Promise.resolve(partition.read(from, { maxBytes: 1e6, isolation })),
      );
      if (!read.ok) throw new Error(read.detail);
      for (const batch of read.batches.flatMap(splitBatches))
        if (!batch.isControl) batches.push(batch.bytes);
      from = read.nextOffset;
    }
    return recordsIn(batches).map((record) => record.split('=')[1]!);
  }

  /** The stable offset of the group `readers`. */
  async offset(): Promise<number | 'pending' | undefined> {
    const [found] = await this.world.run(this.api.fetchStableOffsets('readers'));
    return found && ('isPending' in found ? 'pending' : found.offset);
  }
}
