import { isDeepStrictEqual } from 'node:util';
import type { ErrorResult, HandlerContext } from '../api/group.ts';
import type { Pipeline, PipelineHandler, PipelineOutput } from '../api/pipeline.ts';
import type { AnyRecord, ClientEnv } from '../client-env.ts';
import { DecodeRetries } from '../consumer/decode-retries.ts';
import { RecordDecoder } from '../consumer/record-decoder.ts';
import { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import { GroupDriver } from '../group/group-driver.ts';
import { groupSettings } from '../group/group-options.ts';
import type { GroupDeps } from '../group/group-start.ts';
import type { HeldPartition } from '../group/held-partition.ts';
import { CallContext } from '../group/run/handler-call.ts';
import { itemOf, readAgain } from '../group/run/item-reader.ts';
import type { RunItem } from '../group/run/partition-items.ts';
import { RecordRunner } from '../group/run/record-runner.ts';
import { type RunSettings, runSettings } from '../group/run/run-options.ts';
import { isPromise } from '../is-promise.ts';
import { sendOf } from '../opentelemetry.ts';
import { closeWith, isHandler } from '../options.ts';
import type { EncodedRecord, Outbox } from '../producer/outbox.ts';
import type { ProducerLimits } from '../producer/producer-options.ts';
import type { AnyOutgoing } from '../producer/record-encoder.ts';
import { isDue, PipelineCommitter } from './pipeline-committer.ts';
import {
  type AnyPipelineOptions,
  type Field,
  sameFormatFields,
  splitOptions,
} from './pipeline-options.ts';
import { PipelineResults } from './pipeline-results.ts';
import { ResultSizes } from './result-sizes.ts';
import { requireUnscheduled } from './transactional-producer.ts';
import { Transactor } from './transactor.ts';

const isOutgoing = (given: unknown): boolean =>
  'topic' in Object(given) && 'value' in Object(given);

type AnyHandler = PipelineHandler<AnyRecord, unknown, unknown>;

/**
 * A member of a group whose handlers only collect results. So no handler, however slow, keeps a
 * transaction open.
 */
export class RunningPipeline {
  /** What the application gets. */
  readonly handle: Pipeline;
  readonly #handler: AnyHandler;
  readonly #env: ClientEnv;
  readonly #deps: GroupDeps;
  readonly #transactor: Transactor;
  readonly #results = new PipelineResults();
  readonly #sizes: ResultSizes;
  readonly #decoder: RecordDecoder<unknown, unknown>;
  readonly #sameFormat: readonly Field[];
  readonly #committer: PipelineCommitter;
  readonly #driver: GroupDriver;
  #failure: { readonly error: unknown } | undefined;

  constructor(
    options: AnyPipelineOptions,
    handler: AnyHandler,
    env: ClientEnv,
    deps: GroupDeps & { readonly limits: ProducerLimits },
  ) {
    const { member, run, producer } = splitOptions(options, deps, env.random);
    if (!isHandler(handler))
      throw argumentError(
        'call `pipeline(options, (record, out) => …)`, with a function as the handler',
      );
    // All options are checked before anything begins.
    const [settings, order] = [groupSettings(member, deps), runSettings(run)];
    const decoder = new RecordDecoder<unknown, unknown>(
      member,
      settings.fetching.maxDecompressedBytes,
      new DecodeRetries(member, env, deps.logger),
    );
    this.#decoder = decoder;
    this.#sameFormat = sameFormatFields(options);
    this.#handler = handler;
    this.#env = env;
    this.#deps = deps;
    this.#transactor = new Transactor(producer, env, deps);
    this.#sizes = new ResultSizes(deps.metadata, this.#transactor.settings);
    this.#committer = new PipelineCommitter({
      group: member.group,
      transactor: this.#transactor,
      results: this.#results,
      yielder: deps.yielder,
      logger: deps.logger,
      clock: env.clock,
      explainRefusal: (error) => {
        throw options.transactionalId === undefined
          ? forEveryStart(error, producer.transactionalId)
          : error;
      },
      member: () => this.#driver,
      onDone: () => runner.review(),
      onFailed: (error) => {
        this.#failure = { error };
        this.#driver.stop();
      },
    });
    this.#driver = new GroupDriver(
      settings,
      member,
      env,
      { ...deps, onClosed: () => {} },
      this.#committer,
    );
    const { onError } = options;
    const running: RunSettings = {
      ...order,
      onError:
        onError &&
        ((error, record, { attempt }) =>
          this.#ask(record, (send) => onError(error, record, { attempt, send }))),
    };
    const runner = new RecordRunner(running, (record, context) => this.#handle(record, context), {
      env,
      driver: this.#driver,
      decoder,
      yielder: deps.yielder,
      logger: deps.logger,
      mayStart: (item) => this.#hasSpaceFor(item),
    });
    const done = this.#end(runner.run());
    this.handle = Object.assign(done, {
      done,
      stop: () => this.#driver.stop(),
      close: (closing?: { readonly signal?: AbortSignal }) => this.close(closing),
      [Symbol.asyncDispose]: () => this.close(),
    });
  }

  close(options?: { readonly signal?: AbortSignal }): Promise<void> {
    return closeWith(options, (signal) => this.#close(signal));
  }

  async #close(signal: AbortSignal | undefined): Promise<void> {
    try {
      await this.#driver.close(signal);
    } finally {
      await this.#transactor.close();
      this.#deps.onClosed();
    }
  }

  /** The records before a failed one are committed, too. */
  async #end(running: Promise<void>): Promise<void> {
    const outcomes = [
      ...(await Promise.allSettled([running])),
      ...(await Promise.allSettled([this.close()])),
    ];
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    const failure = this.#failure ?? this.#committer.unstored;
    if (failure !== undefined) throw failure.error;
  }

  async #handle(record: AnyRecord, context: HandlerContext): Promise<void> {
    const held = this.#driver.state.held.get(record.topic, record.partition)!;
    const out = new Output(context, this.#transactor.outbox, this.#env);
    const result: unknown = await out.collect(() => this.#handler(record, out));
    if (out.records.length === 0 && [result].flat().some(isOutgoing))
      throw argumentError('the handler has returned a record; send it with `out.send(record)`');
    const records = out.records.some(isPromise)
      ? await this.#serialized(out)
      : (out.records as EncodedRecord[]);
    if (!records.every(this.#sizes.surelyFits)) await this.#sizes.check(records, out.signal);
    // After a timeout `onError` may skip the record, and then nothing of it must be written.
    if (!CallContext.isAborted(context)) this.#keep(held, record, records);
  }

  /** Calls `onError`. What it sends for a skipped record becomes the result of that record. */
  async #ask(
    record: AnyRecord,
    onError: (send: Output['send']) => ErrorResult,
  ): Promise<string | undefined> {
    // Undefined if the handler has closed the pipeline.
    const held = this.#driver.state.held.get(record.topic, record.partition);
    const out = new Output(new AbortController(), this.#transactor.outbox, this.#env);
    const passedOn: Field[][] = [];
    const send: Output['send'] = (given) => {
      out.send(given);
      passedOn.push(this.#sameFormat.filter((field) => given[field] === record[field]));
    };
    const choice = await out.collect(() => onError(send));
    if (choice !== 'skip' || held === undefined) return choice;
    const results = await this.#asRead(record, await this.#serialized(out), passedOn);
    await this.#sizes.check(results, out.signal);
    this.#keep(held, record, results);
    return choice;
  }

  /**
   * A key or value that is set aside unchanged keeps its bytes, as reading may have dropped a part.
   *
   * @param passedOn for each result, the fields that it has taken from the record
   */
  async #asRead(
    record: AnyRecord,
    results: EncodedRecord[],
    passedOn: readonly Field[][],
  ): Promise<EncodedRecord[]> {
    if (passedOn.flat().length === 0) return results;
    const item = itemOf(record);
    const read = await readAgain(item, this.#decoder);
    return results.map((result, at) => {
      const own = { ...result.record };
      for (const field of passedOn[at]!) {
        const bytes = item.source![field];
        // A view would keep its whole response in memory.
        if (isDeepStrictEqual(record[field], read[field]))
          own[field] = bytes && new Uint8Array(bytes);
      }
      return { ...result, record: own };
    });
  }

  #keep(held: HeldPartition, { offset }: AnyRecord, results: readonly EncodedRecord[]): void {
    this.#results.set(held, offset, results);
    // One half is committed while the other one fills.
    if (this.#results.bytes >= this.#transactor.settings.bufferBytes / 2)
      void this.#driver.commits.store();
  }

  /** A serializer that hangs would stop the commits of its partition for ever. */
  #serialized({ records, signal }: Output): Promise<EncodedRecord[]> {
    const { deliveryTimeoutMs } = this.#transactor.settings;
    const subject = "the serializer of a pipeline's output";
    const deadline = new Deadline(subject, deliveryTimeoutMs, this.#env.timers, signal);
    deadline.advice = 'the limit is `output.deliveryTimeoutMs`';
    return deadline.race(Promise.all(records)).finally(() => deadline.dispose());
  }

  /** A full buffer stops only the partitions that have more than their share of it. */
  #hasSpaceFor(item: RunItem): boolean {
    const { bufferBytes } = this.#transactor.settings;
    const { held, oldest } = item.partition;
    if (this.#results.bytes < bufferBytes) return true;
    if (this.#results.bytesOf(held) < bufferBytes / this.#driver.state.held.all.length) return true;
    // No commit can free the results behind the first unfinished record.
    return item === oldest && !isDue(held);
  }
}

/** The broker advises a grant for this one id, but each start draws another. */
function forEveryStart(error: unknown, id: string): unknown {
  if (!VarveError.is(error) || error.code !== 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED') return error;
  const prefix = `${id.slice(0, id.lastIndexOf('-'))}-*`;
  const advice = `--transactional-id '${prefix.replaceAll("'", "'\\''")}'`;
  return new VarveError(
    error.code,
    `${error.message}; as each start of the pipeline draws another id, end that command with ${advice} instead`,
    { cause: error },
  );
}

class Output implements PipelineOutput<unknown, unknown> {
  readonly records: (EncodedRecord | Promise<EncodedRecord>)[] = [];
  readonly #context: HandlerContext;
  readonly #outbox: Outbox;
  readonly #env: ClientEnv;
  #isOver = false;

  constructor(context: HandlerContext, outbox: Outbox, env: ClientEnv) {
    this.#context = context;
    this.#outbox = outbox;
    this.#env = env;
  }

  get signal(): AbortSignal {
    return this.#context.signal;
  }

  /** Takes records until `work` has ended. */
  async collect<T>(work: () => T): Promise<Awaited<T>> {
    try {
      return await work();
    } finally {
      this.#isOver = true;
    }
  }

  /** Bound, so that a handler may take `{ send }`. */
  readonly send = (record: AnyOutgoing): void => {
    if (this.#isOver) {
      const text = 'the handler of this record has ended; it must await all work that uses `out`';
      throw new VarveError('INVALID_TXN_STATE', text);
    }
    const { tracing } = this.#env;
    if (tracing === undefined) {
      this.#add(record);
      return;
    }
    let failure: { readonly error: unknown } | undefined;
    const add = async (): Promise<void> => {
      try {
        this.#add(record);
      } catch (error) {
        failure = { error };
        throw error;
      }
    };
    // The span reports the error, and the handler gets it at once.
    tracing.call(sendOf([record]), add).catch(() => {});
    if (failure !== undefined) throw failure.error;
  };

  #add(record: AnyOutgoing): void {
    this.records.push(this.#outbox.encode(requireUnscheduled(record)));
  }
}
