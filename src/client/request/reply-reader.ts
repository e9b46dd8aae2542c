import type { Admin } from '../api/admin.ts';
import type { ConsumerRecord } from '../api/records.ts';
import type { ClientEnv } from '../client-env.ts';
import { isUnknownTopic, type TopicMetadata } from '../cluster/cluster-metadata.ts';
import { Consumer, type ConsumerDeps } from '../consumer/consumer.ts';
import { VarveError } from '../errors.ts';

/** Callers read replies as they come, so the topic keeps them only for a look afterwards. */
const CONFIGS = { 'retention.ms': 3_600_000, 'segment.ms': 600_000 };

export interface ReplyReaderDeps extends ConsumerDeps {
  readonly admin: Pick<Admin, 'createTopic'>;
}

export interface ReplyEvents {
  /** Also those for other callers that have chosen the same partition. */
  onReply(reply: ConsumerRecord<string, Uint8Array>): void;
  /** No more replies come. Called at most once, and not after `close`. */
  onFailed(error: unknown): void;
}

/** Reads one partition of a reply topic, from a position that is fixed before any request leaves. */
export class ReplyReader {
  /** Resolves with the partition once no reply to it can be missed. It stays pending on a failure. */
  readonly ready: Promise<number>;
  readonly #topic: string;
  readonly #env: ClientEnv;
  readonly #deps: ReplyReaderDeps;
  readonly #closing = new AbortController();

  constructor(topic: string, env: ClientEnv, deps: ReplyReaderDeps, events: ReplyEvents) {
    const { promise, resolve } = Promise.withResolvers<number>();
    this.ready = promise;
    this.#topic = topic;
    // The replies of other callers belong in no trace of this application.
    this.#env = { clock: env.clock, timers: env.timers, random: env.random };
    this.#deps = deps;
    this.#read(resolve, events).catch((error: unknown) => {
      if (!this.#closing.signal.aborted) events.onFailed(error);
    });
  }

  close(): void {
    this.#closing.abort();
  }

  async #read(onReady: (partition: number) => void, events: ReplyEvents): Promise<void> {
    const { offsets, requestTimeoutMs: timeoutMs } = this.#deps;
    const { signal } = this.#closing;
    const place = { topic: this.#topic, partition: this.#choose(await this.#findTopic()) };
    const lookup = { readCommitted: true, timeoutMs, signal };
    const [offset] = await offsets.find([place], 'latest', lookup);
    const consumer = new Consumer(
      {
        topics: [place],
        from: { offset: offset! },
        key: 'string',
        onOutOfRange: 'earliest',
        signal,
      },
      this.#env,
      { ...this.#deps, onClosed() {} },
    );
    try {
      onReady(place.partition);
      for await (const { records } of consumer.batches())
        for (const record of records) events.onReply(record);
    } finally {
      await consumer.close();
    }
  }

  /**
   * Finds or creates the reply topic. The lookup comes first, so that an existing topic needs no
   * Create permission.
   */
  async #findTopic(): Promise<TopicMetadata> {
    const { admin, metadata, requestTimeoutMs: timeoutMs } = this.#deps;
    const { signal } = this.#closing;
    const name = this.#topic;
    await metadata.refresh(name);
    if (isUnknownTopic(metadata.errorOf(name))) {
      await admin
        .createTopic({ name, configs: CONFIGS }, { ifNotExists: true, signal })
        .catch((cause: unknown) => {
          if (!VarveError.is(cause)) throw cause;
          const text = `the reply topic ${name} is missing, and cannot be created: ${cause.message}`;
          throw new VarveError(cause.code, text, { cause, retriable: cause.retriable });
        });
    }
    return await metadata.load(name, { timeoutMs, signal });
  }

  /** By chance, so that many callers spread over the partitions. */
  #choose({ partitions }: TopicMetadata): number {
    const led = [...partitions.keys()].filter((at) => partitions[at]!.leaderId >= 0);
    return led[this.#env.random.uint32() % led.length] ?? 0;
  }
}
