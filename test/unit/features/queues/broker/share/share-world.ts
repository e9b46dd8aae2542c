import { idBytes } from '../../../../../../src/api/kafka/topics.ts';
import { Compression } from '../../../../../../src/base/codec/compression.ts';
import { Errors } from '../../../../../../src/base/model/errors.ts';
import { BatchBuilder } from '../../../../../../src/core/records/batch-builder.ts';
import { RecordCursor } from '../../../../../../src/core/records/record-cursor.ts';
import { splitBatches } from '../../../../../../src/core/records/validate-batch.ts';
import { ConnectionWorld } from '../../../../api/kafka/connection-world.ts';
import { item } from '../../../../core/broker/broker-world.ts';

export const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4];
export const EARLIEST = { 'share.auto.offset.reset': 'earliest' };

export const nameOf = (code: number): string =>
  Object.values(Errors).find((error) => error.code === code).name;

export const range = (firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]) => ({
  firstOffset,
  lastOffset,
  acknowledgeTypes,
});

/**
 * A broker with the topic `t`, and the settings of the group `g`. Everything goes through Kafka's
 * protocol.
 */
export async function shareWorld(settings: Record<string, string> = EARLIEST, ofBroker = {}) {
  const kafka = await ConnectionWorld.open({ 'offsets.topic.num.partitions': '1', ...ofBroker });
  const { world } = kafka;
  await world.createTopic('t');
  await kafka.ask('FindCoordinator', 0, { key: 'g' });
  const idOf = (topic: string) => idBytes(world.useCases.findTopic(topic).topicId);

  /** Returns the refusal. Null deletes a setting. */
  async function configure(changes: Record<string, string | null>) {
    const configs = Object.entries(changes).map(([name, value]) => ({
      name,
      value,
      configOperation: value === null ? 1 : 0,
    }));
    const resources = [{ resourceType: 32, resourceName: 'g', configs }];
    const response = await kafka.ask('IncrementalAlterConfigs', 1, {
      resources,
      validateOnly: false,
    });
    return response.responses[0].errorMessage;
  }
  await configure(settings);

  const beat = (memberId: string, memberEpoch: number, topics: string[] | null = null, more = {}) =>
    kafka.ask('ShareGroupHeartbeat', 1, {
      groupId: 'g',
      memberId,
      memberEpoch,
      rackId: null,
      subscribedTopicNames: topics,
      ...more,
    });

  async function send(values: readonly string[], { topic = 't', partition = 0, ...more } = {}) {
    const builder = new BatchBuilder({ compression: Compression.gzip });
    const timestampMs = Math.floor(world.machine.env.clock.wallMs());
    for (const value of values)
      builder.append({ key: null, value: Buffer.from(value), timestampMs, ...more });
    await world.produce([item(topic, partition, builder.build().slice())]);
  }

  /** A member with a connection of its own, which reads partition 0 of a topic. */
  async function member(memberId: string, topic = 't') {
    await beat(memberId, 0, [topic]);
    const own = new ConnectionWorld(world);
    const topicId = idOf(topic);
    let epoch = 0;
    const common = (acknowledgementBatches) => ({
      groupId: 'g',
      memberId,
      shareSessionEpoch: epoch++,
      isRenewAck: acknowledgementBatches.some((each) => each.acknowledgeTypes.includes(RENEW)),
      topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
    });
    const fetchRequest = (more = {}, ranges = []) => ({
      ...common(ranges),
      maxWaitMs: 200,
      minBytes: 1,
      maxBytes: 1_000_000,
      maxRecords: 100,
      batchSize: 100,
      shareAcquireMode: 0,
      forgottenTopicsData: [],
      ...more,
    });
    const acknowledgeRequest = (ranges, more = {}) => ({ ...common(ranges), ...more });
    const ask = (more = {}, ranges = []) => own.ask('ShareFetch', 2, fetchRequest(more, ranges));
    return {
      own,
      ask,
      fetchRequest,
      acknowledgeRequest,
      fetch: async (more = {}, ranges = []) => acquiredIn(await ask(more, ranges)),
      async acknowledge(ranges, more = {}): Promise<string> {
        const response = await own.ask('ShareAcknowledge', 2, acknowledgeRequest(ranges, more));
        return nameOf(response.errorCode || response.responses[0].partitions[0].errorCode);
      },
    };
  }

  async function counts() {
    const { partitions } = await world.run(world.useCases.describeQueue({ name: 'g' }));
    const { waiting, running, retrying } = partitions.find(({ topic }) => topic === 't');
    return { waiting, running, retrying };
  }

  const queue = () => world.useCases.findQueues(['g'])[0];
  const createQueue = (more = {}) =>
    world.run(
      world.useCases.createQueue({
        name: 'g',
        topics: ['t'],
        deadLetters: '',
        priorities: [],
        starts: [],
        unset: [],
        ...more,
      }),
    );
  return { kafka, world, idOf, configure, beat, send, member, counts, queue, createQueue };
}

/**
 * The records of an answer as `OFFSET:VALUE#DELIVERY`. The delivery is undefined for one that is
 * not acquired.
 */
export function acquiredIn({ errorCode, responses }): string[] {
  if (errorCode !== 0) throw new Error(nameOf(errorCode));
  const found: string[] = [];
  for (const { records, acquiredRecords } of responses.flatMap(({ partitions }) => partitions)) {
    for (const batch of splitBatches(new Uint8Array(Buffer.concat(records)))) {
      const cursor = new RecordCursor(batch, { maxDecompressedBytes: 0 });
      while (cursor.advance()) {
        const { offset, value } = cursor;
        const lock = acquiredRecords.find(
          (each) => each.firstOffset <= offset && offset <= each.lastOffset,
        );
        found.push(`${offset}:${Buffer.from(value)}#${lock?.deliveryCount}`);
      }
    }
  }
  return found;
}
