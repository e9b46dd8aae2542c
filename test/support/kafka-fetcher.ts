import { fetchRequest } from './kafka-caller.ts';
import type { Ask } from './kafka-rights.ts';

export interface Position {
  /** From version 13 on, the topic's id in base64url. */
  readonly topic: string;
  readonly partition: number;
  readonly fetchOffset?: number;
  readonly currentLeaderEpoch?: number;
}

const BLANK = fetchRequest('', 0, 0);

/** Sends Fetch requests, and counts the epochs of their session. */
export class KafkaFetcher {
  sessionId = 0;
  sessionEpoch = 0;
  ask: Ask;
  version: number;

  constructor(ask: Ask, version = 12) {
    this.ask = ask;
    this.version = version;
  }

  async fetch(
    positions: readonly Position[] = [],
    more: object = {},
    forgotten: readonly Position[] = [],
  ) {
    const { sessionId, sessionEpoch, version } = this;
    const byTopic = (all: readonly Position[], entryOf: (each: Position) => unknown) =>
      [...Map.groupBy(all, ({ topic }) => topic)].map(([topic, own]) => ({
        topic,
        topicId: Buffer.from(topic, 'base64url'),
        partitions: own.map(entryOf),
      }));
    const response = await this.ask('Fetch', version, {
      ...BLANK,
      maxWaitMs: 0,
      maxBytes: 1e6,
      sessionId,
      sessionEpoch,
      topics: byTopic(positions, (each) => ({
        ...BLANK.topics[0].partitions[0],
        partitionMaxBytes: 1e6,
        ...each,
      })),
      forgottenTopicsData: byTopic(forgotten, ({ partition }) => partition),
      ...more,
    });
    if (response.errorCode === 0) {
      this.sessionId = response.sessionId;
      this.sessionEpoch = response.sessionId === 0 ? 0 : sessionEpoch + 1;
    }
    const partitions = response.responses.flatMap(({ topic, topicId, partitions: own }) =>
      own.map(({ partitionIndex, records, ...rest }) => ({
        ...rest,
        topic: topic || Buffer.from(topicId).toString('base64url'),
        partition: partitionIndex,
        records: Buffer.concat(records ?? []).toString('hex'),
      })),
    );
    return { errorCode: response.errorCode, throttleTimeMs: response.throttleTimeMs, partitions };
  }
}
