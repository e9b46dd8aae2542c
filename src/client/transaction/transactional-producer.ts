import { orAbort } from '../../base/env/abortable.ts';
import { type AsyncScope, currentScopes, runInScope } from '../../base/env/async-scopes.ts';
import type { Timer } from '../../base/env/ports.ts';
import type { OffsetCommit } from '../../base/rpc/generated/varve/v1/group.ts';
import type { SendOptions } from '../api/producer.ts';
import type { InputOf, Serialization } from '../api/serialization.ts';
import type * as api from '../api/transaction.ts';
import type { NextOffset, Transaction, TransactionalProducerOptions } from '../api/transaction.ts';
import type { ClientEnv } from '../client-env.ts';
import { Closing } from '../closing.ts';
import { Deadline } from '../deadline.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import { handled } from '../is-promise.ts';
import { KeyedMutex } from '../keys/keyed-mutex.ts';
import { closeWith, partitionIndex, signalOf, text, topicName, wholeNumber } from '../options.ts';
import type { ProducerDeps } from '../producer/outbox.ts';
import { TransactionCall } from './transaction-call.ts';
import { Transactor } from './transactor.ts';
import type { Writes } from './writes.ts';

/** Marks code that runs inside a `transaction()` callback. */
class TransactionScope implements AsyncScope {
  readonly producer: object;
  isOver = false;

  constructor(producer: object) {
    this.producer = producer;
  }

  committingCall(): unknown {
    return this.isOver ? undefined : this;
  }
}

/** Whether the current code runs within the function of a transaction of this producer. */
export const isInTransactionOf = (producer: object): boolean =>
  currentScopes().some(
    (each) => each instanceof TransactionScope && each.producer === producer && !each.isOver,
  );

/**
 * Added to the client's timeout, so that the coordinator times out first and records that in its
 * log and metrics.
 */
const GRACE_MS = 1_000;

const NO_MEMBER = { memberId: '', memberEpoch: -1 };

/** Runs `transaction()` callbacks one at a time, and commits or aborts the writes of each. */
export class TransactionalProducer<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> implements api.TransactionalProducer<K, V>
{
  readonly #env: ClientEnv;
  readonly #deps: ProducerDeps;
  readonly #transactor: Transactor;
  /** Aborts when `close` no longer waits for the application. */
  readonly #abandoned = new AbortController();
  readonly #mutex = new KeyedMutex();
  readonly #unfinished = new Set<Promise<unknown>>();
  readonly #closing = new Closing();
  /** Starts the timeout of the function that is running. */
  #beginTimeout: () => void = () => {};

  constructor(options: TransactionalProducerOptions<K, V>, env: ClientEnv, deps: ProducerDeps) {
    this.#env = env;
    this.#deps = deps;
    this.#transactor = new Transactor(options, env, deps);
  }

  async transaction<T>(
    work: (tx: Transaction<InputOf<K>, InputOf<V>>) => T,
    options?: SendOptions,
  ): Promise<Awaited<T>> {
    if (typeof work !== 'function')
      throw argumentError('call `transaction(async (tx) => { … })`, with a function');
    if (this.#closing.hasBegun) throw closedError('producer');
    if (isInTransactionOf(this))
      throw argumentError(
        'transactions of one producer cannot be nested; pass on `tx`, or use a second producer',
      );
    const signal = signalOf('`transaction`', options);
    signal?.throwIfAborted();
    const call = new TransactionCall(signal);
    const running = this.#exclusively(call, () => this.#run(work, call));
    const forget = (): void => void this.#unfinished.delete(running);
    this.#unfinished.add(running);
    void running.then(forget, forget);
    return await call.outcomeOf(running);
  }

  // These three are not in the public type. They tell a JavaScript program what to do.
  send(): Promise<never> {
    return Promise.reject(outside('send'));
  }

  sendBatch(): Promise<never> {
    return Promise.reject(outside('sendBatch'));
  }

  schedule(): Promise<never> {
    return Promise.reject(noSchedules());
  }

  close(options?: SendOptions): Promise<void> {
    if (isInTransactionOf(this)) this.#abandoned.abort(closedError('producer'));
    this.#beginTimeout();
    return closeWith(options, (given) => this.#closing.run(given, (signal) => this.#close(signal)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /**
   * Waits for earlier transactions. The deadline breaks the deadlock if the running transaction
   * awaits this one.
   */
  async #exclusively<T>(call: TransactionCall, run: () => Promise<T>): Promise<T> {
    const subject = 'the wait for the earlier transactions of this producer (deliveryTimeoutMs)';
    const { deliveryTimeoutMs } = this.#transactor.settings;
    const deadline = new Deadline(
      subject,
      deliveryTimeoutMs,
      this.#env.timers,
      this.#abandoned.signal,
    );
    call.wait = deadline;
    const begin = (): Promise<T> => {
      deadline.dispose();
      return run();
    };
    return await this.#mutex.run([''], deadline, begin).finally(() => deadline.dispose());
  }

  async #run<T>(
    work: (tx: Transaction<InputOf<K>, InputOf<V>>) => T,
    call: TransactionCall,
  ): Promise<Awaited<T>> {
    const writes = await this.#transactor.begin();
    call.writes = writes;
    const scope = new TransactionScope(this);
    const tx = this.#transactionOf(writes);
    let result: Awaited<T>;
    try {
      call.signal?.throwIfAborted();
      result = await this.#inTime(() => runInScope(scope, () => work(tx)), call.signal);
    } catch (error) {
      scope.isOver = true;
      throw await this.#transactor.abort(writes, error);
    }
    scope.isOver = true;
    await this.#transactor.commit(writes);
    return result;
  }

  /**
   * Rejects if the callback outlasts the transaction timeout, so that it cannot block the producer.
   * By then the coordinator has aborted the transaction.
   */
  async #inTime<T>(work: () => T, signal: AbortSignal | undefined): Promise<Awaited<T>> {
    const { id, timeoutMs } = this.#transactor;
    const late = Promise.withResolvers<never>();
    let timer: Timer | undefined;
    this.#beginTimeout = () => {
      timer ??= this.#env.timers.after(timeoutMs + GRACE_MS, () => {
        const text = `the transaction of ${JSON.stringify(id)} is aborted: its function has not returned within ${timeoutMs} ms (transactionTimeoutMs)`;
        late.reject(new VarveError('TRANSACTION_ABORTED', text, { retriable: true }));
      });
    };
    if (this.#closing.hasBegun) this.#beginTimeout();
    try {
      const ended = orAbort(Promise.race([work(), late.promise]), signal);
      return await orAbort(ended, this.#abandoned.signal);
    } finally {
      timer?.cancel();
      this.#beginTimeout = () => {};
    }
  }

  #transactionOf(writes: Writes): Transaction<InputOf<K>, InputOf<V>> {
    const transactor = this.#transactor;
    const { outbox } = transactor;
    const add = <T>(write: () => Promise<T>): Promise<T> => {
      if (writes.isOver) return this.#refuseLate(writes);
      this.#beginTimeout();
      return writes.add(write);
    };
    let lastOffsets = Promise.resolve();
    const tx: Transaction<InputOf<K>, InputOf<V>> = {
      send: (record, options) =>
        add(() => outbox.send(requireUnscheduled(record), signalOf('`send`', options))),
      sendBatch: (records, options) =>
        isNone(records)
          ? Promise.resolve([])
          : add(() =>
              outbox.sendBatch(
                listOf(records).map(requireUnscheduled),
                signalOf('`sendBatch`', options),
              ),
            ),
      commitOffsets: (group, offsets) =>
        isNone(offsets)
          ? Promise.resolve()
          : add(() => {
              const commits = listOf(offsets).map(commitOf);
              const { signal } = writes;
              text('the id of a group', group);
              // One at a time, so that the later of two offsets of a partition wins.
              lastOffsets = lastOffsets.then(() =>
                transactor.storeOffsets(group, commits, NO_MEMBER, signal),
              );
              return lastOffsets;
            }),
    };
    return Object.assign(tx, { schedule: () => add(() => Promise.reject(noSchedules())) });
  }

  /**
   * Rejects a write after the transaction has ended. If that has committed without it, the rejection
   * is the only sign of the loss, so it is not marked as handled.
   */
  #refuseLate({ failure }: Writes): Promise<never> {
    if (failure !== undefined) return handled(Promise.reject(failure.error));
    const text = 'the transaction is over; its function must await all work that uses `tx`';
    return Promise.reject(new VarveError('INVALID_TXN_STATE', text));
  }

  async #close(signal: AbortSignal): Promise<void> {
    // Only an abort rejects this.
    await orAbort(Promise.allSettled(this.#unfinished), signal).catch(() => {});
    this.#abandoned.abort(closedError('producer'));
    this.#deps.onClosed();
    await this.#transactor.close();
  }
}

const isNone = (list: readonly unknown[]): boolean => Array.isArray(list) && list.length === 0;

function listOf<T>(list: readonly T[]): readonly T[] {
  if (Array.isArray(list)) return list;
  throw argumentError('`sendBatch` and `commitOffsets` take an array');
}

function commitOf({ topic, partition, nextOffset }: NextOffset): OffsetCommit {
  return {
    topic: topicName(topic),
    partition: partitionIndex(partition, topic),
    offset: wholeNumber('`nextOffset`, the offset after the last processed record,', nextOffset, {
      min: 0,
    }),
    metadata: '',
  };
}

/** Throws on options that a transaction lacks. A mere warning would commit the record without them. */
export function requireUnscheduled<R extends object>(record: R): R {
  const { delayMs, at, cron, everyMs, deduplicationId } = Object(record);
  if (deduplicationId !== undefined)
    throw argumentError(
      'a record with a `deduplicationId` cannot be part of a transaction; use a producer without a `transactionalId`',
    );
  if ([delayMs, at, cron, everyMs].every((each) => each === undefined)) return record;
  throw noSchedules();
}

const outside = (call: string): VarveError =>
  argumentError(
    `a producer with a \`transactionalId\` writes only in transactions; call \`producer.transaction((tx) => tx.${call}(…))\``,
  );

const noSchedules = (): VarveError =>
  argumentError(
    'a scheduled record cannot be part of a transaction; use `schedule` of a producer without a `transactionalId`',
  );
