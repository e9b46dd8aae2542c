import { scopeRunner } from '../../../base/env/async-scopes.ts';
import type { Timer } from '../../../base/env/ports.ts';
import { partitionName } from '../../../base/model/ids.ts';
import { Slots } from '../../../base/model/slots.ts';
import { onceEvery } from '../../../base/telemetry/once-every.ts';
import type { Handler } from '../../api/group.ts';
import type { AnyRecord, ClientEnv } from '../../client-env.ts';
import { VarveError } from '../../errors.ts';
import type { ClientLogger } from '../../warnings.ts';
import { CallContext, type HandlerCall } from './handler-call.ts';
import type { RunItem } from './partition-items.ts';
import type { RunSettings } from './run-options.ts';

const SLOW_HANDLER_MS = 60_000;
/** The backoffs before it add up to about a minute. */
const ATTEMPTS_UNTIL_WARNING = 11;

/** What becomes of a record after a call. An unfinished one is read again. */
export type Outcome = 'finished' | 'retry' | 'unfinished';

export interface HandlerPoolDeps {
  readonly env: ClientEnv;
  readonly logger: ClientLogger;
  readonly group: string;
  readonly closeTimeoutMs: number;
  readAgain(item: RunItem): Promise<AnyRecord>;
  onEnded(call: HandlerCall, outcome: Outcome): void;
  /** An error that ends `run`. */
  onFailed(error: unknown): void;
}

/** The handlers that run, with their timeouts and errors. */
export class HandlerPool {
  readonly running: Slots<HandlerCall> = new Slots();
  readonly #settings: RunSettings;
  readonly #handler: Handler<AnyRecord>;
  readonly #deps: HandlerPoolDeps;
  readonly #inScope = scopeRunner();
  readonly #mayWarn: (key?: string) => boolean;

  constructor(settings: RunSettings, handler: Handler<AnyRecord>, deps: HandlerPoolDeps) {
    this.#settings = settings;
    this.#handler = handler;
    this.#deps = deps;
    this.#mayWarn = onceEvery(SLOW_HANDLER_MS, deps.env.clock);
  }

  get hasFreeSlot(): boolean {
    return this.running.size < this.#settings.concurrency;
  }

  /** Never rejects. */
  async run(call: HandlerCall): Promise<void> {
    call.slot = this.running.add(call);
    const stopTimer = this.#limitTime(call);
    let outcome: Outcome;
    try {
      const isUsed = call.attempt > 1 && call.item.source !== undefined;
      const record = isUsed ? await this.#deps.readAgain(call.item) : call.record;
      await this.#inScope(call, () => this.#handler(record, new CallContext(call)));
      // A handler may obey its signal by returning.
      if (call.isAborted) throw call.controller.signal.reason;
      stopTimer?.();
      outcome = 'finished';
    } catch (error) {
      stopTimer?.();
      const decided = this.#afterError(call, error);
      outcome = typeof decided === 'string' ? decided : await decided;
    }
    this.#end(call, outcome);
  }

  /** Warns of the longest call, once it has run for a minute. */
  tick(elapsedMs: number): void {
    const calls = [...this.running];
    for (const call of calls) call.ranMs += elapsedMs;
    const slow = calls.filter(({ ranMs }) => ranMs > SLOW_HANDLER_MS);
    if (slow.length === 0 || !this.#mayWarn()) return;
    const { record, ranMs } = slow.reduce((a, b) => (b.ranMs > a.ranMs ? b : a));
    this.#deps.logger.warn(
      { group: this.#deps.group, ...placeOfRecord(record), ranMs, slowHandlers: slow.length },
      'a handler has run for over a minute, and later records may wait for it; option `timeoutMs` sets a limit',
    );
  }

  #end(call: HandlerCall, outcome: Outcome): void {
    if (call.isOver) return;
    call.isOver = true;
    this.running.remove(call.slot);
    this.#deps.onEnded(call, outcome);
    // Last, as the queue gives back the size of the buffer, and a freed one has none.
    if (outcome === 'finished') call.item.memory?.release();
  }

  /** Without `onError` it decides at once, so that no other handler begins after the error. */
  #afterError(call: HandlerCall, thrown: unknown): Outcome | Promise<Outcome> {
    const { onError } = this.#settings;
    const isExpected = onError !== undefined || call.isAbort(thrown);
    if (call.isOver || (call.isGivenUp && isExpected)) return 'unfinished';
    const error = call.timeout === undefined ? thrown : call.timeout.error;
    return onError === undefined ? this.#fail(call, error) : this.#ask(onError, call, error);
  }

  async #ask(
    onError: NonNullable<RunSettings['onError']>,
    call: HandlerCall,
    error: unknown,
  ): Promise<Outcome> {
    const { item, attempt } = call;
    try {
      const record = await this.#deps.readAgain(item);
      if (call.isOver || call.isGivenUp) return 'unfinished';
      const choice = await this.#inScope(call, () => onError(error, record, { attempt }));
      if (choice !== 'retry' && choice !== 'skip')
        throw typeof choice === 'string' ? wrongChoice(choice, error) : error;
      call.held.cancelBegin(item.offset);
      // Meanwhile the partition may have gone to another member.
      if (call.isGivenUp) return 'unfinished';
      if (choice === 'skip') return 'finished';
      if (attempt >= ATTEMPTS_UNTIL_WARNING && this.#mayWarn('retry'))
        this.#deps.logger.warn(
          { err: error, group: this.#deps.group, ...placeOfRecord(record), attempt },
          'a record is retried again and again, and later records may wait for it',
        );
      return 'retry';
    } catch (thrown) {
      return this.#fail(call, thrown);
    }
  }

  #fail({ record }: HandlerCall, error: unknown): Outcome {
    this.#deps.onFailed(withRecord(error, record));
    return 'unfinished';
  }

  /** A handler keeps its key and slot after the timeout, or the key's next record would pass it. */
  #limitTime(call: HandlerCall): (() => void) | undefined {
    const { timeoutMs } = this.#settings;
    if (timeoutMs === undefined) return undefined;
    const { env, closeTimeoutMs } = this.#deps;
    const late = (more = ''): VarveError =>
      new VarveError(
        'REQUEST_TIMED_OUT',
        `the handler of offset ${call.item.offset} of ${partitionName(call.held)} has not finished within ${timeoutMs} ms (timeoutMs)${more}`,
      );
    const giveUp = (): void => {
      const more = `, nor ${closeTimeoutMs} ms later (closeTimeoutMs); pass its \`signal\` to what it awaits`;
      this.#end(call, this.#fail(call, late(more)));
    };
    let timer: Timer = env.timers.after(timeoutMs, () => {
      call.timeout = { error: late() };
      timer = env.timers.after(closeTimeoutMs, giveUp);
      timer.unref();
      call.controller.abort(call.timeout.error);
    });
    // A handler that `close` has given up must not keep the process alive.
    timer.unref();
    return () => timer.cancel();
  }
}

const wrongChoice = (choice: string, cause: unknown): VarveError =>
  new VarveError(
    'INVALID_ARGUMENT',
    `\`onError\` has returned ${JSON.stringify(choice)}; return 'retry', 'skip', or nothing to end \`run\``,
    { cause },
  );

export const placeOfRecord = ({ topic, partition, offset }: AnyRecord): object => ({
  topic,
  partition,
  offset,
});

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
