import type { Logger } from '../../telemetry/logger.ts';
import type { Pacer } from '../consumer/pacer.ts';
import { VarveError } from '../errors.ts';
import type { Committer } from '../group/group-commits.ts';
import type { GroupDriver } from '../group/group-driver.ts';
import type { HeldPartition } from '../group/held-partition.ts';
import { finishedTo, type PipelineResults, type Result } from './pipeline-results.ts';
import type { Transactor } from './transactor.ts';
import type { Writes } from './writes.ts';

export interface PipelineCommitterParts {
  readonly group: string;
  readonly transactor: Transactor;
  readonly results: PipelineResults;
  readonly pacer: Pacer;
  readonly logger: Logger;
  member(): Pick<GroupDriver, 'claim' | 'rejoin'>;
  /** Called after each commit, whatever became of it. */
  onDone(): void;
  /** No later transaction could succeed. Called once. */
  onFailed(error: unknown): void;
}

/** The part of a transaction that comes from one partition. */
interface Share {
  readonly held: HeldPartition;
  readonly offset: number;
  readonly results: readonly Result[];
}

/** The group refuses the offsets, or an input is deleted. The session learns by itself what the member still has. */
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
 * Writes the results of finished records in one transaction with the offsets after them. The group takes no offsets
 * from a former owner, and the next owner waits for the outcome. After an abort the results stay for the next transaction.
 */
export class PipelineCommitter implements Committer {
  readonly #parts: PipelineCommitterParts;
  #isPrepared = false;
  #isOver = false;

  constructor(parts: PipelineCommitterParts) {
    this.#parts = parts;
  }

  async prepare(): Promise<void> {
    // The group holds partitions back until the transaction of a crashed predecessor is aborted.
    if (!this.#isPrepared) await this.#parts.transactor.prepare();
    this.#isPrepared = true;
  }

  async store(partitions: readonly HeldPartition[]): Promise<void> {
    try {
      if (!this.#isOver && partitions.some(isDue)) await this.#commit(partitions);
    } catch (error) {
      if (!this.#isOver) this.#failed(error);
    }
    this.#parts.results.removeLost();
    this.#parts.onDone();
  }

  abort(): void {
    this.#isOver = true;
    void this.#parts.transactor.close();
  }

  async #commit(partitions: readonly HeldPartition[]): Promise<void> {
    const { transactor, results, group } = this.#parts;
    const writes = await transactor.begin();
    // Offsets, results and member are taken in one turn. Handlers go on meanwhile, and the session may end.
    const claim = this.#parts.member().claim;
    const shares = partitions.filter(isDue).map((held): Share => {
      const offset = finishedTo(held);
      return { held, offset, results: results.before(held, offset) };
    });
    if (claim === undefined || shares.length === 0) return;
    const offsets = shares.map(({ held: { topic, topicId, partition }, offset }) => ({
      topic,
      topicId,
      partition,
      offset,
      metadata: '',
    }));
    void writes.add(() =>
      transactor.storeOffsets(group, offsets, claim, writes.signal).catch(unlessRebalancing),
    );
    await this.#send(shares, writes);
    await transactor.commit(writes);
    for (const { held, offset, results: committed } of shares) {
      held.stored = { offset, metadata: '' };
      results.remove(held, committed);
    }
  }

  async #send(shares: readonly Share[], writes: Writes): Promise<void> {
    const { transactor, pacer } = this.#parts;
    for (const { results } of shares) {
      for (const { records } of results) {
        for (const record of records) void writes.add(() => transactor.outbox.sendEncoded(record));
        const turn = pacer.pause();
        if (turn !== undefined) await turn;
        if (writes.failure !== undefined) return;
      }
    }
  }

  #failed(error: unknown): void {
    const { logger, group } = this.#parts;
    const known = VarveError.is(error) ? error : undefined;
    const isFenced = Object(known?.cause).code === 'PRODUCER_FENCED';
    if (known?.code === 'OUTCOME_UNKNOWN' && !isFenced) {
      // Only the group can tell where to go on. It does so when the transaction has ended.
      this.#parts.member().rejoin(known.message);
    } else if (known?.retriable && known.code !== 'UNKNOWN_TOPIC_OR_PARTITION') {
      logger.warn(
        { err: error, group },
        'a transaction of the pipeline is aborted; its records are not lost',
      );
    } else {
      this.#isOver = true;
      this.#parts.onFailed(isFenced ? known!.cause : error);
    }
  }
}

function unlessRebalancing(error: unknown): never {
  if (!VarveError.is(error) || !rebalancing.has(error.code)) throw error;
  throw new VarveError('TRANSACTION_ABORTED', error.message, { cause: error, retriable: true });
}
