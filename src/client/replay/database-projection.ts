import { orAbort } from '../../env/abortable.ts';
import { currentScopes, runInScope } from '../../env/async-scopes.ts';
import type { CallOptions } from '../api/calls.ts';
import type * as api from '../api/projection.ts';
import type { DatabaseProjectionOptions } from '../api/projection.ts';
import type { ConsumerRecord, RecordPlace } from '../api/records.ts';
import type { Checkpoint } from '../api/replay.ts';
import type { Serialization } from '../api/serialization.ts';
import { argumentError, closedError } from '../errors.ts';
import { onlyKnown } from '../options.ts';
import { quietResolvers } from '../quiet-resolvers.ts';
import { checkVersion, type ProjectionParts, replayNames, withVersion } from './projection.ts';
import { RecordWaits } from './record-waits.ts';
import { checkpointsOf, MissedTombstones, type Replay } from './replay.ts';

type AnyOptions = DatabaseProjectionOptions<Serialization, Serialization>;

const MAX_RECORDS = 1_000;
const names = { load: true, write: true, clear: true, version: true, ...replayNames };

export class DatabaseProjection implements api.DatabaseProjection {
  readonly #options: AnyOptions;
  readonly #parts: ProjectionParts;
  readonly #waits: RecordWaits;
  readonly #caughtUp = quietResolvers<void>();
  readonly #done = quietResolvers<void>();
  /** All that `#run` calls runs within it. */
  readonly #scope = { isOver: false };
  /** The promises that the program has asked for and that can still bring it a failure. */
  readonly #awaited = new Set<'caughtUp' | 'done'>();
  #replay: Replay<unknown, unknown> | undefined;
  #records: ConsumerRecord<unknown, unknown>[] = [];
  #writing: Promise<void> | undefined;
  /** How far the database is. */
  #written: readonly Checkpoint[] = [];
  #isCaughtUp = false;
  #isClosed = false;

  /** `Client.databaseProjection` makes them. */
  constructor(options: AnyOptions, parts: ProjectionParts) {
    onlyKnown('a database projection', options, names);
    for (const name of ['load', 'write', 'clear'] as const) {
      if (typeof options[name] !== 'function')
        throw argumentError(`option \`${name}\` must be a function`);
    }
    checkVersion(options);
    this.#options = options;
    this.#parts = parts;
    this.#waits = new RecordWaits(parts.topics, parts.timers, parts.requestTimeoutMs);
    const running = runInScope(this.#scope, () => this.#run());
    running.then(this.#done.resolve, (error: unknown) => this.#failed(error));
  }

  get caughtUp(): Promise<void> {
    if (!this.#isCaughtUp) this.#awaited.add('caughtUp');
    return this.#caughtUp.promise;
  }

  get done(): Promise<void> {
    this.#awaited.add('done');
    return this.#done.promise;
  }

  reached(written: RecordPlace, options: CallOptions = {}): Promise<void> {
    const reached = this.#waits.add(written, options);
    this.#settle();
    return reached;
  }

  stop(): void {
    this.#isClosed = true;
    void this.#replay?.close();
    // Not at once: `close` would not wait for a `write` that calls this.
    void this.#done.promise.catch(() => {}).then(() => this.close());
  }

  async close(options?: { readonly signal?: AbortSignal }): Promise<void> {
    this.#parts.unknown.check('`close`', options, { signal: true });
    const isWithin = currentScopes().includes(this.#scope);
    this.#isClosed = true;
    await this.#replay?.close();
    // After the signal, `done` does not wait for `write` either.
    if (!isWithin)
      await orAbort(this.#done.promise, options?.signal).catch(() => this.#done.resolve());
    this.#caughtUp.reject(closedError('projection'));
    this.#waits.end(closedError('projection'));
    this.#parts.onClosed();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #run(): Promise<void> {
    const { load, clear, version } = this.#options;
    let from = (await load()) ?? undefined;
    if (from !== undefined && !Array.isArray(from.offsets))
      throw argumentError('`load` must return the checkpoint that `write` got, or undefined');
    for (let mustClear = from !== undefined && from.version !== version; !this.#isClosed; ) {
      if (mustClear) {
        from = undefined;
        this.#written = [];
        await clear();
        if (this.#isClosed) return;
      }
      try {
        return await this.#follow(from ?? 'earliest');
      } catch (err) {
        // It was closed before the replay had begun.
        if (this.#isClosed && Object(err).code === 'CLOSED') return;
        if (!(err instanceof MissedTombstones)) throw err;
        this.#parts.logger.warn({ err }, 'the projection rebuilds its state');
        mustClear = true;
      }
    }
  }

  async #follow(from: Checkpoint | 'earliest'): Promise<void> {
    const { load, write, clear, version, ...replaying } = this.#options;
    const replay = this.#parts.replay({ ...replaying, from }, () => this.#flush());
    this.#replay = replay;
    this.#records = [];
    try {
      for await (const record of replay) {
        if (this.#records.push(record) >= MAX_RECORDS) await this.#flush();
      }
    } finally {
      await replay.close();
      // A loop that is closed or aborted while it waits does not wait for the write.
      await this.#writing;
    }
  }

  /** The replay hands out no record until this has settled. */
  #flush(): Promise<void> {
    this.#writing = runInScope(this.#scope, () => this.#write(this.#replay!));
    return this.#writing;
  }

  async #write(replay: Replay<unknown, unknown>): Promise<void> {
    if (!replay.hasBegun) return;
    const { isLive } = replay;
    const checkpoint = withVersion(replay.checkpoint(), this.#options);
    const records = this.#records;
    this.#records = [];
    if (records.length > 0) await this.#options.write(records as never, checkpoint);
    this.#written = checkpointsOf(checkpoint);
    this.#settle();
    if (!isLive || this.#isCaughtUp || !(await replay.checkTombstones())) return;
    this.#isCaughtUp = true;
    this.#awaited.delete('caughtUp');
    this.#caughtUp.resolve();
  }

  #settle(): void {
    if (this.#replay === undefined) return;
    this.#waits.settle(
      this.#replay,
      ({ topic, partition }) =>
        this.#written.find((one) => one.topic === topic)?.offsets[partition],
    );
  }

  #failed(err: unknown): void {
    const isHeard = this.#awaited.size > 0 || !this.#waits.isEmpty;
    this.#scope.isOver = true;
    this.#done.reject(err);
    this.#caughtUp.reject(err);
    this.#waits.end(err);
    const { signal } = this.#options;
    if (!isHeard && !(signal?.aborted && err === signal.reason))
      this.#parts.logger.warn({ err }, 'the projection has failed');
  }
}
