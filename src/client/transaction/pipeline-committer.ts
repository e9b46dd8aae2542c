import type { Clock } from '../../base/env/ports.ts';
import { partitionName } from '../../base/model/ids.ts';
import type { EventLoopYielder } from '../consumer/event-loop-yielder.ts';
import { type FailedRecord, VarveError } from '../errors.ts';
import type { Committer } from '../group/group-commits.ts';
import type { GroupDriver } from '../group/group-driver.ts';
import { withSeenTo } from '../group/group-offset.ts';
import type { HeldPartition } from '../group/held-partition.ts';
import type { ClientLogger } from '../warnings.ts';
import { finishedTo, type PipelineResults, type Share } from './pipeline-results.ts';
import type { Transactor } from './transactor.ts';
import type { Writes } from './writes.ts';

export interface PipelineCommitterDeps {
  readonly group: string;
  readonly transactor: Transactor;
  readonly results: PipelineResults;
  readonly yielder: EventLoopYielder;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  explainRefusal(error: unknown): never;
  readonly logger: ClientLogger;
  member(): Pick<GroupDriver, 'claim' | 'rejoin'>;
  /** Called after each commit, whatever became of it. */
  onDone(): void;
  /** No later transaction could succeed. Called once. */
  onFailed(error: unknown): void;
}

/**
 * The group refuses the offsets, or an input is deleted. The session learns by itself what the
 * member still has.
 */
const rebalancing: ReadonlySet<string> = new Set([
  'UNKNOWN_MEMBER_ID',
  'STALE_MEMBER_EPOCH',
  'FENCED_MEMBER_EPOCH',
  'ILLEGAL_GENERATION',
  'UNKNOWN_TOPIC_OR_PARTITION',
]);

/** A partition whose commit would change something. */
export const isDue = (held: HeldPartition): boolean =>
  held.isStarted && !held.isLost && finishedTo(held) !== held.stored?.offset;

/**
 * Writes the results of finished records in one transaction with the offsets after them. The group
 * takes no offsets from a former owner, and the next owner waits for the outcome. After an abort
 * the results stay for the next transaction.
 */
export class PipelineCommitter implements Committer {
  readonly #deps: PipelineCommitterDeps;
  #isPrepared = false;
  #isOver = false;
  /** The most bytes of results in one transaction. */
  #maxBytes = Number.POSITIVE_INFINITY;
  #unstored: { readonly error: unknown } | undefined;

  constructor(deps: PipelineCommitterDeps) {
    this.#deps = deps;
  }

  /**
   * Why the last commit has left finished records uncommitted that nobody else is about to take.
   */
  get unstored(): { readonly error: unknown } | undefined {
    return this.#unstored;
  }

  async prepare(): Promise<void> {
    // The group holds partitions back until the transaction of a crashed predecessor is aborted.
    if (!this.#isPrepared) await this.#deps.transactor.prepare().catch(this.#deps.explainRefusal);
    this.#isPrepared = true;
  }

  isDue(partitions: readonly HeldPartition[]): boolean {
    // Results of lost partitions go with the next commit.
    return this.#unstored !== undefined || this.#deps.results.bytes > 0 || partitions.some(isDue);
  }

  async store(partitions: readonly HeldPartition[]): Promise<void> {
    try {
      if (!this.#isOver) this.#unstored = undefined;
      if (!this.#isOver && partitions.some(isDue)) await this.#commitAll(partitions);
    } catch (error) {
      if (!this.#isOver) this.#failed(error);
    }
    this.#deps.results.removeLost();
    this.#deps.onDone();
  }

  abort(): void {
    this.#isOver = true;
    void this.#deps.transactor.close();
  }

  /**
   * Commits what is finished now. Under a quota or on a slow link that may not fit into one
   * timeout, and the same transaction would be aborted for ever. So each timeout makes the next
   * ones smaller.
   */
  async #commitAll(partitions: readonly HeldPartition[]): Promise<void> {
    const { transactor, clock, logger, group } = this.#deps;
    let ends: ReadonlyMap<HeldPartition, number> | undefined;
    for (let isCut = true; isCut && !this.#isOver;) {
      const writes = await transactor.begin();
      const beganMs = clock.monotonicMs();
      // Offsets, results and member are taken in one turn. Handlers go on meanwhile, and the
      // session may end. A partition that the member gets after that waits for the next commit.
      ends ??= new Map(partitions.filter(isDue).map((held) => [held, finishedTo(held)]));
      const { shares, bytes, count } = this.#deps.results.take(ends, this.#maxBytes);
      isCut = bytes >= this.#maxBytes;
      try {
        if (!(await this.#commit(shares, writes))) return;
        if (clock.monotonicMs() - beganMs < transactor.timeoutMs / 4 && isCut) this.#maxBytes *= 2;
      } catch (error) {
        const isLate = clock.monotonicMs() - beganMs >= transactor.timeoutMs;
        if (!isLate || count <= 1 || !VarveError.is(error) || error.code !== 'TRANSACTION_ABORTED')
          throw error;
        [this.#maxBytes, isCut] = [bytes / 4, true];
        logger.warn(
          { err: error, group },
          'a transaction of the pipeline has timed out; the next ones are smaller',
        );
      }
      this.#deps.onDone();
    }
  }

  /** Returns false if there is nothing that this member could commit. */
  async #commit(shares: readonly Share[], writes: Writes): Promise<boolean> {
    const { transactor, results, group } = this.#deps;
    const { claim } = this.#deps.member();
    if (claim === undefined || shares.length === 0) return false;
    const offsets = shares.map(({ held, offset }) => {
      const { topic, topicId, partition, leaderEpoch, tombstonesSeenTo } = held;
      const metadata = withSeenTo('', tombstonesSeenTo);
      return { topic, topicId, partition, offset, leaderEpoch, metadata };
    });
    void writes.add(() =>
      transactor.storeOffsets(group, offsets, claim, writes.signal).catch(unlessRebalancing),
    );
    await this.#send(shares, writes);
    await transactor.commit(writes);
    for (const { held, offset, results: committed } of shares) {
      held.stored = { offset, metadata: '' };
      results.remove(held, committed);
    }
    return true;
  }

  async #send(shares: readonly Share[], writes: Writes): Promise<void> {
    const { transactor, yielder } = this.#deps;
    for (const { held, results } of shares) {
      for (const { offset, records } of results) {
        const input = { topic: held.topic, partition: held.partition, offset };
        for (const record of records)
          void writes.add(
            () => transactor.outbox.sendEncoded(record),
            (error) => ofRecord(error, input),
          );
        const turn = yielder.pause();
        if (turn !== undefined) await turn;
        if (writes.failure !== undefined) return;
      }
    }
  }

  #failed(error: unknown): void {
    const { logger, group } = this.#deps;
    const known = VarveError.is(error) ? error : undefined;
    const isFenced = Object(known?.cause).code === 'PRODUCER_FENCED';
    if (!rebalancing.has(Object(known?.cause).code)) this.#unstored = { error };
    if (known?.code === 'OUTCOME_UNKNOWN' && !isFenced) {
      // Only the group can tell where to go on. It does so when the transaction has ended.
      this.#deps.member().rejoin(known.message);
    } else if (known?.retriable && known.code !== 'UNKNOWN_TOPIC_OR_PARTITION') {
      logger.warn(
        { err: error, group },
        'a transaction of the pipeline is aborted; the group has not passed its records',
      );
    } else {
      this.#isOver = true;
      this.#deps.onFailed(isFenced ? known!.cause : error);
    }
  }
}

/** Names the input whose result the cluster refuses. */
function ofRecord(error: unknown, record: FailedRecord): unknown {
  if (!VarveError.is(error)) return error;
  const text = `a result of offset ${record.offset} of ${partitionName(record)}: ${error.message}`;
  return new VarveError(error.code, text, {
    cause: error.cause,
    retriable: error.retriable,
    record,
  });
}

function unlessRebalancing(error: unknown): never {
  if (!VarveError.is(error) || !rebalancing.has(error.code)) throw error;
  throw new VarveError('TRANSACTION_ABORTED', error.message, { cause: error, retriable: true });
}
