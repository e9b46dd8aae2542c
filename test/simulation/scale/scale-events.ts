import type { MetadataImage } from '../../../src/core/metadata/image.ts';
import { type Cost, LargeCluster, REPLICAS, VOTERS } from './large-cluster.ts';

export interface Size {
  readonly brokers: number;
  readonly partitions: number;
}

export const PARTITIONS_PER_TOPIC = 100;
const TOPICS_PER_REQUEST = 10;
export const IDLE_MS = 2_000;
/** Followers find their new leaders in this time, after the metadata are as they should be. */
const SETTLING_MS = 500;

export type ScaleEvent =
  | 'idle without topics'
  | 'create the topics'
  | 'idle'
  | 'kill a broker'
  | 'it returns'
  | 'kill the controller'
  | 'stop a broker'
  | 'a new broker';

/** Puts one cluster through all events, and yields what each has cost. */
export async function* scaleEvents({
  brokers,
  partitions,
}: Size): AsyncGenerator<[ScaleEvent, Cost]> {
  const cluster = new LargeCluster();
  const settled = (work: () => Promise<void>): Promise<Cost> =>
    cluster.measure(async () => {
      await work();
      await cluster.pass(SETTLING_MS);
    });
  const bringBack = async (id: number): Promise<void> => {
    await cluster.start([id]);
    await cluster.untilAll(isInSync);
  };
  await cluster.start(VOTERS);
  await cluster.start(Array.from({ length: brokers }, (_, at) => at + 1).slice(VOTERS.length));
  await cluster.pass(SETTLING_MS);
  yield ['idle without topics', await cluster.measure(() => cluster.pass(IDLE_MS))];
  const create = async (): Promise<void> => {
    const names = Array.from({ length: partitions / PARTITIONS_PER_TOPIC }, (_, at) => `t${at}`);
    while (names.length > 0) {
      await cluster.createTopics(names.splice(0, TOPICS_PER_REQUEST), PARTITIONS_PER_TOPIC);
    }
  };
  yield ['create the topics', await settled(create)];
  await cluster.pass(IDLE_MS);
  yield ['idle', await cluster.measure(() => cluster.pass(IDLE_MS))];
  yield ['kill a broker', await settled(() => cluster.kill(brokers))];
  yield ['it returns', await settled(() => bringBack(brokers))];
  const controller = await cluster.controller();
  yield ['kill the controller', await settled(() => cluster.kill(controller))];
  await bringBack(controller);
  yield ['a new broker', await settled(() => cluster.start([brokers + 1]))];
  yield ['stop a broker', await settled(() => cluster.stop(brokers - 1))];
}

const isInSync = ({ topics }: MetadataImage): boolean =>
  [...topics.values()].every(({ partitions }) =>
    partitions.every(({ isr }) => isr.length === REPLICAS),
  );
