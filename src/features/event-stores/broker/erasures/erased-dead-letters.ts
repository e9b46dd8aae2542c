import { ApiError, Errors } from '../../../../base/model/errors.ts';
import type { NodeId, TopicId } from '../../../../base/model/ids.ts';
import type { Pace } from '../../../../core/log/compaction/compaction-pass.ts';
import type { Log } from '../../../../core/log/log.ts';
import { isActive, topicByName } from '../../../../core/metadata/image.ts';
import type { ReplicaManager } from '../../../../core/replication/replica-manager.ts';
import { originAt, walkLog } from '../../../queues/broker/record-walk.ts';
import type { Origin } from '../../../queues/rules/origin.ts';
import type { Copy, Erasures } from './erasures.ts';

/** The most results of one search, to bound its memory. The next search finds the rest. */
const MAX_FOUND = 1_000_000;

interface SearchDeps {
  readonly nodeId: NodeId;
  readonly replicas: Pick<ReplicaManager, 'image'>;
  readonly erasures: Erasures;
}

/** One search of a replica for the dead letters whose events are erased. */
export class ErasedDeadLetters {
  /** Set if the search may have missed some. */
  failure: ApiError | undefined;
  /** Whether it has read all records. */
  isComplete = false;
  /** Whether the log has lost records from its middle, or is about to. */
  hasGaps = false;
  readonly #log: Log;
  readonly #deps: SearchDeps;
  readonly #signal: AbortSignal;
  #found = new Set<number>();
  /** The partitions and brokers that have not answered. They must not hold up the others. */
  readonly #silent = new Set<string | NodeId>();

  constructor(log: Log, deps: SearchDeps, signal: AbortSignal) {
    this.#log = log;
    this.#deps = deps;
    this.#signal = signal;
  }

  /** Whether each request to the stores of this name has got its response. */
  hasHeardFrom(store: string): boolean {
    return ![...this.#silent].some((whom) => `${whom}`.startsWith(`${store}/`));
  }

  /** Returns their offsets. */
  async run(pace: Pace): Promise<ReadonlySet<number>> {
    await this.#search(pace).catch((error: unknown) => this.#failed(error));
    // This object outlives the search.
    const found = this.#found;
    this.#found = new Set();
    return found;
  }

  async #search(pace: Pace): Promise<void> {
    const log = this.#log;
    const end = log.logEndOffset;
    const reads = walkLog(log, { from: log.logStartOffset, to: end, pause: pace });
    for await (const { from, walk } of reads) {
      if (this.#signal.aborted) throw new ApiError(Errors.BROKER_STOPPING);
      if (this.#found.size >= MAX_FOUND)
        throw new ApiError(Errors.BROKER_OVERLOADED, 'there are too many for one pass');
      let count = 0;
      const copies: Copy[] = [];
      for (const cursor of walk.records(from)) {
        const { offset, key } = cursor;
        count++;
        const origin = originAt(cursor);
        if (key !== null && origin !== undefined)
          copies.push({ offset, key: new Uint8Array(key), origin, isTombstone: !cursor.hasValue });
      }
      await this.#askStores(copies);
      await this.#askReplicas(copies);
      // `gaps` decodes the read again, to tell removed records from the markers of transactions.
      const isDense = count === walk.nextOffset - from;
      this.hasGaps ||= this.#found.size > 0 || (!isDense && walk.gaps(from, end) > 0);
    }
    this.isComplete = true;
  }

  async #askStores(copies: readonly Copy[]): Promise<void> {
    const bySource = Map.groupBy(
      copies,
      ({ origin }) => `${origin.topic}/${origin.topicId}/${origin.partition}`,
    );
    for (const [source, some] of bySource)
      await this.#ask(source, () => this.#deps.erasures.ofCopies(some));
  }

  /** A purge that could not wait has left this replica out, but the others have asked the store. */
  async #askReplicas(copies: readonly Copy[]): Promise<void> {
    const { nodeId, replicas, erasures } = this.#deps;
    const { image } = replicas;
    const { topics, brokers } = image;
    const exists = ({ topic, topicId }: Origin): boolean =>
      topicId === ''
        ? topicByName(image, topic)?.nameAtUpgrade === topic
        : topics.has(topicId as TopicId);
    const { topicId } = this.#log;
    const { partition } = this.#log.topicPartition;
    const offsets = copies.flatMap(({ offset, origin }) =>
      exists(origin) || offset >= this.#log.highWatermark ? [] : offset,
    );
    if (offsets.length === 0) return;
    const request = { topicId, partition, offsets };
    for (const other of topics.get(topicId)?.partitions[partition]?.replicas ?? [])
      if (other !== nodeId && isActive(brokers.get(other)))
        await this.#ask(
          other,
          async () => (await erasures.peers.at(other).findRemoved(request)).offsets,
        );
  }

  async #ask(whom: string | NodeId, request: () => Promise<readonly number[]>): Promise<void> {
    if (this.#silent.has(whom)) return;
    try {
      for (const offset of await request()) this.#found.add(offset);
    } catch (error) {
      this.#failed(error);
      this.#silent.add(whom);
    }
  }

  #failed(error: unknown): void {
    if (!(error instanceof ApiError)) throw error;
    this.failure = error;
  }
}
