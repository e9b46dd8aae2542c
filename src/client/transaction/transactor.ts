import { producerId } from '../../base/model/ids.ts';
import { transactionMethods } from '../../base/rpc/api/services.ts';
import type { OffsetCommit } from '../../base/rpc/generated/varve/v1/group.ts';
import type { ProducerEpoch } from '../../base/rpc/generated/varve/v1/transaction.ts';
import type { Serialization } from '../api/serialization.ts';
import type { TransactionalProducerOptions } from '../api/transaction.ts';
import type { ClientEnv } from '../client-env.ts';
import {
  type Coordinator,
  CoordinatorCalls,
  groupCoordinator,
  transactionCoordinator,
} from '../cluster/coordinator-calls.ts';
import { partsOf } from '../cluster/leader-calls.ts';
import { argumentError, closedError, errorOfMessage, VarveError } from '../errors.ts';
import type { MemberClaim } from '../group/group-session.ts';
import { onlyKnown, transactionalIdOf, wholeNumber } from '../options.ts';
import { Outbox, type ProducerDeps } from '../producer/outbox.ts';
import {
  type ProducerSettings,
  producerOptionNames,
  producerSettings,
} from '../producer/producer-options.ts';
import { Writes } from './writes.ts';

/**
 * After this idle time the id may have expired. Asking first saves the next transaction from an
 * abort.
 */
const IDLE_MS = 60_000;

/**
 * What a broker says when the coordinator has ended the epoch of a write, or the partition has lost
 * track of it.
 */
const overtaken: ReadonlySet<string> = new Set([
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'INVALID_TXN_STATE',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'PRODUCER_FENCED',
  'TRANSACTION_ABORTABLE',
  'UNKNOWN_PRODUCER_ID',
]);

/**
 * Owns a transactional id, and speaks Kafka's second protocol (KIP-890) for it. The caller runs one
 * transaction at a time: `begin`, some writes, and then `commit` or `abort`. Every epoch comes from
 * the coordinator.
 */
export class Transactor {
  readonly id: string;
  readonly settings: ProducerSettings;
  readonly outbox: Outbox;
  readonly timeoutMs: number;
  readonly #env: ClientEnv;
  readonly #calls: CoordinatorCalls;
  readonly #coordinator: Coordinator;
  readonly #closed = new AbortController();
  /** The coordinator of the group whose offsets were committed last. */
  #group: { readonly id: string; readonly coordinator: Coordinator } | undefined;
  #epoch: ProducerEpoch | undefined;
  /**
   * When the coordinator gave `#epoch`; in the far past if a transaction may have used it since.
   */
  #freshMs = Number.NEGATIVE_INFINITY;
  #fenced: VarveError | undefined;
  #writes: Writes | undefined;

  constructor(
    options: TransactionalProducerOptions<Serialization, Serialization>,
    env: ClientEnv,
    deps: Omit<ProducerDeps, 'onClosed'>,
  ) {
    const names = { ...producerOptionNames, transactionalId: true, transactionTimeoutMs: true };
    onlyKnown('a producer', options, names);
    const { transactionalId, transactionTimeoutMs = 60_000, ...plain } = options;
    this.id = transactionalIdOf(transactionalId);
    this.timeoutMs = wholeNumber('transactionTimeoutMs', transactionTimeoutMs, {
      min: 1,
      max: 2 ** 31 - 1,
    });
    if ((plain.acks ?? 'all') !== 'all' || !(plain.idempotent ?? true))
      throw argumentError("transactions need `acks: 'all'` and `idempotent: true`; leave both out");
    this.settings = { ...producerSettings(plain, deps.limits), transactionalId };
    this.#env = env;
    this.#calls = new CoordinatorCalls(this.settings.deliveryTimeoutMs, env, deps.channels);
    this.#coordinator = transactionCoordinator(this.id);
    this.outbox = new Outbox(plain, this.settings, env, deps);
  }

  /**
   * Makes sure of an unused epoch. That takes over the id, or settles a transaction whose end is
   * not known.
   */
  async prepare(): Promise<void> {
    if (this.#fenced !== undefined) throw this.#fenced;
    if (this.#env.clock.monotonicMs() - this.#freshMs < IDLE_MS) return;
    const request = { transactionalId: this.id, timeoutMs: this.timeoutMs, previous: this.#epoch };
    const { signal } = this.#closed;
    try {
      this.#took(
        await this.#calls.ask(this.#coordinator, transactionMethods.initTransactions, request, {
          signal,
        }),
      );
    } catch (error) {
      throw this.#noted(error) ?? error;
    }
  }

  async begin(): Promise<Writes> {
    await this.prepare();
    this.#closed.signal.throwIfAborted();
    const { producerId: id, producerEpoch: epoch } = this.#epoch!;
    this.outbox.beginTransaction({ id: producerId(id), epoch, isTransactional: true });
    this.#writes = new Writes(this.outbox, (error) => this.#explained(error));
    return this.#writes;
  }

  /** Stores offsets of a group in the open transaction. The caller adds this to its writes. */
  async storeOffsets(
    groupId: string,
    all: readonly OffsetCommit[],
    member: MemberClaim,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#group?.id !== groupId)
      this.#group = { id: groupId, coordinator: groupCoordinator(groupId) };
    const { coordinator } = this.#group;
    const request = { transactionalId: this.id, producer: this.#epoch, groupId, ...member };
    for (const offsets of partsOf(all)) {
      await this.#calls.ask(
        coordinator,
        transactionMethods.commitTransactionOffsets,
        { ...request, offsets },
        {
          signal,
          check(response) {
            const { error, topic, partition } = response.offsets.find((each) => each.error) ?? {};
            if (error === undefined) return;
            const refusal = errorOfMessage(error, `the offset of ${topic}-${partition}`);
            // Waiting would not make the topic appear.
            if (refusal.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw refusal;
            throw new VarveError(refusal.code, refusal.message);
          },
        },
      );
    }
  }

  /**
   * Waits for the writes, and commits them. Of its errors only OUTCOME_UNKNOWN leaves open whether
   * they count.
   */
  async commit(writes: Writes): Promise<void> {
    await writes.finish();
    if (writes.failure !== undefined) throw await this.abort(writes, writes.failure.error);
    // The coordinator knows no transaction that has stored nothing.
    if (writes.isEmpty) return;
    let isUnsure = false;
    try {
      await this.#end(true, this.settings.deliveryTimeoutMs, () => {
        isUnsure = true;
      });
    } catch (error) {
      if (!VarveError.is(error)) throw error;
      // The coordinator has stored an abort, so no earlier attempt has committed.
      if (error.code === 'TRANSACTION_ABORTABLE')
        throw await this.abort(writes, this.#explained(error));
      const known = this.#noted(error) ?? error;
      if (!isUnsure && !error.retriable) throw this.#fenced ?? this.#explained(error);
      throw new VarveError(
        'OUTCOME_UNKNOWN',
        `the transaction of ${JSON.stringify(this.id)} may or may not be committed, as a whole: doing it again may do it twice (${known.message})`,
        { cause: known },
      );
    }
  }

  /**
   * Never rejects: without a response, the next `begin` or the timeout aborts the transaction.
   * Returns the error for the application. That is `reason`, unless the abort shows that a write
   * has failed because the producer is fenced.
   */
  async abort(writes: Writes, reason: unknown): Promise<unknown> {
    writes.fail(reason);
    await writes.finish();
    // Even if no write has succeeded, one may still arrive. The new epoch keeps it out.
    if (!writes.isEmpty)
      await this.#end(false, this.settings.requestTimeoutMs).catch((error: unknown) =>
        this.#noted(error),
      );
    const isOvertaken = VarveError.is(reason) && reason.code === 'TRANSACTION_ABORTED';
    return isOvertaken ? (this.#fenced ?? reason) : reason;
  }

  /** Ends all calls at once. The coordinator aborts what is open at its timeout. */
  async close(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort(closedError('producer'));
    this.#writes?.fail(this.#closed.signal.reason);
    await this.outbox.close();
  }

  async #end(commit: boolean, timeoutMs: number, onUnsure = (): void => {}): Promise<void> {
    this.#freshMs = Number.NEGATIVE_INFINITY;
    const request = { transactionalId: this.id, producer: this.#epoch, commit };
    const options = { timeoutMs, onUnsure, signal: this.#closed.signal };
    this.#took(
      await this.#calls.ask(this.#coordinator, transactionMethods.endTransaction, request, options),
    );
  }

  #took({ producer }: { readonly producer?: ProducerEpoch | undefined }): void {
    this.#epoch = producer;
    this.#freshMs = this.#env.clock.monotonicMs();
  }

  /** Takes in an error of the coordinator. Returns the final error if the producer is fenced. */
  #noted(error: unknown): VarveError | undefined {
    if (VarveError.is(error) && error.code === 'PRODUCER_FENCED') {
      const text = `another producer has taken over the transactional id ${JSON.stringify(this.id)}, and this one can write no more; give each running process its own id`;
      this.#fenced ??= new VarveError(error.code, text, { cause: error });
    }
    return this.#fenced;
  }

  /**
   * A partition cannot tell a timeout from a new owner. The abort that follows asks the
   * coordinator.
   */
  #explained(error: unknown): unknown {
    if (!VarveError.is(error) || !overtaken.has(error.code)) return error;
    const why =
      error.code === 'INVALID_PRODUCER_EPOCH'
        ? `it was open for longer than ${this.timeoutMs} ms (transactionTimeoutMs), or an operator or a newer producer has ended it`
        : error.message;
    const text = `the transaction of ${JSON.stringify(this.id)} is aborted: ${why}`;
    return new VarveError('TRANSACTION_ABORTED', text, { cause: error, retriable: true });
  }
}
