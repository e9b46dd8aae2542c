import { deserialize, serialize } from 'node:v8';
import type { Timers } from '../../../src/base/env/ports.ts';
import { ANONYMOUS, nodeCaller } from '../../../src/base/model/caller.ts';
import { ApiError, Errors } from '../../../src/base/model/errors.ts';
import type { TopicId } from '../../../src/base/model/ids.ts';
import { type MessageStream, RpcCode, type Transport } from '../../../src/base/rpc/transport.ts';
import { RecordCursor } from '../../../src/core/records/record-cursor.ts';
import { splitBatches } from '../../../src/core/records/validate-batch.ts';
import {
  CLOSE_EPOCH,
  type ShareRequest,
  type ShareResponse,
} from '../../../src/features/queues/broker/share/share-messages.ts';
import { hostOf } from '../../support/server-cluster.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { headersOf, type SeenRecord, textOf } from './queue-history.ts';

const PATH = '/simulation/ShareSession';
const RESPONSE_MS = 4_000;
const GONE = { code: RpcCode.UNAVAILABLE, message: 'the share consumer hangs up' };

export interface SharedJob extends Omit<SeenRecord, 'topic' | 'value'> {
  readonly value: string | null;
  readonly attempt: number;
}

export interface ShareReply {
  readonly jobs: readonly SharedJob[];
  readonly isRefused: boolean;
}

/** Sees each request of one connection, and then its reply. */
export type ShareTap = (request: ShareRequest) => (reply: ShareReply) => void;

/**
 * Lets the brokers serve share sessions on streams, as the Kafka listener has no simulated sockets.
 * A stream stands for a connection.
 */
export function serveShareSessions(
  { cluster, ids }: ClusterWorld,
  tapOf?: (id: number) => ShareTap,
): void {
  const { intercept } = cluster.wires;
  cluster.wires.intercept = (host, given) => {
    const service = intercept(host, given);
    const id = ids.find((each) => hostOf(each) === host);
    if (id === undefined) return service;
    const streams = new Map(service.streams).set(PATH, (stream, { admission }) => {
      const principal = admission?.principal ?? ANONYMOUS;
      const connection = new AbortController();
      const caller = { ...nodeCaller, principal, signal: connection.signal };
      const tap = tapOf?.(id);
      const serve = async (request: ShareRequest): Promise<void> => {
        const answered = tap?.(request);
        let reply: ShareReply = { jobs: [], isRefused: true };
        try {
          const broker = cluster.node(id).server?.broker;
          if (broker === undefined) throw new ApiError(Errors.BROKER_STOPPING);
          reply = replyOf(await broker.api.as(caller).continueShareSession(request));
        } catch (error) {
          if (!(error instanceof ApiError)) cluster.errors.push(error);
        }
        answered?.(reply);
        if (!connection.signal.aborted) stream.send(serialize(reply));
      };
      return {
        onMessage: (bytes) => void serve(deserialize(bytes)),
        onDrain() {},
        onEnd() {},
        onClose: () => connection.abort(),
      };
    });
    return { ...service, streams };
  };
}

function replyOf({ partitions }: ShareResponse): ShareReply {
  const jobs: SharedJob[] = [];
  for (const { partition, acquired } of partitions) {
    for (const batch of acquired?.batches.flatMap((bytes) => [...splitBatches(bytes)]) ?? []) {
      const cursor = new RecordCursor(batch, { maxDecompressedBytes: 1 << 20 });
      while (cursor.advance()) {
        const { offset, timestamp: timestampMs } = cursor;
        jobs.push({
          partition,
          offset,
          timestampMs,
          key: textOf(cursor.key),
          value: textOf(cursor.value),
          headers: headersOf(cursor.headers),
          attempt: acquired!.ranges.find(({ lastOffset }) => offset <= lastOffset)!.deliveryCount,
        });
      }
    }
  }
  return { jobs, isRefused: partitions.some((one) => one.fetchRefusal ?? one.acknowledgeRefusal) };
}

export interface ShareSubject {
  readonly groupId: string;
  readonly memberId: string;
  readonly topicId: TopicId;
  readonly partition: number;
  readonly leaderId: number;
  readonly authorization?: string;
}

/** A share consumer's session for one partition. It ends with the first refusal or silence. */
export class ShareConsumer {
  isOpen = true;
  readonly #subject: ShareSubject;
  readonly #timers: Timers;
  readonly #stream: MessageStream;
  readonly #hangUp: () => void;
  #onReply: (reply?: ShareReply) => void = () => {};
  #epoch = 0;

  constructor(subject: ShareSubject, transport: Transport, timers: Timers) {
    const { leaderId, authorization } = subject;
    const options = { maxMessageBytes: 1 << 24, headers: () => ({ authorization }) };
    const channel = transport.connect(`${hostOf(leaderId)}:9095`, options);
    this.#subject = subject;
    this.#timers = timers;
    this.#stream = channel.stream(PATH, {
      onMessage: (bytes) => this.#onReply(deserialize(bytes)),
      onDrain() {},
      onEnd() {},
      onClose: () => this.#hangUp(),
    });
    this.#hangUp = () => {
      if (!this.isOpen) return;
      this.isOpen = false;
      this.#onReply();
      this.#stream.fail(GONE);
      void channel.close();
    };
  }

  async fetch(maxRecords: number, maxWaitMs: number): Promise<readonly SharedJob[]> {
    const fetch = { maxRecords, maxWaitMs, minBytes: 1, maxBytes: 1 << 20, forgotten: [] };
    return (await this.#ask(new Map(), { fetch }))?.jobs ?? [];
  }

  /** @param outcomes each `ShareOutcome` by offset. The result says whether they are stored. */
  async acknowledge(outcomes: ReadonlyMap<number, number>): Promise<boolean> {
    return (await this.#ask(outcomes))?.isRefused === false;
  }

  async close(): Promise<void> {
    await this.#ask(new Map(), { epoch: CLOSE_EPOCH });
    this.#hangUp();
  }

  async #ask(
    outcomes: ReadonlyMap<number, number>,
    more: Partial<ShareRequest> = {},
  ): Promise<ShareReply | undefined> {
    if (!this.isOpen) return undefined;
    const { groupId, memberId, topicId, partition } = this.#subject;
    const ranges = [...outcomes]
      .sort(([a], [b]) => a - b)
      .map(([at, type]) => ({ firstOffset: at, lastOffset: at, acknowledgeTypes: [type] }));
    const partitions = [{ topicId, partition, ranges }];
    const { promise, resolve } = Promise.withResolvers<ShareReply | undefined>();
    const timer = this.#timers.after(RESPONSE_MS, this.#hangUp);
    this.#onReply = resolve;
    this.#stream.send(
      serialize({ groupId, memberId, epoch: this.#epoch++, isRenewal: false, partitions, ...more }),
    );
    const reply = await promise;
    timer.cancel();
    if (reply?.isRefused) this.#hangUp();
    return reply;
  }
}
