import { currentScopes, runInScope } from '../../base/env/async-scopes.ts';
import type { CallOptions } from '../api/calls.ts';
import type * as api from '../api/projection.ts';
import type { RecordPlace } from '../api/records.ts';
import { argumentError, closedError } from '../errors.ts';
import { closeWith, onlyKnown } from '../options.ts';
import { ElectedWriter, type NamedOptions } from './elected-writer.ts';
import { Milestones } from './milestones.ts';
import { checkVersion, type ProjectionDeps, replayNames } from './projection.ts';
import { RecordWaits } from './record-waits.ts';
import { awaitEnd } from './slow-close.ts';

const names = {
  name: true,
  store: true,
  write: true,
  clear: true,
  version: true,
  onRefused: true,
  sessionTimeoutMs: true,
  ...replayNames,
};

function checkOptions(options: NamedOptions): void {
  const { name, store, onRefused } = Object(options);
  if (name === undefined || store === undefined) {
    throw argumentError(
      'a database projection needs a `name` and a `store`, which keep a second instance from counting each record again; to keep existing rows, first store the JSON of their checkpoint as the text of that name',
    );
  }
  onlyKnown('a database projection', options, names);
  for (const option of ['write', 'clear'] as const) {
    if (typeof options[option] !== 'function')
      throw argumentError(`option \`${option}\` must be a function`);
  }
  if (onRefused !== undefined && typeof onRefused !== 'function')
    throw argumentError('option `onRefused` must be a function that returns to skip, or throws');
  checkVersion(options);
}

/** What the application sees of a database projection. Its writer does the work. */
export class DatabaseProjection implements api.DatabaseProjection {
  readonly #signal: AbortSignal | undefined;
  readonly #deps: ProjectionDeps;
  readonly #waits: RecordWaits;
  readonly #writer: ElectedWriter;
  readonly #milestones = new Milestones();
  readonly #stop = new AbortController();
  /** All that the writer calls runs within it. */
  readonly #scope = { isOver: false };

  /** `Client.databaseProjection` makes them. */
  constructor(options: NamedOptions, deps: ProjectionDeps) {
    checkOptions(options);
    this.#signal = options.signal;
    this.#deps = deps;
    this.#waits = new RecordWaits(deps.topics, deps.timers, deps.requestTimeoutMs);
    const { write, clear, version, name, store, sessionTimeoutMs, onRefused, ...replaying } =
      options;
    this.#writer = new ElectedWriter(options, {
      ...deps,
      open: (from, onWaiting) =>
        deps.replay({ ...replaying, from }, () => runInScope(this.#scope, onWaiting)),
      waits: this.#waits,
      onCaughtUp: () => this.#milestones.goLive(),
      stopped: this.#stop.signal,
    });
    const running = runInScope(this.#scope, () => this.#writer.run());
    running.then(this.#milestones.done.resolve, (error: unknown) => this.#failed(error));
  }

  get isActive(): boolean {
    return this.#writer.isActive && !this.#stop.signal.aborted && !this.#scope.isOver;
  }

  get caughtUp(): Promise<void> {
    return this.#milestones.handOut('caughtUp');
  }

  get done(): Promise<void> {
    return this.#milestones.handOut('done');
  }

  reached(written: RecordPlace, options: CallOptions = {}): Promise<void> {
    const reached = this.#waits.add(written, options);
    this.#writer.settle();
    return reached;
  }

  stop(): void {
    this.#stop.abort();
    // Not at once: `close` would not wait for a `write` that calls this.
    void this.#milestones.done.promise.catch(() => {}).then(() => this.close());
  }

  close(options?: { readonly signal?: AbortSignal }): Promise<void> {
    return closeWith(options, (signal) => this.#close(signal));
  }

  async #close(signal: AbortSignal | undefined): Promise<void> {
    const isWithin = currentScopes().includes(this.#scope);
    this.#stop.abort();
    // After the signal, `done` does not wait for `write` either.
    if (!isWithin)
      await awaitEnd(this.#milestones.done.promise, signal, this.#deps).catch(() =>
        this.#milestones.done.resolve(),
      );
    await this.#writer.release();
    this.#milestones.caughtUp.reject(closedError('projection'));
    this.#waits.end(closedError('projection'));
    this.#deps.onClosed();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #failed(err: unknown): void {
    const isHeard = this.#milestones.isAwaited || !this.#waits.isEmpty;
    this.#scope.isOver = true;
    this.#milestones.fail(err);
    this.#waits.end(err);
    const signal = this.#signal;
    if (!isHeard && !(signal?.aborted && err === signal.reason))
      this.#deps.logger.warn({ err }, 'the projection has failed');
  }
}
