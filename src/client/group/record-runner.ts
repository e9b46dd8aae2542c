import { type AsyncScope, runInScope } from '../../env/async-scopes.ts';
import { partitionName } from '../../model/ids.ts';
import type { Handler, HandlerContext, RunOptions } from '../api/group.ts';
import type { AnyRecord } from '../client-env.ts';
import type { BatchSource } from '../consumer/consumer-pullers.ts';
import type { EventLoopYielder } from '../consumer/event-loop-yielder.ts';
import type { Puller } from '../consumer/pull-iterator.ts';
import { oneOf, wholeNumber } from '../options.ts';
import type { GroupDriver, View } from './group-driver.ts';
import type { HeldPartition, Work } from './held-partition.ts';
import { KeyedQueue } from './keyed-queue.ts';

/** Checks the options and fills in what is not given. */
export const runSettings = ({
  concurrency = 16,
  order = 'key',
}: RunOptions): Required<RunOptions> => ({
  concurrency: wholeNumber('concurrency', concurrency, { min: 1 }),
  order: oneOf('order', order, ['key', 'partition', 'none']),
});

/** Queued records per running handler. */
const QUEUE_FACTOR = 8;

/** A record on its way through `run`. */
class Job<R extends AnyRecord> implements Work, AsyncScope {
  readonly record: R;
  readonly held: HeldPartition;
  readonly offsets: readonly number[];
  readonly orderKey: string | undefined;
  readonly #round: number;
  isOver = false;
  #controller: AbortController | undefined;

  constructor(record: R, held: HeldPartition, orderKey: string | undefined) {
    this.record = record;
    this.held = held;
    this.offsets = [record.offset];
    this.orderKey = orderKey;
    this.#round = held.round;
  }

  get isRecalled(): boolean {
    return this.#round !== this.held.round;
  }

  /** Made on demand: it costs more than all else in a job, and most handlers use none. */
  get controller(): AbortController {
    this.#controller ??= new AbortController();
    return this.#controller;
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted === true;
  }

  /** Whether the handler has only obeyed its signal. Node's own functions wrap the reason. */
  isAbort(error: unknown): boolean {
    const signal = this.#controller?.signal;
    if (signal?.aborted !== true) return false;
    return error === signal.reason || Object(error).cause === signal.reason;
  }
}

class JobContext implements HandlerContext {
  readonly #job: Job<AnyRecord>;

  constructor(job: Job<AnyRecord>) {
    this.#job = job;
  }

  get signal(): AbortSignal {
    return this.#job.controller.signal;
  }
}

/** `run`: works on many records of a member at a time, in the order that was asked for. */
export class RecordRunner<R extends AnyRecord> implements View {
  readonly kind = 'concurrent';
  readonly #concurrency: number;
  readonly #order: 'key' | 'partition' | 'none';
  readonly #handler: Handler<R>;
  readonly #driver: GroupDriver;
  readonly #yielder: EventLoopYielder;
  readonly #queue = new KeyedQueue<Job<R>>();
  readonly #running = new Set<Job<R>>();
  /** Ends the wait of `run`. */
  #wake: (() => void) | undefined;
  /** Resolves when nothing more is to be read. */
  readonly #over = Promise.withResolvers<void>();
  #isEnded = false;
  #isPausing = false;
  #recalls = 0;
  #failure: { readonly error: unknown } | undefined;

  constructor(
    options: RunOptions,
    handler: Handler<R>,
    driver: GroupDriver,
    yielder: EventLoopYielder,
  ) {
    const { concurrency, order } = runSettings(options);
    this.#concurrency = concurrency;
    this.#order = order;
    this.#handler = handler;
    this.#driver = driver;
    this.#yielder = yielder;
  }

  async run(pullerOf: (source: BatchSource) => Puller<R>): Promise<void> {
    const records = pullerOf(this.#driver.open(this));
    try {
      // Reading may hang in a schema or in `onUnreadable`.
      await Promise.race([this.#read(records), this.#over.promise]);
    } catch (error) {
      this.#failure ??= { error };
    }
    await this.#until(() => this.#running.size === 0 || this.#driver.state.hasStoppedWaiting);
    this.#isEnded = true;
    try {
      if (this.#failure === undefined) this.#driver.throwIfFailed();
    } catch (error) {
      this.#failure = { error };
    }
    records.end(this.#failure);
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  onChange(): void {
    const { recalls } = this.#driver.state;
    // Recalled records would keep those of other partitions out of the queue.
    if (recalls !== this.#recalls) this.#queue.removeWaiting(({ isRecalled }) => isRecalled);
    this.#recalls = recalls;
    if (this.#isOver) this.#over.resolve();
    this.#wake?.();
  }

  onClosedBy(scopes: readonly AsyncScope[]): void {
    for (const job of this.#running) if (scopes.includes(job)) this.#driver.state.abandon(job);
  }

  onAbort(reason: unknown, which: 'all' | 'lost'): void {
    for (const job of this.#running) {
      if (which === 'all' || job.held.isLost) job.controller.abort(reason);
    }
  }

  get #isOver(): boolean {
    return this.#isEnded || this.#failure !== undefined || this.#driver.isInterrupted;
  }

  async #read(records: Puller<R>): Promise<void> {
    const { state } = this.#driver;
    const hasCapacity = (): boolean => this.#queue.size < this.#concurrency * QUEUE_FACTOR;
    while (!this.#isOver) {
      const wait = hasCapacity()
        ? this.#yielder.pause()
        : this.#until(() => hasCapacity() || this.#isOver);
      if (wait !== undefined) {
        await wait;
        continue;
      }
      try {
        const pulled = records.pull();
        const record = pulled instanceof Promise ? await pulled : pulled;
        if (record !== undefined) this.#add(record);
        else if (!this.#isOver) await records.wait();
      } catch (error) {
        // An application that seeks past the place of the error must have had all records before
        // it.
        const { recalls } = state;
        await this.#until(() => this.#queue.size === 0 || this.#isOver);
        if (this.#isOver) return;
        if (state.recalls === recalls) throw error;
        // Some records were recalled. The error comes again after them.
        state.recall();
        this.#driver.update();
      }
    }
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      await new Promise<void>((resolve) => {
        const before = this.#wake;
        this.#wake = () => {
          this.#wake = undefined;
          before?.();
          resolve();
        };
      });
    }
  }

  #add(record: R): void {
    const held = this.#driver.state.held.get(record.topic, record.partition);
    // While a schema has checked the record, the member may have taken it back.
    if (held?.isWaiting(record.offset) !== true) return;
    this.#queue.add(new Job(record, held, this.#orderKeyOf(record)));
    this.#startJobs();
  }

  #orderKeyOf(record: R): string | undefined {
    if (this.#order === 'partition') return partitionName(record);
    const { key } = record;
    if (this.#order === 'none' || key === null) return undefined;
    const text =
      key instanceof Uint8Array ? Buffer.from(key).toString('latin1') : JSON.stringify(key);
    return `${partitionName(record)}/${text}`;
  }

  #startJobs(): void {
    while (this.#queue.hasReady && this.#running.size < this.#concurrency && !this.#isPausing) {
      if (this.#isOver) return;
      const turn = this.#yielder.pause();
      if (turn !== undefined) {
        this.#isPausing = true;
        void turn.then(() => this.#goOn());
        return;
      }
      const job = this.#queue.take()!;
      if (!job.isRecalled && this.#driver.state.beginWork(job)) void this.#work(job);
      else this.#done(job);
    }
  }

  #goOn(): void {
    this.#isPausing = false;
    this.#driver.checkSession();
    this.#startJobs();
  }

  #done(job: Job<R>): void {
    this.#queue.done(job);
    this.#wake?.();
  }

  /** Never rejects. */
  async #work(job: Job<R>): Promise<void> {
    this.#running.add(job);
    let isFinished = false;
    try {
      await runInScope(job, () => this.#handler(job.record, new JobContext(job)));
      // A handler may obey its signal by returning.
      isFinished = !job.isAborted;
    } catch (error) {
      if (!job.isAbort(error)) this.#failure ??= { error: withRecord(error, job.record) };
    }
    job.isOver = true;
    this.#running.delete(job);
    this.#driver.state.endWork(job, isFinished);
    this.#done(job);
    // The member may wait for this work to give up the partition.
    if (!isFinished || job.held.isPaused) this.#driver.update();
    this.#startJobs();
  }
}

/**
 * Errors to which `withRecord` has added `record`. An application may throw the same object again.
 */
const marked = new WeakSet<object>();

/**
 * Adds `record` to an error, unless the application uses that name itself. Loggers do not print it:
 * it holds the value.
 */
function withRecord(error: unknown, record: AnyRecord): unknown {
  if (typeof error !== 'object' || error === null) return error;
  if (Reflect.get(error, 'record') !== undefined && !marked.has(error)) return error;
  marked.add(error);
  const property = { value: record, enumerable: false, configurable: true, writable: true };
  Reflect.defineProperty(error, 'record', property);
  return error;
}
